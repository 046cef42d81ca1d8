// Load: calls `add` on the actor of each word, with a fixed number of calls open at a time. Counts
// answers and errors, and records how long callers wait.
#pragma once

#include <cstdint>
#include <string>
#include <unordered_map>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/client.h"
#include "troupe/runtime/host.h"
#include "wordcount.troupe.h"

class Load {
 public:
  // All arguments must outlive this object. The load calls the actors of the words in order, again
  // and again.
  Load(troupe::Host& host, troupe::Client& client, const std::vector<std::string>& words,
       size_t in_flight);

  // Start() begins to make calls. After StopAfterPass(), the load finishes its present pass over
  // the words and then makes no more calls.
  void Start();
  void StopAfterPass() { stopping_ = true; }
  troupe::Task<void> Done();  // Ends when the last of those calls is answered.

  uint64_t answered() const { return answered_; }
  uint64_t errors() const { return errors_; }
  uint64_t passes() const { return passes_; }
  // Returns how much of the present pass over the words is done, 0 to 1.
  double progress() const {
    return static_cast<double>(next_) / static_cast<double>(words_.size());
  }
  const std::string& last_error() const { return last_error_; }

  // Call MarkKill() with the time of each kill. GapSinceKill() then returns the longest time for
  // which any call has waited since the kill, including calls that are still open.
  void MarkKill(absl::Time at);
  absl::Duration GapSinceKill() const;

 private:
  troupe::Task<void> KeepCalling(size_t slot);
  const std::string* NextWord();  // Null once the last pass is over.
  Word::Ref& RefOf(const std::string& word);

  troupe::Host& host_;
  troupe::Client& client_;
  const std::vector<std::string>& words_;
  std::unordered_map<std::string, Word::Ref> refs_;
  // One slot for each call that can be open at the same time: when the slot's call began, or
  // infinite future if it has none.
  std::vector<absl::Time> began_;
  size_t next_ = 0;
  uint64_t answered_ = 0;
  uint64_t errors_ = 0;
  uint64_t passes_ = 0;
  std::string last_error_;
  bool stopping_ = false;
  bool finished_ = false;
  absl::Time kill_ = absl::InfiniteFuture();
  absl::Duration gap_ = absl::ZeroDuration();
  std::vector<troupe::Task<void>> callers_;  // One for each slot.
};
