#include "troupe/actors/worker/replica_traffic.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication.capnp.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/actors/worker/ticker.h"
#include "troupe/membership/map/limits.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

// The size of a frame with snapshots for learners. Only one such frame at a time is under way to a
// node. The event loops of both nodes need less than a millisecond for this frame, and can send
// batches, calls and heartbeats before the next one.
constexpr size_t kSnapshotFrameBytes = 256 << 10;
// The pause after a frame with snapshots, as a multiple of the time from sending the frame until
// its acknowledgement.
constexpr int kPauses = 2;
// A node that gets larger frames than the others is not slow for that. It may need this long for
// each byte, which is 50 MB per second.
constexpr int64_t kNanosecondsPerByte = 20;
constexpr absl::Duration kLateAtAll = absl::Microseconds(1500);  // Above the precision of timers.
constexpr uint32_t kLateMicros = 50'000;                         // See FrameHead::late.

uint32_t MicrosInFrame(absl::Duration time) {
  return static_cast<uint32_t>(std::clamp<int64_t>(absl::ToInt64Microseconds(time), 0, UINT32_MAX));
}

bool TakesMessages(const LocalShard* local_shard) {
  return local_shard != nullptr && !local_shard->restoring();
}

}  // namespace

// ---- Nodes and links

void ReplicaTraffic::OnMap() {
  auto& health = local_shards_.health();
  const NodeEntry* own = self_.map->FindBoot(self_.introduction.boot);
  const bool down = own != nullptr && own->state == NodeState::kDown;
  std::erase_if(peers_, [&](const auto& peer) {
    const NodeEntry* node = self_.map->FindNode(peer->node);
    const bool stays = node != nullptr && node != own && node->state != NodeState::kLeft;
    if (stays && node->boot == peer->replica()) return false;
    if (!stays) links_.Forget(peer->node);
    health.Forget(peer->replica());
    self_.memory.SetLevelOf(peer->replica(), MemoryLevel::kEnough);
    return true;
  });
  for (const auto& node : self_.map->nodes) {
    if (node.boot == self_.introduction.boot || node.state == NodeState::kLeft) continue;
    Peer* peer = PeerOf(node.name);
    if (peer == nullptr)
      peer = peers_.emplace_back(std::make_unique<Peer>(*this, node.name, node.boot)).get();
    const bool far = own != nullptr && node.zone != own->zone;
    health.SetOtherZone(node.boot, far ? std::optional(node.zone) : std::nullopt);
    if (node.addresses.empty()) continue;
    links_.Want(node.name, node.addresses.front(), node.boot);
    peer->link = links_.Find(node.name);
    // When a node that was marked down is back, replace the link. The same fault may have broken
    // the link, and nothing has used it since, so nobody would have noticed.
    const bool apart = down || node.state == NodeState::kDown;
    if (std::exchange(peer->apart, apart) && !apart)
      links_.Replace(node.name, "replaced after a node was down");
  }
}

ReplicaTraffic::Peer* ReplicaTraffic::PeerOf(ReplicaId replica) {
  for (const auto& peer : peers_) {
    if (peer->replica() == replica) return peer.get();
  }
  return nullptr;
}

ReplicaTraffic::Peer* ReplicaTraffic::PeerOf(const std::string& node) {
  for (const auto& peer : peers_) {
    if (peer->node == node) return peer.get();
  }
  return nullptr;
}

// Without a link, a frame is dropped. The replicas send its contents again on a new link.
ReplicaTraffic::Peer::Peer(ReplicaTraffic& traffic, std::string node_, ReplicaId replica)
    : node(std::move(node_)),
      rounds(replica, [this, &traffic](FrameHead& head, std::string_view body) {
        if (link != nullptr) traffic.SendFrame(*link, head, body);
      }) {}

void ReplicaTraffic::Peer::Disconnect() {
  link = nullptr;
  rounds.Disconnect();
  snapshots_in_flight = 0;
  bytes_in_flight = 0;
  learner_bytes = kLearnerBytesAtFirst;
  fastest_answer = absl::InfiniteDuration();
}

