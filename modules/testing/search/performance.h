// Performance: one run of a plan in a Harness, up to its first finding.
#pragma once

#include "troupe/testing/open_workflows.h"
#include "troupe/testing/probe.h"
#include "troupe/testing/search/error_filter.h"
#include "troupe/testing/search/verdict.h"

namespace troupe::testing {

struct Manner {
  Swap swap = Swap::kNever;
  bool patient = false;  // Waits a minute before AtEnd(), for timers and late retries.
};

class Performance {
 public:
  Performance(const Script& script, const Plan& plan, Manner manner, Verdict& verdict);
  ~Performance();
  std::vector<Deed> Run();

 private:
  class Player;
  struct Over {};  // Is thrown to end the run.

  void Start();
  void Take(const Step& step);
  void Finish();
  void JumpWhileActorsWake(int times, absl::Duration wait);
  Task<void> Act(Player& player, const Step& step);
  Task<bool> Attempt(const Script::Code& code, Player& player);
  void RunAlone(const std::vector<Script::Code>& codes, const char* place);
  WebAnswer AnswerRequest(const WebRequest& request);

  // ---- Progress
  void AwaitPlayers(const std::function<bool()>& done);
  void OnLink(const Doer& doer);
  std::vector<OpenWorkflow> ListWorkflows();
  void FindStuckWorkflows(const std::vector<OpenWorkflow>& open);
  void FindEndlessWaits();
  void OnReminded(const Doer& by, const kj::Exception* error);
  void AwaitFailingReminders();

  // ---- Updates
  enum class Direction : uint8_t { kForward, kBack };
  void UpdateOneNode(Direction direction);

  // ---- Faults
  void Strike(const Step& step);
  void OnWait(const ActorId* callee);
  void Kill(const std::string& node, Random& random);
  void Disturb(const std::string& what, absl::Duration time, std::function<void()> mend);
  void DeactivateAll();
  void Jump(absl::Duration time);
  bool IsWhole();

  // ---- Time, during which it looks for trouble
  bool RunUntil(const std::function<bool()>& done, absl::Duration limit);
  void Pass(absl::Duration time);
  void Await(const std::function<bool()>& done);
  void AwaitRest();
  void ReadLog();
  void Show(const std::string& line);
  // Allow() does not look at `advice`.
  void Find(Finding finding, const std::string& what, const std::string& advice = "");
  void OnError(const std::string& what, const kj::Exception& error);
  void OnUnawaited(const Doer& by, const kj::Exception& error);
  void OnDeadLetter(const std::string& fields);

  sim::Cluster& cluster() { return harness_.cluster(); }
  absl::Time Now() { return watch_.now(); }

  const Script& script_;
  const Plan& plan_;
  const Manner manner_;
  Verdict& verdict_;
  bool over_ = false;
  Finding failed_condition_ = Finding::kCondition;
  std::shared_ptr<void> diversion_;
  ErrorFilter errors_{script_.allowed_errors};
  Probe probe_;
  Harness harness_;
  Watch& watch_ = harness_.watch_;
  std::map<std::type_index, std::shared_ptr<void>> models_;
  std::vector<std::unique_ptr<Player>> players_;    // The clients, the test itself, and the web.
  std::map<std::string, std::string> requests_;     // By Idempotency-Key.
  std::vector<const Harness::Program*> programs_;   // One for each version.
  std::array<size_t, kFuzzedNodes> versions_ = {};  // Each node's place in `programs_`.
  std::optional<Direction> last_update_;
  // How often each reminder has failed in a row, by its actor and place.
  std::map<std::pair<std::string, std::string>, size_t> reminder_failures_;
  bool has_ended_ = false;  // AtEnd() has run, so nothing will fix the cause of a failure.
  absl::Time long_chain_at_ =
      absl::InfinitePast();  // The last turn of a chain that may be endless.
  bool listing_ = false;     // The story leaves out the run's own calls.
  std::optional<Random> kill_in_call_;
  absl::Duration next_limit_ = absl::InfiniteDuration();
  enum class Slowed : uint8_t { kOfClient, kOfActor };
  std::optional<Slowed> slowed_;  // The next such call outlasts a short deadline.
  std::string
      tick_;  // The line of a timer, which is shown only if the timer has changed the state.
  bool disturbed_ = false;
  absl::Time whole_since_, retry_by_;
  size_t lines_read_ = 0, ids_ = 0;
};

}  // namespace troupe::testing
