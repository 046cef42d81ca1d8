#include "troupe/membership/evidence/seen_voters.h"

#include <algorithm>
#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/membership/register/quorum.h"
#include "troupe/runtime/shell_word.h"

namespace troupe {
namespace {

// If this node has seen no majority of the voters for this long, Trouble() reports it. Most
// restarts and network problems are over earlier.
constexpr absl::Duration kPasses = absl::Minutes(1);

}  // namespace

VoterView SeenVoters::ViewOf(const VoterId& voter) const {
  VoterView view{voter};
  if (voter.node == self_.name()) {
    view.joined = maps_.FindProcess(voter.node, self_.nonce) != nullptr;
    if (voter != self_.voter() || self_.leaving) view.health = VoterView::Health::kGone;
    return view;
  }
  auto member = gossip_.swim().Find(voter.node);
  const NodeEntry* entry = maps_.map()->FindNode(voter.node);
  // A voter without a disk loses its votes when its process ends, so a restarted node is a
  // different voter. A voter with a disk stays the same voter after a restart.
  const bool in_memory = entry == nullptr || entry->storage != voter.id;
  const bool replaced = in_memory && entry != nullptr && entry->nonce != voter.id;
  const bool here = member && member->IsHere() && (!in_memory || member->id.nonce == voter.id);
  view.joined = entry != nullptr && member && entry->nonce == member->id.nonce;
  const bool gone = view.joined && evidence_.IsGone(voter.node);
  if (!here || gone || replaced) view.health = VoterView::Health::kGone;
  return view;
}

std::vector<VoterView> SeenVoters::Views() const {
  std::vector<VoterView> views;
  for (const VoterId& voter : maps_.map()->voters) views.push_back(ViewOf(voter));
  return views;
}

bool SeenVoters::SeesAlive(const VoterId& voter) const {
  if (voter.node == self_.name()) return voter == self_.voter();
  return ViewOf(voter).health == VoterView::Health::kAlive &&
         gossip_.swim().Find(voter.node)->state == MemberState::kAlive;
}

bool SeenVoters::IsMajority() const {
  VoterSet voters;
  AddVoters(*maps_.value(), voters);
  std::erase_if(voters, [this](const VoterId& voter) { return !SeesAlive(voter); });
  return HasQuorum(*maps_.value(), voters);
}

bool SeenVoters::MissesMajority() const {
  return no_majority_since_ != absl::InfiniteFuture() && !IsMajority();
}

bool SeenVoters::MeetsOtherCluster() const {
  return self_.Now() < self_.met_other_cluster + kPasses;
}

std::string SeenVoters::AdviseStart() const {
  VoterSet voters;
  AddVoters(*maps_.value(), voters);
  std::set<std::string> names;
  for (const VoterId& voter : voters) {
    if (!SeesAlive(voter)) names.insert(voter.node);
  }
  if (names.erase(self_.name()) > 0 && names.empty()) return "this node has no vote yet";
  return absl::StrCat(names.size() == 1 ? "start the voter " : "start the voters ",
                      absl::StrJoin(names, ", "), ", which this node does not see");
}

void SeenVoters::Look() {
  const bool lost = maps_.map() != nullptr && !IsMajority();
  no_majority_since_ = lost ? std::min(no_majority_since_, self_.Now()) : absl::InfiniteFuture();
}

bool SeenVoters::VotesAreLost() const {
  const std::vector<VoterId>& voters = maps_.map()->voters;
  const auto lost = std::count_if(voters.begin(), voters.end(), [this](const VoterId& voter) {
    const NodeEntry* node = maps_.map()->FindNode(voter.node);
    const bool in_memory = node != nullptr && node->nonce == voter.id;
    const auto member = gossip_.swim().Find(voter.node);
    return in_memory && member && member->IsHere() && member->id.nonce != voter.id;
  });
  return 2 * (voters.size() - static_cast<size_t>(lost)) <= voters.size();
}

std::string SeenVoters::Trouble() const {
  if (maps_.map() != nullptr && VotesAreLost()) {
    return absl::StrCat(
        "most voters have started again without their data directories, so no majority will ever "
        "decide again: let one node continue with what is left: troupe recover --node ",
        QuoteForShell(self_.address));
  }
  const absl::Duration since = self_.Now() - no_majority_since_;
  if (!MissesMajority()) return "";
  if (MeetsOtherCluster()) {
    return absl::StrCat(
        "this node belongs to cluster ", self_.cluster.ToString(),
        ", but nodes of another cluster answer at the addresses that it knows: check "
        "that each node runs on its own data directory");
  }
  if (since < kPasses) return "";
  return absl::StrCat("no majority of the voters is seen for ",
                      absl::FormatDuration(absl::Trunc(since, absl::Seconds(1))), ": ",
                      AdviseStart(),
                      ", with their data directories; if they are lost for good, let "
                      "one node continue with what is left: troupe recover --node ",
                      QuoteForShell(self_.address));
}

}  // namespace troupe