void ReplicaTraffic::Peer::OnBatchesAnswered(absl::Duration took) {
  constexpr absl::Duration kQueueing = absl::Milliseconds(50);  // Beyond the link's own latency.
  constexpr size_t kLearnerBytesMin = 4 << 10;
  constexpr size_t kLearnerBytesMax = 4 << 20;
  fastest_answer = std::min(fastest_answer, took);
  const bool had_backlog = std::exchange(has_backlog, false);
  if (took > kQueueing && took > 2 * (fastest_answer + kQueueing)) {
    learner_bytes = std::max(learner_bytes / 2, kLearnerBytesMin);
  } else if (had_backlog && took < 2 * fastest_answer + kQueueing) {
    learner_bytes = std::min(2 * learner_bytes, kLearnerBytesMax);
  }
}

void ReplicaTraffic::OnLinkUp(const std::string& node, Link& link) {
  Peer* const peer = PeerOf(node);
  if (peer == nullptr) return;
  peer->Disconnect();
  peer->link = &link;
  AskAgain(peer->replica());
}

// Makes all shard primaries on this worker send a heartbeat to the node `replica`, and resend
// whatever that node has not acknowledged.
void ReplicaTraffic::AskAgain(ReplicaId replica) {
  for (const auto& local_shard : local_shards_.all()) {
    if (!local_shard) continue;
    local_shard->replica().OnPeerConnected(replica);
    Touch(local_shard->replica().shard());
  }
}

Boot ReplicaTraffic::OnLinkDown(const std::string& node) {
  Peer* const peer = PeerOf(node);
  if (peer == nullptr) return 0;
  peer->Disconnect();
  return peer->replica();
}

// Sends this worker's heartbeats when the clock reaches a multiple of their interval. Primaries
// renew short leases at multiples of 50 ms, so a heartbeat and the renewals can share one frame.
void ReplicaTraffic::SendHeartbeats(absl::Time now) {
  if (now < next_heartbeats_ || local_shards_.partners().empty()) return;
  const absl::Duration every = self_.options.replica.times.heartbeat;
  next_heartbeats_ = absl::UnixEpoch() + absl::Floor(now - absl::UnixEpoch(), every) + every;
  for (const auto& peer : peers_) {
    if (!local_shards_.partners().contains(peer->replica())) continue;
    peer->heartbeat_due = true;
    LookForSilence(now, *peer);
  }
  end_turn_.RequestLast();
}

// Reports the node if it has not answered this worker's heartbeats. The primaries are told only
// once, because each of them then sends its own heartbeats to the node until it gets an answer.
void ReplicaTraffic::LookForSilence(absl::Time now, const Peer& peer) {
  const ReplicaId replica = peer.replica();
  Link* const link = peer.link;
  const Delivery delivery =
      link == nullptr ? Delivery() : self_.host.network().DeliveryOf(link->stream().raw());
  const absl::Duration ran = now - absl::UnixEpoch() - self_.stalled;
  // If the peer's worker is blocked, its socket fills up, and TCP stops acknowledging. A network
  // partition looks the same, except that TCP then retransmits.
  const bool full = local_shards_.health().StandsStill(replica) && delivery.retransmits == 0;
  const auto silence =
      local_shards_.health().OnHeartbeat(now, ran, replica, full ? 0 : delivery.acknowledged);
  if (!silence) return;
  self_.control.OnEvidence(peer.node, replica,
                           silence->vanished ? Evidence::VANISHED : Evidence::UNREACHABLE);
  for (const auto& local_shard : local_shards_.all()) {
    if (local_shard && !Mutated(kRestUndisturbed))
      local_shard->OnPeerSilent(now, replica, silence->length);
  }
}

void ReplicaTraffic::JudgePeers(absl::Time now, absl::Duration late) {
  PeerHealth& health = local_shards_.health();
  health.OnOwnTick(now, late);
  // Ticks fall into step with regular pauses or methods, and then show only a small part of a short
  // one. So a loop that is busy, or late at all, is also timed at random moments between them.
  if (const auto own = health.ReportFor(0); own.late > kLateAtAll || own.busy_percent >= 25) {
    const absl::Duration delay =
        Ticker::kTick * static_cast<int64_t>(self_.host.random().Below(100)) / 100;
    self_.tasks.add(self_.host.timer().afterDelay(ToKj(delay)).then([this, due = now + delay] {
      const absl::Time fired = self_.Now();
      local_shards_.health().OnOwnTick(fired, fired - due);
    }));
  }
  if (!health.RoundIsOver(now)) return;
  for (ReplicaId replica : health.Judge(now, MeasureBusyPercent(now))) {
    AskAgain(replica);
    const NodeEntry* node = self_.map->FindBoot(replica);
    if (node == nullptr) continue;
    if (const auto slowness = health.WhySlow(replica)) {
      self_.host.log().Warning("shards go on without a slow node, where they can",
                               {{"reason", absl::StrCat(node->name, " ", slowness->why)}});
    } else {
      self_.host.log().Info("a slow node is prompt again", {{"name", node->name}});
    }
  }
  if (flush_ == Flush::kDone) {
    flush_ = Flush::kNone;
  } else if (flush_ == Flush::kNone && !local_shards_.no_room() && health.WantsFlush()) {
    flush_ = Flush::kAskedFor;
    local_shards_.disk().FlushToMeasure();
  }
}

