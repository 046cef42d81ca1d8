// Effects: attempts the open effects of one workflow outside the cluster, and retries them
// (README.md, W4).
//
// Attempts run beside the actor's turns. Their outcomes go into the history between turns, and the
// workflow then hears them like any other input.
//
// Used on the actor's event loop.
#pragma once

#include <map>
#include <set>

#include "troupe/runtime/recycled_promise.h"
#include "troupe/workflows/run/history.h"

namespace troupe::workflows {

class Effects {
 public:
  class Owner {
   public:
    virtual Host& host() const = 0;
    virtual absl::Time Now() const = 0;
    virtual kj::Promise<void> StepsAreSafe() = 0;          // No failover forgets the steps so far.
    virtual void OnAttemptEnd(const std::string& id) = 0;  // Call Store() between turns.
    virtual void Warn(const char* what, const std::string& id, const std::string& why) = 0;
    // Shows an effect as one that keeps failing, until that time. A past time withdraws this.
    virtual void NoteFailing(const std::string& id, uint32_t number, const Step& step,
                             absl::Time until) = 0;

   protected:
    ~Owner() = default;
  };

  struct Open {
    Step step;
    std::string key;  // For idempotency.
    RetryPolicy policy;
    Attempt attempt;
    // False only if this object knows that each attempt so far was refused, or that none has left.
    // Attempts are not recorded, so a replay knows that only of a step that waits for a place.
    bool may_have_begun = true;
  };

  explicit Effects(const std::string& id) : id_(id) {}  // `id` outlives this object.

  // ---- In a turn
  void Add(uint32_t number, Open effect);
  // Lets a running attempt end, and makes no further one, unless the answer is needed.
  void GiveUp(uint32_t number);
  // Its compensation is made from its answer. So once it may have left, it is never given up early.
  void NeedAnswer(uint32_t number);
  void NeedNoAnswers();          // An operator does not want to wait for them.
  void Remove(uint32_t number);  // The workflow has heard its outcome.
  const Step& StepOf(uint32_t number) const { return entries_.at(number).step; }
  bool keep_failing() const { return failing_ > 0; }  // One has failed so often that it is shown.
  void EndPauses();  // Those that wait for their next attempt make it now.
  // Returns when the workflow must have a turn, to begin an attempt or in case one gets lost.
  int64_t NextDue(int64_t now);

  // ---- Between turns
  bool running() const { return running_ > 0; }
  void StartDue(Owner& owner);
  void Store(Owner& owner, Histories& histories);

 private:
  struct Entry : Open {
    bool given_up = false;
    bool needs_answer = false;
    Fulfiller<void> leaves_queue = {};  // While it waits for a place.
    Fulfiller<void> rewritten = {};
    kj::Maybe<kj::Promise<void>> attempting = nullptr;
    std::optional<Attempted> ended = std::nullopt;

    bool stops() const { return given_up && !(needs_answer && may_have_begun); }
    EarlierAttempts earlier() const;
  };

  Task<void> MakeAttempt(Owner& owner, uint32_t number, Entry& entry);
  Task<kj::Own<WebPlace>> WaitForPlace(Owner& owner, uint32_t number, Entry& entry);
  void Rewrite(Owner& owner, uint32_t number);
  std::optional<Attempted> WhyNoAttempt(Owner& owner, const Entry& entry) const;
  void End(uint32_t number, Entry& entry, Attempted attempted);

  const std::string& id_;
  std::map<uint32_t, Entry> entries_;
  std::set<std::pair<int64_t, uint32_t>> queue_;  // Those that wait for an attempt, by its time.
  std::vector<uint32_t> ended_;                   // Their attempts have ended, and are not stored.
  std::vector<uint32_t> to_rewrite_;              // Their steps have changed during an attempt.
  size_t running_ = 0;                            // Attempts that have begun, and are not stored.
  size_t failing_ = 0;
  int64_t lease_end_ = 0;
};

}  // namespace troupe::workflows
