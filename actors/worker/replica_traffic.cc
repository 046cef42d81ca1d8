#include "troupe/actors/worker/replica_traffic.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/state/replica_mutations.h"
#include "troupe/membership/map/limits.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

constexpr size_t kReplicaFrameBytes = 4 << 20;
constexpr size_t kKeptQueueBytesMax = 64 << 10;
// The size of a frame with snapshots for learners. Only one such frame at a time is under way to a
// node. The event loops of both nodes need less than a millisecond for this frame, and can send
// batches, calls and heartbeats before the next one.
constexpr size_t kSnapshotFrameBytes = 256 << 10;
// The pause after a frame with snapshots, as a multiple of the time from sending the frame until
// its acknowledgement.
constexpr int kPauses = 2;
// This bit in a frame's number marks the frame as a worker's heartbeat. The other bits hold the
// time of sending, in nanoseconds. The answer to the heartbeat carries the same number.
constexpr uint64_t kHeartbeatBit = uint64_t{1} << 63;

// Appends the message to the queue. If the queue is now too large for one frame, returns its
// previous size, and the caller must send that many bytes as a frame. Otherwise returns 0. If
// messages need several frames, the acknowledgement of the last frame covers all of them.
size_t Enqueue(const ReplicaMessage& message, std::string& queue) {
  const size_t before = queue.size();
  message.AppendTo(queue);
  return queue.size() > kReplicaFrameBytes ? before : 0;
}

bool TakesMessages(const LocalShard* local_shard) {
  return local_shard != nullptr && !local_shard->restoring();
}

void Write(const HealthReport& report, wire::ReplicaFrame::Builder out) {
  out.setWriteMicros(static_cast<uint32_t>(
      std::clamp<int64_t>(absl::ToInt64Microseconds(report.write), 0, UINT32_MAX)));
  out.setLate(report.late);
  out.setYourDiskIsSlow(report.your_disk);
  out.setYourNetworkIsSlow(report.your_network);
}

HealthReport HealthReportOf(wire::ReplicaFrame::Reader in) {
  return {absl::Microseconds(in.getWriteMicros()), in.getLate(), in.getYourDiskIsSlow(),
          in.getYourNetworkIsSlow()};
}

}  // namespace

// ---- Nodes and links

void ReplicaTraffic::OnMap() {
  auto& health = local_shards_.health();
  const NodeEntry* own = self_.map->FindBoot(self_.introduction.boot);
  const bool down = own != nullptr && own->state == NodeState::kDown;
  std::set<std::string> present;
  for (const auto& node : self_.map->nodes) {
    if (node.boot == self_.introduction.boot || node.state == NodeState::kLeft) continue;
    present.insert(node.name);
    auto& peer = peers_[node.name];
    if (peer.replica != node.boot) {
      health.Forget(peer.replica);
      self_.memory.SetLevelOf(peer.replica, MemoryLevel::kEnough);
      peer = Peer();
      peer.replica = node.boot;
    }
    if (node.addresses.empty()) continue;
    links_.Want(node.name, node.addresses.front(), node.boot);
    // When a node that was marked down is back, replace the link. The same fault may have broken
    // the link, and nothing has used it since, so nobody would have noticed.
    const bool apart = down || node.state == NodeState::kDown;
    if (std::exchange(peer.apart, apart) && !apart)
      links_.Replace(node.name, "replaced after a node was down");
  }
  for (auto it = peers_.begin(); it != peers_.end();) {
    if (present.contains(it->first)) {
      ++it;
      continue;
    }
    links_.Forget(it->first);
    health.Forget(it->second.replica);
    self_.memory.SetLevelOf(it->second.replica, MemoryLevel::kEnough);
    it = peers_.erase(it);
  }
}

ReplicaTraffic::Peers::value_type* ReplicaTraffic::PeerOf(ReplicaId replica) {
  for (auto& entry : peers_) {
    if (entry.second.replica == replica) return &entry;
  }
  return nullptr;
}