// Returns the share of the time since the last call in which this worker has run or blocked. To
// wait for a processor is no work.
int ReplicaTraffic::MeasureBusyPercent(absl::Time now) {
  const ThreadTime times = self_.host.thread_time();
  const ThreadTime then = std::exchange(times_when_judged_, times);
  const absl::Duration worked =
      std::max(times.ran - then.ran, times.awake - then.awake - (times.waited - then.waited));
  const double share = absl::FDivDuration(worked, now - std::exchange(judged_, now));
  return static_cast<int>(100 * std::clamp(share, 0.0, 1.0));
}

std::map<std::string, Slowness> ReplicaTraffic::SlowNodes() const {
  std::map<std::string, Slowness> slow;
  for (const auto& peer : peers_) {
    if (auto slowness = local_shards_.health().WhySlow(peer->replica()))
      slow[peer->node] = *std::move(slowness);
  }
  return slow;
}

absl::Time ReplicaTraffic::NextWork() const {
  return local_shards_.partners().empty() ? absl::InfiniteFuture() : next_heartbeats_;
}

// ---- Messages that this node sends

void ReplicaTraffic::Touch(ShardId shard) {
  touched_.Insert(shard);
  end_turn_.RequestLast();
}

void ReplicaTraffic::Send(const ReplicaEffects::Outgoing& outgoing) {
  if (outgoing.after_flush) return owed_.Add(local_shards_.disk().last_entry(), outgoing);
  SendTo(outgoing.to, outgoing.message);
}

void ReplicaTraffic::SendTo(ReplicaId replica, const ReplicaMessage& message) {
  if (asker_.replica != 0 && asker_.replica == replica && message.primary == replica)
    return replies_.Add(message);
  Peer* const peer = PeerOf(replica);
  if (peer == nullptr) return;
  peer->rounds.Add(message);
  if (!collecting_) Touch(message.shard);
}

// Without a link, the replies are dropped, and the primaries ask again.
void ReplicaTraffic::SendReplies(FrameHead& head, std::string_view body) {
  const Peer* peer = asker_.link == nullptr ? PeerOf(asker_.replica) : nullptr;
  if (Link* const link = peer == nullptr ? asker_.link : peer->link) SendFrame(*link, head, body);
}

void ReplicaTraffic::OnFlushed(uint64_t entry) {
  local_shards_.health().OnOwnFlush(self_.Now(), local_shards_.disk().last_flush_took());
  flush_ = Flush::kDone;
  owed_.OnFlushed(
      entry, [this](Link* link, FrameHead head) { SendFrame(*link, head, {}); },
      [this](const auto& ack) { SendTo(ack.to, ack.message); });
}

void ReplicaTraffic::OnClosed(Link& link) {
  std::erase_if(early_, [&link](const auto& entry) { return entry.second.from.link == &link; });
  owed_.Forget(&link);
}

// Called at the end of a turn of the event loop. Makes batches for the nodes that are ready for
// one, and sends each node its messages in one frame.
void ReplicaTraffic::EndTurn() {
  const absl::Time now = self_.Recent();
  collecting_ = true;
  KJ_DEFER(collecting_ = false);
  std::swap(touched_, ending_);
  ending_.EraseIf([&](ShardId shard) {
    Spend(self_.host.clock(), Work::kShard);
    LocalShard* const local_shard = local_shards_.Find(shard);
    if (local_shard == nullptr) return true;
    local_shard->EndLoopTurn(now);
    // A new replica is touched when it gets its first map, so it comes here in time.
    if (!early_.empty()) AnswerEarlyRequest(shard);
    const auto insert_into = [this, shard](ShardList Peer::*list) {
      return [this, shard, list](ReplicaId replica) {
        if (Peer* const peer = PeerOf(replica)) (peer->*list).Insert(shard);
      };
    };
    local_shard->replica().ForEachUnsent(insert_into(&Peer::batches),
                                         insert_into(&Peer::snapshots));
    return true;
  });
  for (const auto& peer : peers_) {
    const bool linked = peer->link != nullptr;
    if (linked && !peer->rounds.under_way()) AddBatches(now, *peer);
    std::exchange(peer->heartbeat_due, false) ? (void)peer->rounds.Ask() : peer->rounds.Flush();
    if (linked && peer->snapshots_in_flight == 0) SendSnapshots(now, *peer);
  }
}

