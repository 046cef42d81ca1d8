// The messages on a bulk connection for blobs (bulk/bulk_connection.h).
//
// The dialer sends a BlobRequest, and sends the next one only when the node has answered. A piece
// is sent as the sums of its chunks, followed by its bytes (blob_sums.h). A node closes the
// connection if a request is wrong or of an unknown kind. If the permissions do not allow a
// request, the node answers kForbidden.
//
//   kPut    The dialer sends the blob in pieces of kBlobPutPieceBytes, and the node answers with a
//           BlobReply. If there are several pieces, the node first reserves their room, and sends a
//           BlobReply. The pieces follow only after kYes. A node never replaces an intact replica.
//   kGet    For each kBlobGetPieceBytes of the range, the node sends a BlobReply and a piece. Any
//           answer but kYes has no piece, and ends the request. The dialer checks the sums.
//   kErase  The node erases its replica, remembers that the blob is erased, and sends a BlobReply.
//   kCheck  The dialer got a chunk with a wrong sum. The node checks this chunk, and sends a
//           BlobReply. If the chunk is damaged, the node later replaces its replica.
//   kOffer  The dialer is a node, and sends `size` BlobOffers for replicas that it has. The node
//           sends a BlobReply, and a BlobAnswer for each offer. It fetches missing replicas later.
//
// The other requests serve backups (blob_backup.h), and only operators may send them.
//
//   kHold     The node begins the hold with the number `hold`, and sends a BlobReply. As long as a
//             hold lasts, the node keeps the bytes of the durable replicas that it drops. Only
//             kList, and a kGet with this `hold`, see them. Such a kGet does not count as a read.
//   kRenew    The hold lasts for kBlobHoldTime from now. The answer is kMissing if it has ended.
//   kRelease  The node ends the hold, and sends a BlobReply.
//   kList     The node sends a BlobReply, which is kMissing if the hold has ended. After kYes come
//   a
//             uint64_t and this many BlobInfos: the next durable blobs whose ids are greater than
//             that of `info.blob`, in the order of their ids. An empty page is the last.
//   kRestore  Like kPut.
#pragma once

#include <cstdint>
#include <span>

#include "absl/time/time.h"
#include "troupe/compute/blob.h"

namespace troupe {

inline constexpr uint64_t kBlobPutPieceBytes = 1 << 20;  // The node has two of them in memory.
inline constexpr uint64_t kBlobGetPieceBytes = 4 << 20;
inline constexpr uint64_t kBlobBytesMax = uint64_t{1} << 44;  // 16 TiB, the largest file of ext4.
inline constexpr uint32_t kBlobReplicasMax = 3;
inline constexpr uint64_t kBlobOffersMax = 1024;   // In one request.
inline constexpr uint64_t kBlobsListedMax = 1024;  // In one answer.
// A hold ends by itself after this time, because the program that makes the backup may have died.
inline constexpr absl::Duration kBlobHoldTime = absl::Minutes(2);
inline constexpr uint32_t kBlobReplyTextBytesMax = 1024;

// All that a node knows about a blob, except its bytes.
struct BlobInfo {
  Blob blob;
  uint64_t keep_unread_ms = 0;  // 0 means for ever.
  uint32_t replicas = 1;
  uint32_t durable = 0;

  bool IsValid() const {
    return blob && blob.size > 0 && blob.size <= kBlobBytesMax && replicas >= 1 &&
           replicas <= kBlobReplicasMax;
  }
  friend bool operator==(const BlobInfo&, const BlobInfo&) = default;
  absl::Duration keep_unread() const {
    return keep_unread_ms == 0 ? absl::InfiniteDuration()
                               : absl::Milliseconds(1) * static_cast<double>(keep_unread_ms);
  }
};

struct BlobRequest {
  enum class Kind : uint64_t {
    kPut = 1,
    kGet,
    kErase,
    kCheck,
    kOffer,
    kHold,
    kRenew,
    kRelease,
    kList,
    kRestore
  };
  Kind kind = Kind::kGet;
  BlobInfo info = {};   // Only kPut needs more than `info.blob`.
  uint64_t offset = 0;  // For kGet: a range of whole chunks. For kCheck: one chunk.
  uint64_t size = 0;
  uint64_t layout = 0;  // For kPut: BlobLayoutOf() the dialer's map.
  uint64_t hold = 0;    // A random number that a backup has chosen, or 0.
};

enum class BlobAnswer : uint8_t {
  kYes,        // Done. For an offer: the node has an intact replica.
  kMissing,    // The node has no replica.
  kDamaged,    // The node cannot read its replica.
  kRefused,    // The node has no room, has another blob with this id, or (for an offer) drains.
  kLater,      // Ask again. For an offer: the node fetches the replica, or is busy with others.
  kErased,     // The blob was erased.
  kForbidden,  // The permissions do not allow the dialer this request.
};

struct BlobReply {
  uint64_t map_version = 0;  // Of the node's map.
  uint32_t text_bytes = 0;   // The size of an explanation, which follows.
  BlobAnswer answer = BlobAnswer::kYes;
  uint8_t unused[3] = {};
};

struct BlobOffer {
  BlobInfo info;
  uint64_t unread_ms = 0;  // The time since the dialer's replica was last read.
  // If not 0, this is no real offer, because the receiver is not meant to store the blob. The
  // sender only asks whether the receiver knows that the blob was erased.
  uint64_t only_asks = 0;
};

static_assert(sizeof(BlobInfo) == 56 && sizeof(BlobRequest) == 96 && sizeof(BlobReply) == 16 &&
              sizeof(BlobOffer) == 72);

// The bytes of one of these structs.
template <typename Message>
std::span<std::byte> BlobMessageBytes(Message& message) {
  return std::as_writable_bytes(std::span(&message, 1));
}

}  // namespace troupe