void ReplicaTraffic::Peer::Disconnect() {
  in_flight = snapshots_in_flight = 0;
  queue.clear();
  queue_has_batch = false;
  learner_bytes = kLearnerBytesAtFirst;
  fastest_answer = absl::InfiniteDuration();
}

void ReplicaTraffic::Peer::OnBatchesAnswered(absl::Duration took) {
  constexpr absl::Duration kQueueing = absl::Milliseconds(50);  // Beyond the link's own latency.
  constexpr size_t kLearnerBytesMin = 4 << 10;
  in_flight = 0;
  fastest_answer = std::min(fastest_answer, took);
  const bool had_backlog = std::exchange(has_backlog, false);
  if (took > 2 * (fastest_answer + kQueueing)) {
    learner_bytes = std::max(learner_bytes / 2, kLearnerBytesMin);
  } else if (had_backlog && took < 2 * fastest_answer + kQueueing) {
    learner_bytes = std::min(2 * learner_bytes, kReplicaFrameBytes);
  }
}

void ReplicaTraffic::OnLinkUp(const std::string& node) {
  auto& peer = peers_[node];
  peer.Disconnect();
  AskAgain(peer.replica);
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
  auto peer = peers_.find(node);
  if (peer == peers_.end()) return 0;
  peer->second.Disconnect();
  return peer->second.replica;
}

// Sends this worker's heartbeats when the clock reaches a multiple of their interval. Primaries
// renew short leases at multiples of 50 ms, so a heartbeat and the renewals can share one frame.
void ReplicaTraffic::SendHeartbeats(absl::Time now) {
  if (now < next_heartbeats_ || local_shards_.partners().empty()) return;
  const absl::Duration every = self_.options.replica.times.heartbeat;
  next_heartbeats_ = absl::UnixEpoch() + absl::Floor(now - absl::UnixEpoch(), every) + every;
  for (auto& [node, peer] : peers_) {
    if (!local_shards_.partners().contains(peer.replica)) continue;
    peer.heartbeat_due = true;
    LookForSilence(now, node, peer.replica);
  }
  end_turn_.RequestLast();
}

// Reports the node if it has not answered this worker's heartbeats. The primaries are told only
// once, because each of them then sends its own heartbeats to the node until it gets an answer.
void ReplicaTraffic::LookForSilence(absl::Time now, const std::string& node, ReplicaId replica) {
  Link* link = links_.Find(node);
  const Delivery delivery =
      link == nullptr ? Delivery() : self_.host.network().DeliveryOf(link->stream().raw());
  const absl::Duration ran = now - absl::UnixEpoch() - self_.stalled;
  // If the peer's worker is blocked, its socket fills up, and TCP stops acknowledging. A network
  // partition looks the same, except that TCP then retransmits.
  const bool full = local_shards_.health().StandsStill(replica) && delivery.retransmits == 0;
  const auto silence =
      local_shards_.health().OnHeartbeat(now, ran, replica, full ? 0 : delivery.acknowledged);
  if (!silence) return;
  self_.control.OnEvidence(node, replica,
                           silence->vanished ? Evidence::VANISHED : Evidence::UNREACHABLE);
  for (const auto& local_shard : local_shards_.all()) {
    if (local_shard && !Mutated(kRestUndisturbed))
      local_shard->OnPeerSilent(now, replica, silence->length);
  }
}

void ReplicaTraffic::JudgePeers(absl::Time now, absl::Duration late) {
  PeerHealth& health = local_shards_.health();
  health.OnOwnTick(late);
  for (ReplicaId replica : health.Judge(now)) {
    AskAgain(replica);
    const NodeEntry* node = self_.map->FindBoot(replica);
    if (node == nullptr) continue;
    if (const std::string why = health.WhySlow(replica); why.empty()) {
      self_.host.log().Info("a slow node is prompt again", {{"name", node->name}});
    } else {
      self_.host.log().Warning("shards go on without a slow node, where they can",
                               {{"reason", absl::StrCat(node->name, " ", why)}});
    }
  }
}