void ReplicaTraffic::AddBatches(absl::Time now, Peer& peer) {
  peer.batches.EraseIf([&](ShardId shard) {
    Spend(self_.host.clock(), Work::kShard);
    LocalShard* const local_shard = local_shards_.Find(shard);
    return local_shard == nullptr || !local_shard->CollectFor(now, peer.rounds, peer.learner_bytes);
  });
  peer.bytes_in_flight = peer.rounds.under_way() ? peer.rounds.unsent_bytes() : 0;
  peer.has_backlog = !peer.batches.list().empty();
}

void ReplicaTraffic::SendSnapshots(absl::Time now, Peer& peer) {
  if (peer.snapshots.list().empty()) return;
  peer.snapshots.EraseIf([&](ShardId shard) {
    LocalShard* const local_shard = local_shards_.Find(shard);
    if (local_shard == nullptr) return true;
    ShardReplica& replica = local_shard->replica();
    const size_t bytes = peer.rounds.unsent_bytes();
    if (bytes < kSnapshotFrameBytes && replica.HasUnsentSnapshot(peer.replica())) {
      local_shard->Do([&](auto& out) {
        replica.CollectSnapshotFor(now, peer.replica(), kSnapshotFrameBytes - bytes, out);
      });
    }
    return !replica.HasUnsentSnapshot(peer.replica());
  });
  if (peer.rounds.unsent_bytes() > 0) peer.snapshots_in_flight = peer.rounds.Ask();
}

void ReplicaTraffic::SendFrame(Link& link, FrameHead& head, std::string_view body) {
  if (head.number != 0) head.stamp = absl::ToUnixNanos(self_.Now());
  head.worker = static_cast<uint8_t>(self_.options.index);
  head.memory = static_cast<uint8_t>(self_.memory.level());
  head.memory_limit_bytes = self_.memory.budget().limit_bytes();
  head.no_room = local_shards_.no_room();
  head.notes_seconds = local_shards_.note_taking().SecondsToAnnounce(self_.Recent());
  const HealthReport report = local_shards_.health().ReportFor(link.peer().boot);
  head.late_micros = MicrosInFrame(report.late);
  head.late = head.late_micros > kLateMicros;
  head.your_disk = report.your_disk;
  head.your_network = report.your_answers;
  head.write_micros = MicrosInFrame(report.write);
  head.busy_percent = static_cast<uint8_t>(report.busy_percent);
  head.comparable = report.comparable;
  Spend(self_.host.clock(), Work::kState, body.size());
  link.stream().SendFlat(wire::KIND_REPLICA, sizeof head + body.size(), {}, [&](char* to) {
    std::memcpy(to, &head, sizeof head);
    body.copy(to + sizeof head, body.size());
  });
}

// ---- Messages that this node receives

void ReplicaTraffic::OnFrame(Link& link, Frame& bytes) {
  const ReplicaFrame frame(bytes.flat_header());
  const FrameHead& head = frame.head();
  const ReplicaId from = link.peer().boot;
  const absl::Time now = self_.Now();
  asker_ = {from, &link};
  KJ_DEFER(replies_.Clear(); asker_ = {});  // Runs even if a malformed message throws.
  local_shards_.note_taking().OnAnnounced(now, head.notes_seconds);
  const TakenBatches taken = TakeBody(now, from, frame);
  if (PeerOf(from) != nullptr) {
    // Several workers of the peer may have links to this worker, and their reports on health would
    // contradict each other. So only one worker's reports count.
    if (head.worker == self_.options.index) TakeHealth(from, head);
    self_.memory.SetLevelOf(from, static_cast<MemoryLevel>(head.memory), head.memory_limit_bytes);
  }
  if (head.number != 0 || replies_.bytes() > 0) replies_.Answer(head, taken);
  if (taken.durable) owed_.Add(local_shards_.disk().last_entry(), &link, head);
}

