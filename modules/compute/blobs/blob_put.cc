// BlobAccess::Put(): sends the bytes to all their nodes at once, and to others if some fail.
#include <set>

#include "absl/strings/str_cat.h"
#include "troupe/compute/blobs/blob_access.h"
#include "troupe/compute/blobs/blob_placement.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// Up to this size, the checksums are computed on the calling thread. That is faster than handing
// the bytes to another thread.
constexpr size_t kBlobSumInlineBytesMax = 256 << 10;
// The slowest speed at which a node is expected to sync a durable blob before it answers.
constexpr uint64_t kBlobSyncBytesPerSecond = 5 << 20;

Task<std::vector<uint64_t>> SumBlob(Host& host, Id128 id, SharedBytes bytes) {
  if (bytes.size() <= kBlobSumInlineBytesMax) co_return SumBlobChunks(id, 0, bytes.bytes());
  auto sums = std::make_shared<std::vector<uint64_t>>();
  auto summing = host.Offload([sums, id, bytes] { *sums = SumBlobChunks(id, 0, bytes.bytes()); });
  co_await summing;
  co_return std::move(*sums);
}

}  // namespace

// Uploads one blob to as many nodes as it needs copies.
class BlobUpload {
 public:
  BlobUpload(BlobAccess& access, BlobRequest::Kind kind, BlobInfo info, BlobPiece all)
      : access_(access),
        kind_(kind),
        info_(info),
        all_(std::move(all)),
        patience_(access.host, info.blob) {}

  // Resolves when all copies exist.
  Task<void> Run() {
    while (true) {
      const SharedMap map = access_.map;
      auto places = BlobPlaces(*map, info_.blob);
      const size_t wanted = std::clamp<size_t>(places.size(), 1, info_.copies);
      const size_t have = std::erase_if(places, [&](auto* n) { return stored_.contains(n->boot); });
      if (have >= wanted || erased_) co_return;
      std::erase_if(places, [&](auto* node) { return full_.contains(node->boot); });
      const bool no_room = !full_.empty() && have + places.size() < wanted;
      std::erase_if(places, [&](auto* node) { return failed_.contains(node->boot); });
      if (no_room || (places.empty() && !patience_.Remains())) co_await Fail(Failure(have, wanted));
      access_.links.PreferAnswering(places);
      places.resize(std::min(places.size(), wanted - have));
      auto step = places.empty() ? Pause() : SendToAll(places, BlobLayoutOf(*map));
      co_await step;
    }
  }

  bool erased() const { return erased_; }  // Run() has ended early, because the blob is erased.

  // Erases the copies of an upload that has failed.
  Task<void> TakeBack() {
    const SharedMap map = access_.map;
    for (const Boot boot : stored_) {
      if (boot == access_.boot) {
        auto erasing = access_.store->Erase(info_.blob.id);
        co_await erasing;
      } else if (const NodeEntry* node = map->FindBoot(boot)) {
        auto erasing = access_.links.Ask(*node, {BlobRequest::Kind::kErase, info_});
        const auto ignored = co_await erasing;
      }
    }
  }

 private:
  kj::Exception Failure(size_t have, size_t wanted) const {
    return patience_.Error(absl::StrCat("a blob of ", info_.blob.size, " bytes got ", have, " of ",
                                        wanted, " copies"));
  }

  Task<void> Pause() {
    failed_.clear();
    return patience_.Pause();
  }

  Task<void> SendToAll(const std::vector<const NodeEntry*>& nodes, uint64_t layout) {
    std::vector<Task<BlobVerdict>> sending;
    for (const NodeEntry* node : nodes) sending.push_back(Send(*node, layout));
    for (size_t i = 0; i < nodes.size(); ++i) {
      const auto verdict = co_await sending[i];
      patience_.Note(*nodes[i], verdict);
      erased_ |= kind_ == BlobRequest::Kind::kRestore && verdict.answer == BlobAnswer::kErased;
      auto& set = verdict.answer == BlobAnswer::kYes       ? stored_
                  : verdict.answer == BlobAnswer::kRefused ? full_
                                                           : failed_;
      set.insert(nodes[i]->boot);
    }
  }