std::map<std::string, std::string> ReplicaTraffic::SlowNodes() const {
  std::map<std::string, std::string> slow;
  for (const auto& [node, peer] : peers_) {
    if (auto why = local_shards_.health().WhySlow(peer.replica); !why.empty())
      slow[node] = std::move(why);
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

void ReplicaTraffic::SendTo(ReplicaId replica, const ReplicaMessage& message) {
  if (asker_.replica != 0 && asker_.replica == replica && message.primary == replica) {
    if (const size_t full = Enqueue(message, replies_)) Reply(full, 0);
    return;
  }
  auto* const found = PeerOf(replica);
  if (found == nullptr) return;
  auto& [node, peer] = *found;
  peer.queue_has_batch |= std::holds_alternative<Batch>(message.body);
  if (const size_t full = Enqueue(message, peer.queue)) {
    Link* const link = links_.Find(node);
    link == nullptr ? peer.queue.clear() : SendFrame(*link, peer.queue, full, 0);
  }
  if (!collecting_) Touch(message.shard);
}

// Sends the first `bytes` of the replies, and removes them. Without a link, they are dropped, and
// the primaries ask again.
void ReplicaTraffic::Reply(size_t bytes, uint64_t acknowledges) {
  const auto* peer = asker_.link == nullptr ? PeerOf(asker_.replica) : nullptr;
  if (Link* const link = peer == nullptr ? asker_.link : links_.Find(peer->first))
    return SendFrame(*link, replies_, bytes, 0, acknowledges);
  replies_.erase(0, bytes);
}

void ReplicaTraffic::OnClosed(Link& link) {
  std::erase_if(early_, [&link](const auto& entry) { return entry.second.from.link == &link; });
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
    if (auto* local_shard = local_shards_.Find(shard)) local_shard->EndLoopTurn(now);
    // A new replica is touched when it gets its first map, so it comes here in time.
    if (!early_.empty()) AnswerEarlyRequest(shard);
    unsent_.Insert(shard);
    return true;
  });
  for (auto& [node, peer] : peers_) {
    const bool linked = links_.Find(node) != nullptr;
    if (peer.in_flight == 0 && linked) {
      for (ShardId shard : unsent_.list()) {
        auto* local_shard = local_shards_.Find(shard);
        if (local_shard != nullptr && local_shard->replica().HasUnsent(peer.replica)) {
          Spend(self_.host.clock(), Work::kShard);
          local_shard->Do([&, &peer = peer](auto& out) {
            local_shard->replica().CollectFor(now, peer.replica, out, peer.learner_bytes);
          });
          peer.has_backlog |= local_shard->replica().HasUnsent(peer.replica);
        }
      }
    }
    Flush(node, peer);
    if (peer.snapshots_in_flight == 0 && linked) SendSnapshots(now, node, peer);
  }
  unsent_.EraseIf([this](ShardId shard) {
    const auto* local_shard = local_shards_.Find(shard);
    return local_shard == nullptr || !local_shard->replica().HasAnythingUnsent();
  });
}

void ReplicaTraffic::SendSnapshots(absl::Time now, const std::string& node, Peer& peer) {
  for (ShardId shard : unsent_.list()) {
    auto* local_shard = local_shards_.Find(shard);
    if (local_shard == nullptr || !local_shard->replica().HasUnsentSnapshot(peer.replica)) continue;
    local_shard->Do([&](auto& out) {
      local_shard->replica().CollectSnapshotFor(now, peer.replica,
                                                kSnapshotFrameBytes - peer.queue.size(), out);
    });
    if (peer.queue.size() >= kSnapshotFrameBytes) break;
  }
  if (peer.queue.empty()) return;
  peer.snapshots_in_flight = peer.next_number++;
  peer.snapshots_sent = now;
  SendFrame(*links_.Find(node), peer.queue, peer.queue.size(), peer.snapshots_in_flight);
}

