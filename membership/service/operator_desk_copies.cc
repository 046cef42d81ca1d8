// OperatorDesk, part two: handles clusters whose data directories were all copied or moved.
//
// A node on a copied data directory must not vote in place of the original node, so the voters have
// no quorum. The cluster can continue once every member runs on its copied directory, and no
// original node answers. Then the copied directories hold all data that exists.
#include <algorithm>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/membership/service/operator_desk.h"

namespace troupe {
namespace {

// A node on a copied data directory waits this long before it first tries to recover the cluster
// from a lost quorum. The recovery may turn out to be needless: meanwhile the node with the
// original directory may start, or the other voters may form a quorum.
constexpr absl::Duration kFirstLook = absl::Seconds(2);
// Members try to recover the cluster from a lost quorum one after the other, in the order of their
// names. This is the time between their attempts. If two members tried at once, each would refuse
// the other's attempt for a while.
constexpr absl::Duration kApart = absl::Seconds(1);
constexpr absl::Duration kLookAgain = absl::Seconds(5);
constexpr absl::Duration kRemainsAskLimit = absl::Seconds(1);

}  // namespace

void OperatorDesk::LookAfterCopies() {
  const bool copy = !self_.copy_of.IsZero() && self_.boot == 0 && !self_.leaving;
  if (!copy || maps_.map() == nullptr) {
    copies_wait_for_.clear();
    return;
  }
  const absl::Time now = self_.Now();
  if (look_after_copies_at_ == absl::InfinitePast()) {
    const auto& nodes = maps_.map()->nodes;
    const auto before = std::ranges::count_if(
        nodes, [&](const NodeEntry& node) { return node.name < self_.name(); });
    look_after_copies_at_ = now + kFirstLook + kApart * before;
  }
  if (now < look_after_copies_at_ || founding_) return;
  look_after_copies_at_ = now + kLookAgain;
  std::vector<std::string> missing;
  const auto seen = gossip_.swim().Members();
  for (const NodeEntry& node : maps_.map()->nodes) {
    const bool there = std::ranges::any_of(seen, [&](const Member& member) {
      return member.id.name == node.name && member.state == MemberState::kAlive;
    });
    if (!there && node.state != NodeState::kLeft) missing.push_back(node.name);
  }
  if (!missing.empty()) {
    return SayWhatCopiesWaitFor(absl::StrCat("start ", absl::StrJoin(missing, ", "), " too"));
  }
  tasks_.add(FoundGeneration(Asker::kCopies).then([this](OperatorReply&& reply) {
    if (reply.status.ok() || self_.boot != 0) return;
    SayWhatCopiesWaitFor(std::string(reply.status.message()));
  }));
}

void OperatorDesk::SayWhatCopiesWaitFor(const std::string& what) {
  if (what == copies_wait_for_) return;
  copies_wait_for_ = what;
  self_.log().Warning(
      "this node is on a copied data directory and reaches no majority: the cluster continues by "
      "itself "
      "as soon as all its nodes are running, and none of the original nodes; if nodes are lost for "
      "good, run `troupe recover --node`",
      {{"now", what}});
}

kj::Promise<absl::Status> OperatorDesk::CheckCopies(const ClusterState& newest,
                                                    const std::vector<Remains>& survivors) {
  const std::vector<std::string> missing = WithoutDisk(newest, survivors);
  if (!missing.empty()) {
    return absl::FailedPreconditionError(
        absl::StrCat("the data directories of ", absl::StrJoin(missing, ", "),
                     " are missing, or older than what the others know"));
  }
  kj::Vector<kj::Promise<absl::Status>> originals;
  for (const NodeEntry& node : newest.nodes) {
    if (node.state == NodeState::kLeft) continue;
    const Remains& survivor = *std::ranges::find(survivors, node.name, &Remains::node);
    const auto runs = absl::FailedPreconditionError(
        absl::StrCat("the original of node ", node.name,
                     " is running, so the node on the copied data directory does not continue"));
    if (!node.storage.IsZero() && survivor.storage == node.storage) return runs;
    originals.add(AnotherRuns(node, survivor.nonce).then([runs](bool another) {
      return another ? runs : absl::OkStatus();
    }));
  }
  return kj::joinPromises(originals.releaseAsArray()).then([](kj::Array<absl::Status>&& all) {
    const auto runs = std::ranges::find_if(all, [](auto& one) { return !one.ok(); });
    return runs == all.end() ? absl::OkStatus() : *runs;
  });
}

kj::Promise<bool> OperatorDesk::AnotherRuns(const NodeEntry& node, const Id128& known) {
  if (node.addresses.empty() || node.addresses.front() == self_.address) return false;
  return links_.ProbeAddress(node.addresses.front(), kRemainsAskLimit)
      .then([this, name = node.name, known](Visit&& visit) {
        // A node refuses a peer that has the same name as itself. So if we dialed a node with our
        // own name and were refused, another process with that name is running.
        const bool refuses = visit.refused == wire::Refusal::Reason::STALE;
        if (name == self_.name() && refuses) return true;
        return visit.peer.node == name && visit.peer.nonce != known;
      });
}

}  // namespace troupe
