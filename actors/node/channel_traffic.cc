#include "troupe/actors/node/channel_traffic.h"

#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/small_message.h"

namespace troupe {
namespace {

constexpr size_t kParcelsFrameBytes = 256 << 10;  // The parcel that reaches this size is the last.
constexpr size_t kUsualParcelsBytes = 512;
// Batches and heartbeats share the link, and must not wait behind more than this.
constexpr size_t kParcelsBacklogMax = 4 << 20;

}  // namespace

std::string* ChannelTraffic::Send(const Parcel& parcel) {
  const Boot primary = self_.map->shards[parcel.to].primary;
  return primary == 0 ? nullptr : &Append({primary, parcel.to % self_.options.count}, parcel);
}

std::string& ChannelTraffic::Append(const Address& to, const Parcel& parcel) {
  Bundle& bundle = bundles_[to];
  if (bundle.frames.empty() || bundle.frames.back().size() >= kParcelsFrameBytes)
    bundle.frames.emplace_back().reserve(kUsualParcelsBytes + parcel.body_bytes);
  bundle.due |= parcel.kind != Parcel::Kind::kConfirmation || parcel.hurry;
  if (bundle.due) run_.Request();
  AppendFlat(parcel, bundle.frames.back());
  return bundle.frames.back();
}

void ChannelTraffic::DeliverSoon(ShardId shard) {
  to_deliver_.Insert(shard);
  run_.Request();
}

void ChannelTraffic::Run() {
  for (auto at = bundles_.begin(); at != bundles_.end();) {
    if (!(at++)->second.due) continue;
    auto bundle = bundles_.extract(std::prev(at));
    for (std::string& frame : bundle.mapped().frames) Transmit(bundle.key(), std::move(frame));
  }
  std::swap(to_deliver_, delivering_);
  delivering_.EraseIf([this](ShardId shard) {
    if (LocalShard* copy = copies_.Find(shard)) copy->DeliverLetters();
    return true;
  });
}

void ChannelTraffic::Transmit(const Address& to, std::string parcels) {
  if (to.first == self_.introduction.boot) return Take(to.second, std::move(parcels));
  const NodeEntry* node = self_.map->FindBoot(to.first);
  Link* const link = node == nullptr ? nullptr : links_.Find(node->name);
  if (link == nullptr || link->stream().backlog() > kParcelsBacklogMax) return;
  SmallMessage message(static_cast<unsigned>(parcels.size() / sizeof(capnp::word) + 8));
  auto frame = message.initRoot<wire::ParcelsFrame>();
  frame.setWorker(static_cast<uint16_t>(to.second));
  frame.setParcels(DataOf(parcels));
  link->stream().Send(wire::KIND_PARCELS, message);
}

void ChannelTraffic::Take(size_t worker, std::string parcels) {
  if (worker >= self_.options.count || !self_.map) return;
  if (worker != self_.options.index)
    return self_.control.ForwardParcels(worker, std::move(parcels));
  self_.memory.OnTaken(parcels.size());
  const absl::Time now = self_.Now();
  const auto bytes = std::allocate_shared<std::string>(Recycler<char>(), std::move(parcels));
  const std::shared_ptr<const void> owner = bytes;
  ForEachParcel(*bytes, [&](const Parcel& parcel, std::string_view body) {
    if (parcel.kind == Parcel::Kind::kCongestion) return congestion_.Hear(now, body);
    LocalShard* const copy = copies_.Find(parcel.to);
    if (copy != nullptr && copy->runs_actors()) copy->channels().OnParcel(now, parcel, body, owner);
  });
}

void ChannelTraffic::Tick(absl::Time now) {
  if (!congestion_.empty() && now >= next_announcement_) AnnounceCongestion(now);
  for (auto& [to, bundle] : bundles_) bundle.due = true;
  if (!bundles_.empty()) run_.Request();
}

void ChannelTraffic::AnnounceCongestion(absl::Time now) {
  next_announcement_ = now + kCongestionEvery / 2;
  const std::string body = congestion_.Announce(now);
  if (body.empty()) return;
  const Parcel parcel{.kind = Parcel::Kind::kCongestion,
                      .body_bytes = static_cast<uint32_t>(body.size())};
  for (const NodeEntry& node : self_.map->nodes) {
    for (Address to{node.boot, 0}; to.second < self_.options.count; ++to.second) {
      if (to != Address{self_.introduction.boot, self_.options.index}) Append(to, parcel) += body;
    }
  }
}

}  // namespace troupe