void ReplicaTraffic::Flush(const std::string& node, Peer& peer) {
  const bool heartbeat = std::exchange(peer.heartbeat_due, false);
  if (peer.queue.empty() && !heartbeat) return;
  const bool has_batch = std::exchange(peer.queue_has_batch, false);
  auto* link = links_.Find(node);
  if (link == nullptr) return peer.queue.clear();  // The replicas send these again on a new link.
  uint64_t number = 0;
  if (has_batch) {
    number = peer.in_flight = peer.next_number++;
    peer.batches_sent = self_.Now();
  } else if (heartbeat) {
    number = kHeartbeatBit | static_cast<uint64_t>(absl::ToUnixNanos(self_.Now()));
  }
  SendFrame(*link, peer.queue, peer.queue.size(), number);
}

// Sends the first `bytes` of the queue, and removes them.
void ReplicaTraffic::SendFrame(Link& link, std::string& queue, size_t bytes, uint64_t number,
                               uint64_t acknowledges) {
  frame_.setNumber(number);
  frame_.setAcknowledges(acknowledges);
  frame_.setNoRoom(local_shards_.no_room());
  Write(local_shards_.health().ReportFor(link.peer().boot), frame_);
  frame_.setMemory(static_cast<uint8_t>(self_.memory.level()));
  frame_.setWorker(static_cast<uint8_t>(self_.options.index));
  Spend(self_.host.clock(), Work::kState, bytes);
  link.stream().Send(wire::KIND_REPLICA, header_,
                     kj::arrayPtr(reinterpret_cast<const capnp::word*>(queue.data()),
                                  bytes / sizeof(capnp::word)));
  queue.erase(0, bytes);
  if (queue.empty() && queue.capacity() > kKeptQueueBytesMax) queue.shrink_to_fit();
}

// ---- Messages that this node receives

void ReplicaTraffic::OnFrame(Link& link, ReplicaId from, Frame& frame, bool answer) {
  auto in = frame.header<wire::ReplicaFrame>();
  if (answer) asker_ = {from, &link};
  KJ_DEFER(replies_.clear(); asker_ = {});  // Runs even if a malformed message throws.
  const auto payload = frame.payload().asChars();
  HandleMessages({payload.begin(), payload.size()}, from);
  // Several workers of the peer may have links to this worker, and their reports on health would
  // contradict each other. So only one worker's reports count.
  const bool counterpart = !answer || in.getWorker() == self_.options.index;
  if (auto* const peer = PeerOf(from)) {
    const absl::Time now = self_.Now();
    if (counterpart && local_shards_.health().OnReport(now, from, HealthReportOf(in)))
      AskAgain(from);
    self_.memory.SetLevelOf(from, static_cast<MemoryLevel>(in.getMemory()));
    if (!answer) OnAnswer(now, peer->second, frame);
  }
  const bool expected = !replies_.empty() || in.getNumber() != 0;
  if (answer && expected) Reply(replies_.size(), in.getNumber());
}

void ReplicaTraffic::OnForwarded(ReplicaId from, std::string_view messages) {
  // Ignore a sender that this worker's map does not list. Either it is a former process, whose
  // messages must have no effect (P1.6), or it is new and will resend them.
  if (PeerOf(from) == nullptr) return;
  asker_ = {from};
  KJ_DEFER(replies_.clear(); asker_ = {});
  HandleMessages(messages, from);
  if (!replies_.empty()) Reply(replies_.size(), 0);
}

// Handles the header of a frame that has come on a link which this worker has opened.
void ReplicaTraffic::OnAnswer(absl::Time now, Peer& peer, Frame& frame) {
  auto in = frame.header<wire::ReplicaFrame>();
  PeerHealth& health = local_shards_.health();
  health.OnFrameAnswered(peer.replica, std::nullopt);
  const bool had_room = !std::exchange(peer.no_room, in.getNoRoom());
  if (had_room && peer.no_room && !Mutated(kRestUndisturbed)) AskAgain(peer.replica);
  const uint64_t number = in.getAcknowledges();
  if (number == 0) return;
  if ((number & kHeartbeatBit) != 0) {
    const absl::Time sent = absl::FromUnixNanos(static_cast<int64_t>(number & ~kHeartbeatBit));
    if (sent > now) return;
    health.OnAnswer(now, peer.replica, now - sent);
    health.OnFrameAnswered(peer.replica, now - sent);
    return;
  }
  if (peer.snapshots_in_flight == number) OnSnapshotsTaken(peer);
  if (peer.in_flight != number) return;
  peer.OnBatchesAnswered(now - peer.batches_sent);
  health.OnBatchesAnswered(peer.replica, now - peer.batches_sent);
  if (!unsent_.list().empty()) end_turn_.RequestLast();
}

