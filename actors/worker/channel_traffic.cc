#include "troupe/actors/worker/channel_traffic.h"

#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/small_message.h"

namespace troupe {
namespace {

constexpr size_t kParcelsFrameBytes = 256 << 10;  // A frame ends once it has reached this size.
// Batches and heartbeats share the link, and must not wait behind more than this.
constexpr size_t kParcelsBacklogMax = 4 << 20;

}  // namespace

std::string* ChannelTraffic::Send(const Parcel& parcel) {
  const Boot primary = self_.map->shards[parcel.to].primary;
  if (primary == 0) return nullptr;
  const bool here = primary == self_.introduction.boot;
  return &Append({primary, here ? self_.WorkerOf(parcel.to) : 0}, parcel);
}

std::string& ChannelTraffic::Append(const Address& to, const Parcel& parcel) {
  Bundle& bundle = bundles_[to];
  bundle.to = to;
  if (bundle.frame.size() >= kParcelsFrameBytes)
    bundle.full_frames.push_back(std::exchange(bundle.frame, {}));
  if (parcel.kind != Parcel::Kind::kConfirmation || parcel.hurry) SendSoon(bundle);
  if (const size_t size = bundle.frame.size() + sizeof parcel + parcel.body_bytes;
      size > bundle.frame.capacity())
    bundle.frame.reserve(size);
  AppendFlat(parcel, bundle.frame);
  return bundle.frame;
}

void ChannelTraffic::SendSoon(Bundle& bundle) {
  if (std::exchange(bundle.due, true)) return;
  due_.push_back(&bundle);
  run_.Request();
}

void ChannelTraffic::PassOn(size_t worker, const Parcel& parcel, std::string_view body) {
  const Address to{self_.introduction.boot, worker};
  Append(to, parcel) += body;
  SendSoon(bundles_.at(to));  // Even a confirmation, because it has waited on its node.
}

void ChannelTraffic::PassOnToAll(const Parcel& parcel, std::string_view body) {
  for (size_t worker = 0; worker < self_.options.count; ++worker) {
    if (worker != self_.options.index) PassOn(worker, parcel, body);
  }
}

void ChannelTraffic::DeliverSoon(ShardId shard) {
  to_deliver_.Insert(shard);
  run_.Request();
}

void ChannelTraffic::Run() {
  while (!due_.empty()) {
    Bundle& bundle = *due_.back();
    due_.pop_back();
    bundle.due = false;
    // The shards of this worker may reply at once, into the same bundle.
    leaving_.clear();
    leaving_.swap(bundle.frame);
    for (std::string& full : std::exchange(bundle.full_frames, {})) Transmit(bundle.to, full);
    Transmit(bundle.to, leaving_);
  }
  if (leaving_.capacity() > 2 * kParcelsFrameBytes) std::string().swap(leaving_);
  run_.Cancel();
  std::swap(to_deliver_, delivering_);
  delivering_.EraseIf([this](ShardId shard) {
    if (ServingShard* serving = local_shards_.FindServing(shard)) serving->DeliverLetters();
    return true;
  });
}

// May take the memory of `parcels`.
void ChannelTraffic::Transmit(const Address& to, std::string& parcels) {
  if (to.first == self_.introduction.boot) {
    if (to.second == self_.options.index) return (void)Take(From::kThisNode, parcels);
    const size_t bytes = parcels.size();
    self_.control.ForwardParcels(to.second, std::exchange(parcels, {}));
    return parcels.reserve(bytes);
  }
  const NodeEntry* node = self_.map->FindBoot(to.first);
  Link* const link = node == nullptr ? nullptr : links_.Find(node->name);
  if (link == nullptr || link->stream().backlog() > kParcelsBacklogMax) return;
  SmallMessage header;
  header.initRoot<wire::ParcelsFrame>();
  link->stream().Send(wire::KIND_PARCELS, header,
                      kj::arrayPtr(reinterpret_cast<const capnp::word*>(parcels.data()),
                                   parcels.size() / sizeof(capnp::word)));
}

bool ChannelTraffic::Take(From from, std::string_view parcels) {
  if (!self_.map) return false;
  self_.memory.OnTaken(parcels.size());
  const absl::Time now = self_.Recent();
  bool leaves_work = false;
  ForEachParcel(parcels, [&](const Parcel& parcel, std::string_view body) {
    if (from == From::kAnotherNode) {
      const size_t worker = self_.WorkerOf(parcel.to);
      if (parcel.is_announcement()) {
        PassOnToAll(parcel, body);
      } else if (worker != self_.options.index) {
        return PassOn(worker, parcel, body);
      }
    }
    if (parcel.kind == Parcel::Kind::kFloors) return floors_.Hear(*self_.map, body);
    leaves_work = true;
    if (parcel.kind == Parcel::Kind::kCongestion) return self_.congestion.Hear(now, body);
    if (ServingShard* serving = local_shards_.FindServing(parcel.to))
      serving->channels().OnParcel(now, parcel, body);
  });
  return leaves_work;
}

void ChannelTraffic::Tick(absl::Time now) {
  if (!self_.congestion.empty() && now >= next_congestion_) {
    next_congestion_ = now + kCongestionEvery / 2;
    for (const uint64_t owner : self_.memory.OverdrawnOwners(now))
      self_.congestion.Note(now, owner);
    Announce(Parcel::Kind::kCongestion, self_.congestion.Announce(now));
  }
  if (self_.map && now >= next_floors_) {
    next_floors_ = now + floors_.every();
    const std::string raised = floors_.Announce(self_.map->version);
    floors_.Hear(*self_.map, raised);
    Announce(Parcel::Kind::kFloors, raised);
  }
  std::erase_if(bundles_, [](const auto& entry) { return entry.second.frame.empty(); });
  for (auto& [to, bundle] : bundles_) SendSoon(bundle);
  if (!due_.empty()) run_.Request();  // An exception may have ended the last Run() early.
}

void ChannelTraffic::Announce(Parcel::Kind kind, const std::string& body) {
  if (body.empty()) return;
  const Parcel parcel{.kind = kind, .body_bytes = static_cast<uint32_t>(body.size())};
  PassOnToAll(parcel, body);
  for (const NodeEntry& node : self_.map->nodes) {
    if (node.boot != self_.introduction.boot) Append({node.boot, 0}, parcel) += body;
  }
}

}  // namespace troupe
