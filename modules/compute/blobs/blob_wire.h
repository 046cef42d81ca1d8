// BlobWire: one end of a connection for blobs (blob_protocol.h). Notices if nothing moves on it.
//
// For one event loop. The data of a read or write must live until its promise is done.
#pragma once

#include <span>
#include <string>

#include "troupe/compute/blobs/blob_protocol.h"
#include "troupe/compute/bulk/bulk_connection.h"

namespace troupe {

// A BlobReply with its text.
struct BlobVerdict {
  BlobAnswer answer = BlobAnswer::kYes;
  std::string text = "";
  uint64_t map_version = 0;
};

class BlobWire {
 public:
  using Bytes = std::span<const std::byte>;

  explicit BlobWire(Host& host) : host_(host) {}
  ~BlobWire() noexcept {}

  void Open(BulkConnection connection) { connection_ = kj::mv(connection); }
  bool is_open() const { return connection_.socket != nullptr; }
  bool peer_may_be_node() const { return connection_.peer_may_be_node; }
  const std::string& certificate() const { return connection_.certificate; }
  uint64_t read_bytes() const { return read_bytes_; }
  // Closes the connection. For a dialer that does not want the rest of an answer.
  void Close() { connection_ = {}; }

  // Both reject with DISCONNECTED if the connection ends. ReadSome() reads at least one byte.
  Task<void> Read(std::span<std::byte> into);
  Task<size_t> ReadSome(std::span<std::byte> into);
  kj::Promise<void> Write(Bytes first, Bytes second = {}, Bytes third = {});
  Task<BlobVerdict> ReadVerdict();
  Task<void> WriteVerdict(BlobVerdict verdict, Bytes first = {}, Bytes second = {});

  // Call this once per `period`. Returns for how long the connection has been silent, that is, has
  // transferred fewer than `bytes_min` bytes. It adds up the periods instead of reading a clock, so
  // a pause of this process does not count as silence.
  absl::Duration Silence(absl::Duration period, uint64_t bytes_min = 1);
  void EndSilence() { silence_ = absl::ZeroDuration(); }
  // Makes Silence() subtract this much time, to allow for a slow disk.
  void Excuse(absl::Duration time) { excused_ = time; }
  bool IsStalled() { return is_open() && troupe::IsStalled(host_, *connection_.socket); }
  // Returns true if TCP has had to retransmit bytes. That happens only after 0.2 s or more.
  bool Repeats() { return host_.network().DeliveryOf(*connection_.socket).retransmits > 0; }

 private:
  Host& host_;
  BulkConnection connection_;
  uint64_t read_bytes_ = 0;
  uint64_t cost_since_yield_ = 0;
  uint64_t moved_bytes_ = 0;  // Read or acknowledged, when the silence began.
  absl::Duration silence_;
  absl::Duration excused_;
};

}  // namespace troupe