  Task<BlobVerdict> Send(const NodeEntry& node, uint64_t layout) {
    if (node.boot == access_.boot) return WriteHere(layout);
    return access_.links.Ask(node, [this, layout](BlobWire& wire) { return Talk(wire, layout); });
  }

  Task<BlobVerdict> WriteHere(uint64_t layout) {
    BlobWriter writer(*access_.store, info_);
    auto writing = writer.Append(all_, BlobCheck::kNo);
    auto verdict = co_await writing;
    if (verdict.answer == BlobAnswer::kYes) access_.on_put(info_, layout);
    co_return verdict;
  }

  Task<BlobVerdict> Talk(BlobWire& wire, uint64_t layout) {
    BlobRequest request{.kind = kind_, .info = info_, .layout = layout};
    BlobWire::Bytes unsent = BlobMessageBytes(request);
    const uint64_t size = info_.blob.size;
    if (size > kBlobPutPieceBytes) {
      auto asking = wire.Write(std::exchange(unsent, {}));
      co_await asking;
      auto reading = wire.ReadVerdict();
      if (auto room = co_await reading; room.answer != BlobAnswer::kYes) co_return room;
    }
    for (uint64_t at = 0; at < size; at += kBlobPutPieceBytes) {
      const auto bytes = all_.bytes.bytes().subspan(at, std::min(kBlobPutPieceBytes, size - at));
      const auto sums = std::span(all_.sums).subspan(BlobChunksIn(at), BlobChunksIn(bytes.size()));
      auto writing = wire.Write(std::exchange(unsent, {}), std::as_bytes(sums), bytes);
      co_await writing;
    }
    if (info_.durable) wire.Excuse(absl::Seconds(10 + size / kBlobSyncBytesPerSecond));
    auto reading = wire.ReadVerdict();
    auto verdict = co_await reading;
    wire.Excuse(absl::ZeroDuration());
    co_return verdict;
  }

  BlobAccess& access_;
  const BlobRequest::Kind kind_;  // kPut or kRestore.
  const BlobInfo info_;
  const BlobPiece all_;
  BlobPatience patience_;
  std::set<Boot> stored_;
  std::set<Boot> full_;
  std::set<Boot> failed_;  // Since the last pause.
  bool erased_ = false;
};

Task<Blob> BlobAccess::Put(SharedBytes bytes, PutOptions options) {
  BlobInfo info{.blob = {host.RandomId(), bytes.size()},
                .copies = static_cast<uint32_t>(options.copies),
                .durable = options.durable};
  info.blob.id.lo = (info.blob.id.lo & ~kDurableBlobBit) | (options.durable ? kDurableBlobBit : 0);
  const Boot home = boot != 0 ? boot : beside;
  const NodeEntry* here = options.here && home != 0 ? map->FindBoot(home) : nullptr;
  if (here != nullptr && CanStoreBlob(*here, info.blob)) info.blob.home = home;
  if (bytes.size() == 0) co_return info.blob;  // No node needs to store an empty blob.
  if (options.keep_unread != absl::InfiniteDuration()) {
    info.keep_unread_ms = std::max<int64_t>(1, absl::ToInt64Milliseconds(options.keep_unread));
  }
  auto summing = SumBlob(host, info.blob.id, bytes);
  auto sums = co_await summing;
  info.blob.checksum = BlobChecksumOf(info.blob.id, sums);
  BlobUpload upload(*this, BlobRequest::Kind::kPut, info, {0, std::move(bytes), std::move(sums)});
  auto running = upload.Run();
  auto outcome = co_await Settled(running);
  if (outcome.ok()) co_return info.blob;
  auto erasing = upload.TakeBack();
  co_await erasing;
  co_await Fail(kj::mv(outcome.exception()));
  co_return Blob();
}

// Takes no copies back after a failure, because the nodes would then refuse the next attempt.
Task<bool> BlobAccess::Restore(BlobInfo info, SharedBytes bytes) {
  KJ_REQUIRE(bytes.size() == info.blob.size);
  auto summing = SumBlob(host, info.blob.id, bytes);
  auto sums = co_await summing;
  BlobUpload upload(*this, BlobRequest::Kind::kRestore, info,
                    {0, std::move(bytes), std::move(sums)});
  auto running = upload.Run();
  co_await running;
  co_return !upload.erased();
}

}  // namespace troupe