void ReplicaTraffic::OnOwnFrame(const std::string& node, Frame& bytes) {
  const ReplicaFrame frame(bytes.flat_header());
  Peer* const peer = PeerOf(node);
  if (peer == nullptr) return;
  const absl::Time now = self_.Now();
  local_shards_.note_taking().OnAnnounced(now, frame.head().notes_seconds);
  TakeBody(now, peer->replica(), frame);
  TakeHealth(peer->replica(), frame.head());
  self_.memory.SetLevelOf(peer->replica(), static_cast<MemoryLevel>(frame.head().memory),
                          frame.head().memory_limit_bytes);
  OnAnswer(now, *peer, frame);
}

void ReplicaTraffic::OnForwarded(ReplicaId from, std::string_view frame) {
  // Ignore a sender that this worker's map does not list. Either it is a former process, whose
  // messages must have no effect (P1.6), or it is new and will resend them.
  if (PeerOf(from) == nullptr) return;
  asker_ = {from};
  KJ_DEFER(replies_.Clear(); asker_ = {});
  TakeBody(self_.Now(), from, ReplicaFrame(frame));
  if (replies_.bytes() > 0) replies_.Flush();
}

void ReplicaTraffic::TakeHealth(ReplicaId from, const FrameHead& head) {
  // A node of 1.0.0-rc.1 says only that it is late, and not why. It must keep its primaries.
  const bool only_late = head.late != 0 && head.late_micros == 0;
  const HealthReport report{.write = absl::Microseconds(head.write_micros),
                            .late = only_late ? self_.options.replica.times.silence
                                              : absl::Microseconds(head.late_micros),
                            .busy_percent = only_late ? 100 : head.busy_percent,
                            .comparable = head.comparable != 0,
                            .your_disk = head.your_disk != 0,
                            .your_answers = head.your_network != 0};
  if (local_shards_.health().OnReport(from, report)) AskAgain(from);
}

// Handles what a frame on a link that this worker has opened says about the frames before it.
void ReplicaTraffic::OnAnswer(absl::Time now, Peer& peer, const ReplicaFrame& frame) {
  const FrameHead& head = frame.head();
  const ReplicaId from = peer.replica();
  const bool had_room = !std::exchange(peer.no_room, head.no_room != 0);
  if (had_room && peer.no_room && !Mutated(kRestUndisturbed)) AskAgain(from);
  const bool was_under_way = peer.rounds.under_way();
  peer.rounds.OnAnswer(frame, [&](const Receipt& receipt) {
    Spend(self_.host.clock(), Work::kShard);
    if (auto* local_shard = local_shards_.Find(receipt.shard))
      local_shard->OnReceipt(now, from, receipt);
  });
  const bool round_has_ended = was_under_way && !peer.rounds.under_way();
  if (round_has_ended && !peer.batches.list().empty()) end_turn_.RequestLast();

  PeerHealth& health = local_shards_.health();
  if (head.taken == 0) return health.OnFrameAnswered(now, from, std::nullopt);
  const absl::Duration took = now - std::min(now, absl::FromUnixNanos(head.stamp));
  health.OnAnswer(now, from, took);
  const auto bytes = static_cast<int64_t>(peer.bytes_in_flight);
  const absl::Duration waited =
      took - std::min(took, absl::Nanoseconds(bytes * kNanosecondsPerByte));
  if (round_has_ended) {
    peer.bytes_in_flight = 0;
    peer.OnBatchesAnswered(took);
    health.OnBatchesAnswered(now, from, waited);
  } else if (head.taken == peer.snapshots_in_flight) {
    health.OnFrameAnswered(now, from, std::nullopt);
    OnSnapshotsTaken(peer, took);
  } else {
    health.OnFrameAnswered(now, from, waited);
  }
}

