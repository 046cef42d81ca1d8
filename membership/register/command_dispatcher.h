// CommandDispatcher: sends this node's commands, which change the cluster map, to the coordinator,
// and retries each command until it is answered.
//
// No I/O; not thread-safe. If a command is unanswered after `retry_min`, it also goes to the next
// voter, and so on. Commands are idempotent, so it is harmless if several voters carry out the same
// command (docs/protocol.md P2.7).
#pragma once

#include <map>
#include <optional>
#include <span>
#include <string>
#include <vector>

#include "troupe/membership/register/coordinator.h"

namespace troupe {

struct DispatcherOptions {
  // The next voter is asked, too, after two round trips, but within these limits. A round trip is
  // measured only once for each link, perhaps while the network was slow.
  absl::Duration retry_min = absl::Milliseconds(100);
  absl::Duration retry_max = absl::Milliseconds(250);  // Some commands time out after 500 ms.
  // How many commands may wait for answers. Further commands get ResourceExhausted.
  size_t outstanding_max = 4096;
};

class CommandDispatcher {
 public:
  explicit CommandDispatcher(DispatcherOptions options = {}) : options_(options) {}

  struct Send {
    VoterId to;
    std::vector<CommandItem> items;
  };
  struct Effects {
    std::vector<Send> send;
    std::vector<CommandAnswer> done;  // Final answers: from a quorum, or an error when time is up.
  };

  // Sends a command to the coordinator, and sets `id` to the id that its answer will have. If
  // `command` is empty, only asks a quorum to confirm the cluster map.
  Effects Submit(absl::Time now, absl::Time deadline, std::optional<Command> command, uint64_t& id);
  Effects OnAnswers(absl::Time now, std::span<const CommandAnswer> answers);
  // Sets the order in which to ask voters (CoordinatorOrder). If another voter is first now, sends
  // all unanswered commands to that voter at once.
  Effects OnOrder(absl::Time now, std::vector<VoterId> order);
  // Call this when the link to `voter` broke. Commands that were last sent to this voter go to the
  // next one.
  Effects OnVoterLost(absl::Time now, const VoterId& voter);
  void OnRoundTrip(absl::Duration round_trip) { round_trip_ = round_trip; }
  Effects Tick(absl::Time now);
  absl::Time wake() const;

  size_t outstanding() const { return waiting_.size(); }
  // Returns the time since which this node's commands have had no answer from a quorum. Returns
  // nothing if all commands were answered.
  std::optional<absl::Time> unanswered_since() const { return unanswered_since_; }

 private:
  struct Waiting {
    std::optional<Command> command;
    absl::Time deadline;
    absl::Time retry_at;
    size_t asked = 0;  // How many times the command was sent to a voter.
    VoterId last;
    std::string refusal;  // Why the last voter that answered could not carry out the command.
  };

  bool HasNext(const Waiting& waiting) const;
  void Ask(absl::Time now, uint64_t id, Waiting& waiting, Effects& out);

  const DispatcherOptions options_;
  absl::Duration round_trip_ = absl::ZeroDuration();
  std::vector<VoterId> order_;
  uint64_t next_id_ = 1;
  std::map<uint64_t, Waiting> waiting_;
  std::optional<absl::Time> unanswered_since_;
};

}  // namespace troupe
