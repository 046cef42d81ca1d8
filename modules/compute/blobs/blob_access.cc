// BlobPatience and Erase(). Put() and Get() have files of their own.
#include "troupe/compute/blobs/blob_access.h"

#include <set>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "troupe/compute/blobs/blob_placement.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Far longer than the cluster needs to mark a dead node down.
constexpr absl::Duration kBlobPatience = absl::Seconds(15);
constexpr size_t kBlobReasonsShown = 5;

Task<BlobVerdict> EraseBlobAt(BlobAccess& access, const NodeEntry& node, Blob blob) {
  if (node.boot != access.boot) return access.links.Ask(node, {BlobRequest::Kind::kErase, {blob}});
  return access.store->Erase(blob.id).AsPromise().then([] { return BlobVerdict(); });
}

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

// The reader checks the sums after this many bytes at most, while they are in the processor's
// cache.
constexpr uint64_t kBlobReadStepBytes = 256 << 10;

}  // namespace

void BlobPatience::Note(const NodeEntry& node, const BlobVerdict& verdict) {
  if (verdict.answer == BlobAnswer::kForbidden) forbidden_ = verdict.text;
  if (verdict.text.empty()) {
    reasons_.erase(node.name);
  } else {
    // The text may contain the path of the blob's file, and so the whole blob id. Shorten the id,
    // because anybody who reads the whole id in an error could erase the blob.
    reasons_[node.name] =
        absl::StrReplaceAll(verdict.text, {{blob_.id.ToString(), ShownBlobId(blob_.id)}});
  }
}

std::string BlobPatience::Reasons() const {
  std::string text;
  for (size_t shown = 0; const auto& [node, reason] : reasons_) {
    if (shown++ == kBlobReasonsShown) return absl::StrCat(text, "; and more");
    absl::StrAppend(&text, "; node ", node, ": ", reason);
  }
  return text;
}

kj::Exception BlobPatience::Error(const std::string& failure) const {
  if (!forbidden_.empty()) return Failed(forbidden_);
  if (!reasons_.empty()) return Overloaded(failure + Reasons());
  return Overloaded(absl::StrCat(failure, ": no node that runs a troupe::Program ",
                                 IsDurableBlob(blob_) ? "and has a data directory " : "",
                                 "is up, or the cluster map is old"));
}

bool BlobPatience::Remains() {
  if (!forbidden_.empty()) return false;
  if (rounds_++ == 0) end_ = host_.clock().Now() + kBlobPatience;
  return rounds_ <= 2 || host_.clock().Now() < end_;
}

kj::Promise<void> BlobPatience::Pause() {
  return host_.timer().afterDelay(std::min(rounds_, 20) * 10 * kj::MILLISECONDS);
}

// Tells all nodes to erase the blob, because any node may have a replica or may be fetching one. If
// a node answers with a newer cluster map version, waits for that map and tells its new nodes too:
// they may have been offered the blob already.
Task<void> BlobAccess::Erase(Blob blob) {
  if (!blob || blob.size == 0) co_return;
  BlobPatience patience(host, blob);
  std::set<Boot> told;
  uint64_t newest_version = 0;
  while (true) {
    const SharedMap used = map;
    std::vector<std::pair<const NodeEntry*, Task<BlobVerdict>>> asked;
    for (const NodeEntry* node : BlobSources(*used, blob)) {
      if (!told.contains(node->boot)) asked.emplace_back(node, EraseBlobAt(*this, *node, blob));
    }
    if (asked.empty() && !told.empty() && used->version >= newest_version) co_return;
    bool failed = asked.empty();
    for (auto& [node, asking] : asked) {
      const auto verdict = co_await asking;
      patience.Note(*node, verdict);
      newest_version = std::max(newest_version, verdict.map_version);
      if (verdict.answer == BlobAnswer::kYes) told.insert(node->boot);
      failed |= verdict.answer != BlobAnswer::kYes;
    }
    if (!failed) continue;
    if (!patience.Remains()) {
      co_await Fail(patience.Error(
          absl::StrCat("blob ", ShownBlobId(blob.id), " is not erased on all nodes")));
    }
    auto pause = patience.Pause();
    co_await pause;
  }
}

// ---- BlobAccess::Put(): sends the bytes to all their nodes at once, and to others if some fail.

// Uploads one blob to as many nodes as it needs replicas.
class BlobUpload {
 public:
  BlobUpload(BlobAccess& access, BlobRequest::Kind kind, BlobInfo info, BlobPiece all)
      : access_(access),
        kind_(kind),
        info_(info),
        all_(std::move(all)),
        patience_(access.host, info.blob) {}

