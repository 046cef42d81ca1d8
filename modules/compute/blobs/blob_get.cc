// BlobAccess::Get(): asks one node after the other. Each node sends the bytes from the offset at
// which the previous node stopped.
#include "absl/strings/str_cat.h"
#include "troupe/compute/blobs/blob_access.h"
#include "troupe/compute/blobs/blob_placement.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// The reader checks the sums after this many bytes at most, while they are in the processor's
// cache.
constexpr uint64_t kBlobReadStepBytes = 256 << 10;

}  // namespace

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
        verdict.text = "its copy is damaged";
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

  // Reads the next bytes from this node's own copy of the blob. Needed if that copy is partly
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
    const auto excluded = std::ranges::count(map.nodes, NodeState::kExcluded, &NodeEntry::state);
    return Failed(
        absl::StrCat(Name(), " is erased, or all its copies are lost", patience_.Reasons(),
                     excluded == 0 ? "" : absl::StrCat("; nodes that are excluded: ", excluded)),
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