// Passes each message and batch to this node's replica of its shard.
TakenBatches ReplicaTraffic::TakeBody(absl::Time arrived, ReplicaId from,
                                      const ReplicaFrame& frame) {
  if (frame.head().message_bytes == 0 && frame.head().batch_bytes == 0) return {};
  self_.memory.OnTaken(size_t{frame.head().message_bytes} + frame.head().batch_bytes);
  std::map<size_t, FrameWriter> of_others;  // By worker.
  const auto frame_of_other = [&](ShardId shard) -> FrameWriter* {
    const size_t worker = self_.WorkerOf(shard);
    if (worker == self_.options.index) return nullptr;
    const auto forward = [&, worker](FrameHead& head, std::string_view body) {
      head.target = frame.head().target;
      head.stamp = frame.head().stamp;
      self_.control.ForwardMessages(worker, from, ReplicaFrame::Join(head, body));
    };
    return &of_others.try_emplace(worker, forward).first->second;
  };
  frame.TakeMessages([&](const ReplicaMessage& message, size_t bytes) {
    Spend(self_.host.clock(), Work::kState, bytes);
    FrameWriter* const other = frame_of_other(message.shard);
    other != nullptr ? other->Add(message) : TakeMessage(arrived, from, message);
  });
  TakenBatches taken = frame.TakeBatches(from, [&](const Batch& batch) {
    const ShardId shard = batch.head.shard;
    Spend(self_.host.clock(), Work::kState, batch.updates.size());
    LocalShard* const local_shard = local_shards_.Find(shard);
    if (local_shard == nullptr) {
      if (FrameWriter* const other = frame_of_other(shard)) other->Add(batch.head, batch.updates);
      return false;
    }
    local_shards_.HearFromPrimary(shard);
    if (local_shard->restoring()) return false;
    if (!early_.empty()) early_.erase(shard);
    return local_shard->OnBatch(arrived, batch);
  });
  for (auto& [worker, theirs] : of_others) theirs.Flush();
  return taken;
}

void ReplicaTraffic::TakeMessage(absl::Time arrived, ReplicaId from,
                                 const ReplicaMessage& message) {
  LocalShard* const local_shard = local_shards_.Find(message.shard);
  if (message.primary == from) local_shards_.HearFromPrimary(message.shard);
  if (!TakesMessages(local_shard)) {  // The sender resends what is dropped here.
    const bool may_wait =
        asker_.replica != 0 && message.primary == from && message.shard < kShardsMax;
    if (may_wait && std::holds_alternative<ReportRequest>(message.body))
      early_.insert_or_assign(message.shard, EarlyRequest{asker_, message});
    return;
  }
  if (std::holds_alternative<Snapshot>(message.body)) local_shards_.health().OnOwnSnapshot(arrived);
  // A waiting request must not be handled after this newer message.
  if (!early_.empty()) early_.erase(message.shard);
  // A follower may count a lease from any time after the primary has asked for it, so the time of
  // arrival will do. A primary must check its leases against the present time (P4.1).
  local_shard->OnMessage(message.primary == from ? arrived : self_.Now(), from, message);
}

void ReplicaTraffic::AnswerEarlyRequest(ShardId shard) {
  LocalShard* const local_shard = local_shards_.Find(shard);
  if (!TakesMessages(local_shard)) return;
  const auto early = early_.extract(shard);
  if (early.empty()) return;
  const auto& [from, message] = early.mapped();
  if (from.link == nullptr && PeerOf(from.replica) == nullptr) return;
  asker_ = from;
  KJ_DEFER(replies_.Clear(); asker_ = {});
  local_shard->OnMessage(self_.Now(), message.primary, message);
  if (replies_.bytes() > 0) replies_.Flush();
}

// Called when a node has acknowledged a frame with snapshots for learners. The next such frame is
// sent after a pause that is twice as long as the acknowledgement of this frame took (P3.8). So
// both nodes have two thirds of their time for calls and heartbeats. The pause has a limit, because
// a frame that took very long has waited for the network or for a stopped node, not caused work.
void ReplicaTraffic::OnSnapshotsTaken(Peer& peer, absl::Duration took) {
  const uint64_t number = peer.snapshots_in_flight;
  const absl::Duration pause = std::min(kPauses * took, self_.options.replica.times.silence);
  auto paused = self_.host.timer().afterDelay(ToKj(pause));
  self_.tasks.add(paused.then([this, replica = peer.replica(), number] {
    Peer* const same = PeerOf(replica);
    if (same == nullptr || same->snapshots_in_flight != number) return;
    same->snapshots_in_flight = 0;
    if (!same->snapshots.list().empty()) end_turn_.RequestLast();
  }));
}

}  // namespace troupe