// Passes each message to this node's replica of its shard.
void ReplicaTraffic::HandleMessages(std::string_view messages, ReplicaId from) {
  const absl::Time arrived = self_.Now();
  std::map<size_t, std::string> of_others;  // By worker.
  while (!messages.empty()) {
    const std::string_view before = messages;
    const auto message = ReplicaMessage::Take(messages);
    const size_t bytes = before.size() - messages.size();
    Spend(self_.host.clock(), Work::kState, bytes);
    self_.memory.OnTaken(bytes);
    auto* local_shard = local_shards_.Find(message.shard);
    if (local_shard == nullptr && self_.WorkerOf(message.shard) != self_.options.index) {
      of_others[self_.WorkerOf(message.shard)] += before.substr(0, bytes);
      continue;
    }
    if (message.primary == from) local_shards_.HearFromPrimary(message.shard);
    if (!TakesMessages(local_shard)) {  // The sender resends what is dropped here.
      const bool may_wait =
          asker_.replica != 0 && message.primary == from && message.shard < kShardsMax;
      if (may_wait && std::holds_alternative<ReportRequest>(message.body))
        early_.insert_or_assign(message.shard, EarlyRequest{asker_, message});
      continue;
    }
    // A waiting request must not be handled after this newer message.
    if (!early_.empty()) early_.erase(message.shard);
    // A follower may count a lease from any time after the primary has asked for it, so the time of
    // arrival will do. A primary must check its leases against the present time (P4.1).
    local_shard->OnMessage(message.primary == from ? arrived : self_.Now(), from, message);
  }
  for (auto& [worker, theirs] : of_others)
    self_.control.ForwardMessages(worker, from, std::move(theirs));
}

void ReplicaTraffic::AnswerEarlyRequest(ShardId shard) {
  LocalShard* const local_shard = local_shards_.Find(shard);
  if (!TakesMessages(local_shard)) return;
  const auto early = early_.extract(shard);
  if (early.empty()) return;
  const auto& [from, message] = early.mapped();
  if (from.link == nullptr && PeerOf(from.replica) == nullptr) return;
  asker_ = from;
  KJ_DEFER(replies_.clear(); asker_ = {});
  local_shard->OnMessage(self_.Now(), message.primary, message);
  if (!replies_.empty()) Reply(replies_.size(), 0);
}

// Called when a node has acknowledged a frame with snapshots for learners. The next such frame is
// sent after a pause that is twice as long as the acknowledgement of this frame took (P3.8). So
// both nodes have two thirds of their time for calls and heartbeats. The pause has a limit, because
// a frame that took very long has waited for the network or for a stopped node, not caused work.
void ReplicaTraffic::OnSnapshotsTaken(Peer& peer) {
  const absl::Duration took = self_.Now() - peer.snapshots_sent;
  const uint64_t number = peer.snapshots_in_flight;
  const absl::Duration pause = std::min(kPauses * took, self_.options.replica.times.silence);
  auto paused = self_.host.timer().afterDelay(ToKj(pause));
  self_.tasks.add(paused.then([this, replica = peer.replica, number] {
    auto* const same = PeerOf(replica);
    if (same == nullptr || same->second.snapshots_in_flight != number) return;
    same->second.snapshots_in_flight = 0;
    if (!unsent_.list().empty()) end_turn_.RequestLast();
  }));
}

}  // namespace troupe
