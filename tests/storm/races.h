// Races: many callers that read and change the same few registers and counters at once.
//
// There are several clients. Each client has several open calls and its own time limit, so some
// calls end with an unknown outcome. An actor that has had many calls, or several with an unknown
// outcome, is replaced by a new actor. This keeps the check for linearizability short.
#pragma once

#include <array>
#include <deque>

#include "troupe/runtime/task.h"
#include "troupe/storm/workload.h"

namespace troupe::sim {

class Races final : public Workload {
 public:
  static void Register(Registry& registry);  // The counters also need Cells::Register().
  Races(Testbed& bed, Random random) : Workload("races", bed, random) {}

  void Start() override;
  void Check() override;
  size_t JudgeHistory(const LinearizabilityLimits& limits) override;

 private:
  struct Subject {
    std::string key;
    size_t calls = 0, unknown = 0;
    std::string last_read = {};
    uint64_t added = 0, maybe_added = 0;  // Sums of the adds with an answer, and with no outcome.
  };
  struct Action {
    std::string call;
    std::vector<std::string> arguments;
  };

  std::optional<Model> ModelOf(const std::string& key) const override {
    return key.starts_with("register") ? Model::kRegister : Model::kCounter;
  }
  Task<void> Caller(std::string client, absl::Duration limit, Random random);
  // Resolves to true if the call was answered.
  Task<bool> Perform(std::string client, Subject& subject, Action action, absl::Duration limit);
  Action Choose(const Subject& subject, Random& random);
  static kj::Promise<std::string> Send(Client& client, const std::string& key, const Action& action,
                                       absl::Duration limit);
  Subject& Pick(size_t slot);
  Task<void> CheckOne(Subject& subject);

  std::deque<Subject> all_;
  std::array<Subject*, 8> in_use_ = {};  // Half of them are registers.
  uint64_t next_value_ = 0;
};

}  // namespace troupe::sim
