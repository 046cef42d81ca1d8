#include "troupe/membership/gossip/cluster_view.h"

#include <algorithm>
#include <utility>

namespace troupe {

void ProbeRing::Add(MemberNumber member, Random& random) {
  // Insert by swapping, which is faster than moving all members behind `at`. The members before
  // next_ were already probed in this round. If `at` is among them, two swaps keep every member on
  // its side of next_. So nobody is skipped or probed twice.
  size_t at = random.Below(members_.size() + 1);
  members_.push_back(member);
  if (at < next_) {
    std::swap(members_[next_], members_.back());
    std::swap(members_[at], members_[next_]);
    ++next_;
  } else {
    std::swap(members_[at], members_.back());
  }
}

void ProbeRing::Remove(MemberNumber member) {
  auto it = std::find(members_.begin(), members_.end(), member);
  if (it == members_.end()) return;
  if (static_cast<size_t>(it - members_.begin()) < next_) --next_;
  members_.erase(it);
}

std::optional<MemberNumber> ProbeRing::Next(const std::function<bool(MemberNumber)>& wanted,
                                            Random& random) {
  for (size_t looked = 0; looked < members_.size(); ++looked) {
    if (next_ >= members_.size()) {
      random.Shuffle(members_);
      next_ = 0;
    }
    const MemberNumber member = members_[next_++];
    if (wanted(member)) return member;
  }
  return std::nullopt;
}

std::optional<MemberNumber> ProbeRing::Draw(Random& random) const {
  if (members_.empty()) return std::nullopt;
  return members_[random.Below(members_.size())];
}

// ---- Changes of what this node knows about the other members.

Merged ClusterView::Merge(absl::Time now, const Member& rumour) {
  const Merged merged = members_.Merge(now, rumour);
  MemberRecord* record = merged.record;
  if (record != nullptr && record->IsHere() && !record->in_ring) {
    record->in_ring = true;
    ring_.Add(members_.NumberOf(*record), random_);
  }
  return merged;
}

void ClusterView::Reap(absl::Time now) {
  for (MemberNumber gone : members_.Reap(now)) ring_.Remove(gone);
}

void ClusterView::ForgetMembers() {
  members_.Clear();
  ring_ = ProbeRing();
}

// ---- The other members.

std::vector<const MemberRecord*> ClusterView::MembersThatAre(MemberState state) const {
  std::vector<const MemberRecord*> found;
  if (!IsHere(state) && members_.here() == members_.records().size()) return found;
  for (const MemberRecord& record : members_.records()) {
    if (record.state == state) found.push_back(&record);
  }
  return found;
}

const MemberRecord* ClusterView::Next(const std::function<bool(const MemberRecord&)>& wanted) {
  const std::optional<MemberNumber> next =
      ring_.Next([&](MemberNumber member) { return wanted(members_.at(member)); }, random_);
  return next ? &members_.at(*next) : nullptr;
}

const MemberRecord* ClusterView::Draw() const {
  const std::optional<MemberNumber> drawn = ring_.Draw(random_);
  return drawn ? &members_.at(*drawn) : nullptr;
}

// ---- All members, including this node.

std::vector<Member> ClusterView::Everybody() const {
  std::vector<Member> members;
  members.reserve(members_.records().size() + 1);
  bool placed = false;
  for (const MemberRecord& record : members_.records()) {
    if (!placed && self.id.name < record.name()) {
      members.push_back(self);
      placed = true;
    }
    members.push_back(record.ToMember());
  }
  if (!placed) members.push_back(self);
  return members;
}

std::optional<Member> ClusterView::Describe(std::string_view name) const {
  if (name == self.id.name) return self;
  const MemberRecord* record = members_.Find(name);
  return record == nullptr ? std::nullopt : std::optional<Member>(record->ToMember());
}

GossipHeader ClusterView::Header() const {
  GossipHeader header;
  header.cluster = cluster;
  header.sender = self.id;
  header.map_version = self.map_version;
  return header;
}

}  // namespace troupe