  // Resolves when all replicas exist.
  Task<void> Run() {
    while (true) {
      const SharedMap map = access_.map;
      auto places = BlobPlaces(*map, info_.blob);
      const size_t wanted = std::clamp<size_t>(places.size(), 1, info_.replicas);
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

  // Erases the replicas of an upload that has failed.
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
                                        wanted, " replicas"));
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
                .replicas = static_cast<uint32_t>(options.replicas),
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
  co_await Fail(kj::mv(outcome.error()));
  co_return Blob();
}

// Takes no replicas back after a failure, because the nodes would then refuse the next attempt.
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

// ---- BlobAccess::Get(): asks one node after the other. Each node sends the bytes from the offset
// at which the previous node stopped.

// Reads the chunks from `begin` to `end` of a blob.
class BlobDownload {
 public:
  BlobDownload(BlobAccess& access, Blob blob, uint64_t begin, uint64_t end, uint64_t hold)
      : access_(access),
        blob_(blob),
        begin_(begin),
        end_(end),
        hold_(hold),
        next_(begin),
        patience_(access.host, blob) {}

  Task<SharedBytes> Run() {
    if (access_.store != nullptr && access_.store->Find(blob_.id) != nullptr) {
      access_.store->Touch(blob_.id);
      auto reading = access_.store->Read(blob_, begin_, end_ - begin_, BlobCheck::kYes);
      auto local = co_await reading;
      if (local.verdict.answer == BlobAnswer::kYes) co_return std::move(local.piece.bytes);
    }
    // Each round asks all nodes. One round in which no node has the blob proves nothing: a repair
    // may have moved the blob to a node that was asked earlier. So the blob counts as lost only
    // after two such rounds with the same cluster map. `denied` is the map of the first one.
    for (SharedMap denied;;) {
      const SharedMap map = access_.map;
      const uint64_t before = next_;
      auto asking = AskAll(*map);
      const bool all_deny = co_await asking;
      if (next_ == end_) co_return SharedBytes({buffer_.get(), end_ - begin_}, buffer_);
      if (no_memory_) co_await Fail(NoMemory());
      if (next_ != before) {
        patience_.Renew();
        denied = nullptr;
      } else if (all_deny && std::exchange(denied, map) == map) {
        co_await Fail(Lost(*map));
      } else if (!all_deny) {
        if (!patience_.Remains()) co_await Fail(patience_.Error(Name() + " cannot be read now"));
        auto pause = patience_.Pause();
        co_await pause;
      }
    }
  }

 private:
  // Asks one node after the other for the missing bytes. Returns true if the blob seems lost: no
  // node has the next chunk, and no node knows a newer cluster map than `map`.
  Task<bool> AskAll(const ClusterState& map) {
    auto nodes = BlobSources(map, blob_);
    access_.links.PreferAnswering(nodes);
    bool all_deny = !nodes.empty();
    for (const NodeEntry* node : nodes) {
      auto asking = node->boot == access_.boot ? CopyFromStore() : Ask(*node);
      auto verdict = co_await asking;
      if (next_ == end_ || no_memory_) co_return false;
      if (verdict.answer == BlobAnswer::kDamaged && verdict.text.empty()) {
        verdict.text = "its replica is damaged";
      }
      patience_.Note(*node, verdict);
      all_deny &= verdict.answer != BlobAnswer::kLater &&
                  verdict.answer != BlobAnswer::kForbidden && verdict.map_version <= map.version;
    }
    co_return all_deny;
  }

  Task<BlobVerdict> Ask(const NodeEntry& node) {
    auto asking = access_.links.Ask(node, [this](BlobWire& wire) { return Talk(wire); });
    auto verdict = co_await asking;
    if (verdict.answer == BlobAnswer::kDamaged) {
      const uint64_t size = std::min(kBlobChunkBytes, end_ - next_);
      auto telling = access_.links.Ask(node, {BlobRequest::Kind::kCheck, {blob_}, next_, size});
      const auto ignored = co_await telling;
    }
    co_return verdict;
  }

