#include "troupe/membership/evidence/comeback.h"

#include <algorithm>
#include <utility>

#include "troupe/membership/evidence/stranded.h"
#include "troupe/membership/map/apply_change.h"
#include "troupe/membership/map/placement.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

constexpr absl::Duration kComebackTick = absl::Milliseconds(200);
constexpr absl::Duration kComebackAskLimit = absl::Seconds(2);
constexpr absl::Duration kRemembered = absl::Minutes(10);
constexpr Backoff kHold{absl::Seconds(2), absl::Seconds(60)};

}  // namespace

Comeback::Comeback(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
                   RegisterShell& shell, Announcer& announcer)
    : self_(self),
      links_(links),
      gossip_(gossip),
      maps_(maps),
      shell_(shell),
      announcer_(announcer),
      alarm_(self.host, [this] { Tick(); }),
      tasks_(*this) {}

void Comeback::taskFailed(kj::Exception&& exception) {
  asking_ = false;
  self_.log().Error("coming back failed", {{"error", Words(exception)}});
}

const NodeEntry* Comeback::Excluded() const {
  const NodeEntry* entry = maps_.map() == nullptr ? nullptr : maps_.map()->FindBoot(self_.boot);
  const bool excluded = entry != nullptr && entry->state == NodeState::kExcluded;
  return excluded && !self_.stays_excluded ? entry : nullptr;
}

void Comeback::OnNewMap() {
  const NodeEntry* entry = Excluded();
  if (entry == nullptr) {
    generation_ = 0;
    return;
  }
  if (generation_ == entry->generation + 1) return;
  generation_ = entry->generation + 1;
  const absl::Time now = self_.Now();
  while (!comebacks_.empty() && now - comebacks_.front() > kRemembered) comebacks_.pop_front();
  const absl::Duration hold =
      comebacks_.empty() ? kComebackTick : kHold.Doubled(comebacks_.size() - 1);
  excluded_at_ = now;
  held_until_ = now + hold;
  self_.log().Warning("this node is excluded: it stops its actors and asks to come back",
                      {{"boot", self_.boot}, {"not_before", absl::FormatDuration(hold)}});
  alarm_.Set(now + kComebackTick);
}

// Returns true if some shard has too few copies in sync to answer calls. The cluster then urgently
// needs this excluded node. So the node asks to rejoin without the usual delay, and needs
// links to only half of the UP nodes, and none to a single one, which may be the faulty node.
// Copies on stranded nodes do not count: one of the last two nodes is not excluded for that (P5).
bool Comeback::IsMissed() const {
  const ClusterState& map = *maps_.map();
  CopySet stranded;
  for (const NodeEntry& node : map.nodes) {
    const auto member = gossip_.swim().Find(node.name);
    if (member && Stranded::Says(*member)) stranded.push_back(node.boot);
  }
  std::ranges::sort(stranded);
  const auto counts = [&stranded](CopyId copy) { return !Contains(stranded, copy); };
  for (ShardId shard = 0; shard < map.shards.size(); ++shard) {
    const ShardEntry& entry = map.shards[shard];
    const auto copies = static_cast<size_t>(std::ranges::count_if(entry.isr, counts));
    if (entry.primary == 0 || copies < map.min_isr(shard)) return true;
  }
  return false;
}

void Comeback::Tick() {
  if (Excluded() == nullptr) return;
  alarm_.Set(self_.Now() + kComebackTick);
  const bool blocked = apply::IsBlocked(*maps_.map(), self_.boot);
  if (!asking_ && ((self_.Now() >= held_until_ && !blocked) || IsMissed())) Probe();
}

void Comeback::Probe() {
  auto round = std::make_shared<Round>();
  asking_ = true;
  round->asked = CountUp(*maps_.map());
  if (round->asked == 0) return Ask();
  for (const NodeEntry& node : maps_.map()->nodes) {
    if (node.state != NodeState::kUp) continue;
    tasks_.add(links_.Probe(node.name, self_.options.times.answer)
                   .then([this, round, nonce = node.nonce](ControlLinks::Probed probed) {
                     round->both_ways += probed.nonce == nonce && probed.reaches_us ? 1 : 0;
                     ++round->answered;
                     Count(*round);
                   }));
  }
}

void Comeback::Count(Round& round) {
  if (round.decided) return;
  // Right after the exclusion, the other nodes may still be making up for the copies of this node.
  const bool urgent = IsMissed() && self_.Now() >= excluded_at_ + self_.options.times.resign;
  const auto waits = [boot = self_.boot](const ShardEntry& shard) {
    return shard.primary == 0 && (Contains(shard.isr, boot) || Contains(shard.elr, boot));
  };
  const bool awaited =
      self_.Now() >= held_until_ && std::ranges::any_of(maps_.map()->shards, waits);
  const size_t fewest = awaited || round.asked == 1 ? 0 : (round.asked + 1) / 2;
  const size_t needed = urgent ? fewest : round.asked;
  round.decided = round.both_ways >= needed || round.answered == round.asked;
  if (round.both_ways >= needed) return Ask();
  if (round.decided) asking_ = false;
}

void Comeback::Ask() {
  const NodeEntry* entry = Excluded();
  if (entry == nullptr) {
    asking_ = false;
    return;
  }
  tasks_.add(shell_.Execute(Readmit{entry->name, entry->boot, entry->generation}, kComebackAskLimit)
                 .then([this](absl::Status&& status) {
                   asking_ = false;
                   if (absl::IsInvalidArgument(status))
                     announcer_.TellUnfit(std::string(status.message()));
                   if (!status.ok()) return;
                   comebacks_.push_back(self_.Now());
                   self_.log().Info("no longer excluded", {{"boot", self_.boot}});
                 }));
}

}  // namespace troupe
