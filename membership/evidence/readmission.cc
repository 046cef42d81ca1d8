#include "troupe/membership/evidence/readmission.h"

#include <algorithm>
#include <utility>

#include "troupe/membership/map/placement.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

constexpr absl::Duration kReadmissionTick = absl::Milliseconds(200);
constexpr absl::Duration kReadmissionAskLimit = absl::Seconds(2);
constexpr absl::Duration kRemembered = absl::Minutes(10);
// How long a node stays out that was let back in within kRemembered. A node with a bad network
// would otherwise move its shards back and forth.
constexpr Backoff kHold{absl::Seconds(2), absl::Seconds(60)};

}  // namespace

Readmission::Readmission(Self& self, ControlLinks& links, GossipShell& gossip, MapStore& maps,
                         RegisterShell& shell, Announcer& announcer)
    : self_(self),
      links_(links),
      gossip_(gossip),
      maps_(maps),
      shell_(shell),
      announcer_(announcer),
      alarm_(self.host, [this] { Tick(); }),
      tasks_(*this) {}

void Readmission::taskFailed(kj::Exception&& exception) {
  asking_ = false;
  self_.log().Error("coming back failed", {{"error", Words(exception)}});
}

const NodeEntry* Readmission::DownEntry() const {
  const NodeEntry* entry = maps_.map() == nullptr ? nullptr : maps_.map()->FindBoot(self_.boot);
  const bool down = entry != nullptr && entry->state == NodeState::kDown;
  return down && !self_.stays_down ? entry : nullptr;
}

void Readmission::OnNewMap() {
  const NodeEntry* entry = DownEntry();
  if (entry == nullptr) {
    next_readmission_ = 0;
    return;
  }
  if (next_readmission_ == entry->readmissions + 1) return;
  next_readmission_ = entry->readmissions + 1;
  const absl::Time now = self_.Now();
  while (!readmitted_at_.empty() && now - readmitted_at_.front() > kRemembered)
    readmitted_at_.pop_front();
  const absl::Duration hold =
      readmitted_at_.empty() ? kReadmissionTick : kHold.Doubled(readmitted_at_.size() - 1);
  marked_down_at_ = now;
  held_until_ = now + hold;
  self_.log().Warning("this node is marked down: it stops its actors and asks to come back",
                      {{"boot", self_.boot}, {"not_before", absl::FormatDuration(hold)}});
  alarm_.Set(now + kReadmissionTick);
}

// Returns true if the cluster urgently needs this node, because some shard has too few replicas in
// sync to answer calls. Replicas on stranded nodes do not count, because such a node stays up if it
// is one of the last two (P5).
bool Readmission::IsMissed() const {
  const ClusterState& map = *maps_.map();
  ReplicaSet stranded;
  for (const NodeEntry& node : map.nodes) {
    const auto member = gossip_.swim().Find(node.name);
    if (member && SaysStranded(*member)) stranded.push_back(node.boot);
  }
  std::ranges::sort(stranded);
  const auto counts = [&stranded](ReplicaId replica) { return !Contains(stranded, replica); };
  for (ShardId shard = 0; shard < map.shards.size(); ++shard) {
    const ShardEntry& entry = map.shards[shard];
    const auto replicas = static_cast<size_t>(std::ranges::count_if(entry.isr, counts));
    if (entry.primary == 0 || replicas < map.min_isr(shard)) return true;
  }
  return false;
}

void Readmission::Tick() {
  if (DownEntry() == nullptr) return;
  alarm_.Set(self_.Now() + kReadmissionTick);
  const bool blocked = maps_.map()->IsBlocked(self_.boot);
  if (!asking_ && ((self_.Now() >= held_until_ && !blocked) || IsMissed())) Probe();
}

void Readmission::Probe() {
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

// Asks to come back once enough probes have shown links in both directions. Normally all nodes that
// are up must have such links. If this node is missed, half of them are enough. None are needed if
// a shard waits for this very replica, or if only one node is up, which may be the faulty one.
void Readmission::Count(Round& round) {
  if (round.decided) return;
  // Right after this node is marked down, the others may still be replacing its replicas, so wait
  // for that.
  const bool urgent = IsMissed() && self_.Now() >= marked_down_at_ + self_.options.times.resign;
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

void Readmission::Ask() {
  const NodeEntry* entry = DownEntry();
  if (entry == nullptr) {
    asking_ = false;
    return;
  }
  tasks_.add(
      shell_.Execute(Readmit{entry->name, entry->boot, entry->readmissions}, kReadmissionAskLimit)
          .then([this](absl::Status&& status) {
            asking_ = false;
            if (absl::IsInvalidArgument(status))
              announcer_.TellUnfit(std::string(status.message()));
            if (!status.ok()) return;
            readmitted_at_.push_back(self_.Now());
            self_.log().Info("no longer down", {{"boot", self_.boot}});
          }));
}

}  // namespace troupe