  Task<BlobVerdict> Talk(BlobWire& wire) {
    BlobRequest request{BlobRequest::Kind::kGet, {blob_}, next_, end_ - next_, 0, hold_};
    auto asking = wire.Write(BlobMessageBytes(request));
    co_await asking;
    while (true) {
      auto reading = wire.ReadVerdict();
      auto verdict = co_await reading;
      if (verdict.answer != BlobAnswer::kYes) co_return verdict;
      auto receiving = ReceivePiece(wire, std::min(kBlobGetPieceBytes, end_ - next_));
      if (const bool intact = co_await receiving; !intact) {
        wire.Close();
        verdict.answer = no_memory_ ? BlobAnswer::kLater : BlobAnswer::kDamaged;
      }
      if (next_ == end_ || !wire.is_open()) co_return verdict;
    }
  }

  Task<bool> ReceivePiece(BlobWire& wire, uint64_t size) {
    if (!Allocate()) co_return false;
    std::vector<uint64_t> sums(BlobChunksIn(size));
    auto reading = wire.Read(std::as_writable_bytes(std::span(sums)));
    co_await reading;
    const uint64_t start = next_, stop = start + size;
    for (uint64_t arrived = start; arrived < stop;) {
      auto receiving = wire.ReadSome(Room(arrived, std::min(stop, arrived + kBlobReadStepBytes)));
      arrived += co_await receiving;
      const uint64_t whole = arrived == stop ? stop : arrived - arrived % kBlobChunkBytes;
      next_ += IntactBlobBytes(blob_.id, next_, Room(next_, whole),
                               std::span(sums).subspan(BlobChunksIn(next_ - start)));
      if (next_ < whole) co_return false;
    }
    co_return true;
  }

  // Reads the next bytes from this node's own replica of the blob. Needed if that replica is partly
  // damaged, or has arrived only after Run() began.
  Task<BlobVerdict> CopyFromStore() {
    while (true) {
      auto reading = access_.store->Read(blob_, next_, std::min(kBlobGetPieceBytes, end_ - next_),
                                         BlobCheck::kYes);
      auto local = co_await reading;
      const auto bytes = local.piece.bytes.bytes();
      if (bytes.empty() || !Allocate()) co_return local.verdict;
      std::ranges::copy(bytes, Room(next_, end_).begin());
      next_ += bytes.size();
      if (next_ == end_ || local.verdict.answer != BlobAnswer::kYes) co_return local.verdict;
    }
  }

  // Allocates the buffer. This is delayed until the first bytes arrive, because thousands of
  // downloads may be waiting at once.
  bool Allocate() {
    if (buffer_ == nullptr) buffer_ = NewByteBuffer(end_ - begin_);
    no_memory_ = buffer_ == nullptr;
    return !no_memory_;
  }
  std::span<std::byte> Room(uint64_t from, uint64_t to) {
    return {buffer_.get() + (from - begin_), to - from};
  }

  std::string Name() const { return absl::StrCat("blob ", ShownBlobId(blob_.id)); }
  kj::Exception NoMemory() const {
    return Failed(absl::StrCat("no memory for ", end_ - begin_, " bytes of ", Name(),
                               "; read the blob in smaller ranges"));
  }
  kj::Exception Lost(const ClusterState& map) const {
    const auto down = std::ranges::count(map.nodes, NodeState::kDown, &NodeEntry::state);
    return Failed(
        absl::StrCat(Name(), " is erased, or all its replicas are lost", patience_.Reasons(),
                     down == 0 ? "" : absl::StrCat("; nodes that are down: ", down)),
        kBlobLost);
  }

  BlobAccess& access_;
  const Blob blob_;
  const uint64_t begin_;
  const uint64_t end_;
  const uint64_t hold_;
  uint64_t next_;  // The buffer has the checked bytes before this offset.
  std::shared_ptr<std::byte> buffer_;
  bool no_memory_ = false;
  BlobPatience patience_;
};

Task<SharedBytes> BlobAccess::Get(Blob blob, uint64_t offset, uint64_t size, uint64_t hold) {
  if (size == 0) co_return SharedBytes();
  const uint64_t begin = offset - offset % kBlobChunkBytes;
  const uint64_t end = std::min(blob.size, BlobChunksIn(offset + size) * kBlobChunkBytes);
  BlobDownload download(*this, blob, begin, end, hold);
  auto running = download.Run();
  const SharedBytes chunks = co_await running;
  const SharedBytes wanted = chunks.Slice(offset - begin, size);
  if (size >= chunks.size() / 2) co_return wanted;
  // The caller wants less than half of what was read. Copy that part, so that the large buffer can
  // be freed.
  co_return SharedBytes(std::vector(wanted.bytes().begin(), wanted.bytes().end()));
}

}  // namespace troupe
