// Workload: clients that read and change registers and counters, and the history of their calls.
//
// There are several clients. Each client has several open calls and its own time limit, so some
// calls end with an unknown outcome. An actor that has had many calls, or several with an unknown
// outcome, is replaced by a new actor. This keeps the check for linearizability short.
//
// Threads: use a Workload only on the event loop of its Host. The seed determines the calls, but
// not their timing.
#pragma once

#include <cstdint>
#include <map>
#include <memory>
#include <string>
#include <vector>

#include "kj/async.h"
#include "troupe/actors/client.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/random.h"
#include "troupe/runtime/task.h"
#include "troupe/storm/history.h"

namespace troupe::chaos {

struct WorkloadOptions {
  std::vector<std::string> nodes;
  uint64_t seed = 0;
  size_t clients = 6;
  size_t callers = 2;  // Concurrent callers in each client.
  size_t actors = 8;   // Actors in use at a time. Half of them are registers.
};

class Workload {
 public:
  Workload(Host& host, WorkloadOptions options);
  ~Workload();
  KJ_DISALLOW_COPY(Workload);

  kj::Promise<void> Connected(absl::Duration limit);
  void Start();
  // Begins no more calls, and waits until the open calls have ended.
  Task<void> Stop();
  // Reads every actor that was ever used, as the last operations of the history. Call this after
  // Stop().
  Task<void> ReadAll(absl::Duration limit);

  // Calls one actor in each shard. Returns the shards that did not answer within `limit`, with
  // their errors, or "" if all did.
  Task<std::string> AskEveryShard(absl::Duration limit);

  const sim::History& history() const { return history_; }
  uint64_t answered() const { return answered_; }
  uint64_t refused() const { return refused_; }
  uint64_t unknown() const { return unknown_; }
  // Errors that no fault explains, such as lost state, and how often each error came. Includes
  // reads of ReadAll() that were not answered.
  const std::map<std::string, uint64_t>& wrong() const { return wrong_; }

 private:
  enum class Kind : uint8_t { kRegister, kCounter };
  struct Subject {
    std::string key;
    Kind kind;
    size_t calls = 0;
    size_t unknown = 0;
  };
  struct Action {
    std::string call;
    std::vector<std::string> arguments;
  };

  Task<void> Caller(size_t client, std::string name, Random random);
  Task<bool> Perform(size_t client, std::string name, std::shared_ptr<Subject> subject,
                     Action action, absl::Duration limit);
  Action Choose(const Subject& subject, const std::string& name, Random& random);
  kj::Promise<std::string> Send(size_t client, const Subject& subject, const Action& action,
                                absl::Duration limit);
  std::shared_ptr<Subject> Pick(size_t slot);
  void Ended(sim::History::Number number, Subject& subject, const kj::Exception& why);

  Host& host_;
  const WorkloadOptions options_;
  std::vector<std::unique_ptr<Client>> clients_;
  std::vector<std::shared_ptr<Subject>> subjects_;  // The actors in use.
  std::vector<std::shared_ptr<Subject>> all_;
  // For each register, by key, the value that was read last.
  std::map<std::string, std::string> last_seen_;
  sim::History history_;
  uint64_t answered_ = 0, refused_ = 0, unknown_ = 0;
  uint64_t next_value_ = 0;
  std::map<std::string, uint64_t> wrong_;
  bool stopping_ = false;
  std::vector<kj::Promise<void>> callers_;
};

}  // namespace troupe::chaos
