#include "troupe/membership/joining/join_check.h"

#include <utility>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

// Time limit for dialing the new process. Enough for three round trips of a slow network, or for a
// busy process.
constexpr absl::Duration kDialBackLimit = absl::Seconds(1);

}  // namespace

kj::Promise<RegisterShell::Judgement> JoinCheck::Judge(Join command) {
  // A new process wants to take over a node name. `holds_data_lock` is its claim that it has locked
  // its data directory. That proves the old process of this name dead only if both used the same
  // directory. So drop the claim in all other cases.
  const NodeEntry* old = maps_.map()->FindNode(command.node);
  if (old == nullptr || old->storage.IsZero() ||
      (old->storage != command.storage && old->storage != command.former_storage)) {
    command.holds_data_lock = false;
  }
  return DialBack(command).then(
      [this, command](Refusal&& refusal) mutable -> kj::Promise<RegisterShell::Judgement> {
        if (refusal) return RegisterShell::Judgement{std::move(command), {}, std::move(refusal)};
        return JudgeOld(std::move(command));
      });
}

// Finds out whether the process that wants to become a member may replace the process that has its
// node name now.
kj::Promise<RegisterShell::Judgement> JoinCheck::JudgeOld(Join command) {
  const NodeEntry* old = OldOf(command);
  // The new process says that it has locked the old process's data directory. But a running process
  // keeps its directory locked. So if the old process still answers, the new process has only
  // locked a copy of the directory (P1.5).
  auto answers =
      old != nullptr && command.holds_data_lock ? Answers(*old) : kj::Promise<bool>(false);
  return answers.then([this, command](bool lives) mutable {
    if (lives) command.holds_data_lock = false;
    const NodeEntry* old = OldOf(command);
    // Without the lock of the old process's data directory, the new process may replace the old one
    // only if the old one is dead (P1.2).
    auto mark_downs = old != nullptr && !command.holds_data_lock
                          ? evidence_.MarkDownIfDead(*old)
                          : kj::Promise<std::vector<Command>>(std::vector<Command>());
    return mark_downs.then([command](std::vector<Command>&& first) mutable {
      return RegisterShell::Judgement{std::move(command), std::move(first), std::nullopt};
    });
  });
}

kj::Promise<bool> JoinCheck::Answers(const NodeEntry& node) {
  if (node.nonce == self_.nonce) return true;
  // Probe `node` even if it is an older process with this node's own name. The older process may
  // still run, if this process was started on a copy of the older process's data directory.
  if (!node.alive() || node.addresses.empty() || node.addresses.front() == self_.address)
    return false;
  return links_.ProbeAddress(node.addresses.front(), self_.options.times.probe)
      .then([this, node](Visit&& visit) {
        // A node refuses peers that have its own name, so this refusal is a sign of life.
        const bool refuses = visit.refused == wire::Refusal::Reason::STALE;
        if (node.name == self_.name() && refuses) return true;
        return visit.peer.nonce == node.nonce && visit.answered;
      });
}

const NodeEntry* JoinCheck::OldOf(const Join& command) const {
  const NodeEntry* node = maps_.map()->FindNode(command.node);
  return node == nullptr || node->nonce == command.nonce ? nullptr : node;
}

// Checks that the process that wants to join can be dialed. A member that nobody can dial would
// never receive changes for its shard replicas, and its vote would never count (P1.10).
kj::Promise<JoinCheck::Refusal> JoinCheck::DialBack(const Join& command) {
  if (command.nonce == self_.nonce) {
    const auto& voters = maps_.map()->voters;
    const bool others = voters.size() > 1 || (!voters.empty() && voters.front() != self_.voter());
    // The process that wants to join is this very process, which cannot test whether others can
    // dial it. If there are other voters, return a refusal with an empty text, which means "another
    // voter must decide". If there are none, accept.
    return others ? Refusal("") : Refusal();
  }
  if (command.addresses.empty()) return Refusal("it names no address");
  const std::string address = command.addresses.front();
  return links_.ProbeAddress(address, kDialBackLimit)
      .then([this, address, nonce = command.nonce](Visit&& visit) -> Refusal {
        if (!visit.answered) {
          return absl::StrCat("node ", self_.name(), " cannot dial ", address,
                              ", where this node says that it can be dialed (--advertise, or "
                              "--listen): ",
                              visit.problem);
        }
        if (visit.peer.nonce == nonce) return std::nullopt;
        return absl::StrCat("another process, node ", visit.peer.node, ", answers node ",
                            self_.name(), " at ", address,
                            ", where this node says that it can be dialed (--advertise, or "
                            "--listen)");
      });
}

}  // namespace troupe
