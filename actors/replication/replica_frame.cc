#include "troupe/actors/replication/replica_frame.h"

#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// A frame is larger than this only if it has a single message or batch.
constexpr size_t kReplicaFrameBytes = 4 << 20;
// A buffer that has grown beyond this is freed after its frame.
constexpr size_t kKeptBytesMax = 64 << 10;

void Empty(std::string& buffer) {
  buffer.clear();
  if (buffer.capacity() > kKeptBytesMax) buffer.shrink_to_fit();
}

// The head of another version may be shorter or longer. `head` is then made to look like our own.
bool TakeFrameHead(std::string_view& in, FrameHead& head) {
  uint16_t size = 0;
  if (std::string_view first = in; !TakeFlat(first, size)) return false;
  if (size == sizeof head) [[likely]]
    return TakeFlat(in, head);
  std::string_view other;
  if (size < offsetof(FrameHead, memory_limit_bytes) || !TakeBytes(in, size, other)) return false;
  other.copy(reinterpret_cast<char*>(&head), sizeof head);
  head.head_bytes = sizeof head;
  return true;
}

}  // namespace

ReplicaFrame::ReplicaFrame(std::string_view bytes) {
  const bool well_formed = TakeFrameHead(bytes, head_) &&
                           TakeBytes(bytes, head_.message_bytes, messages_) &&
                           TakeBytes(bytes, head_.batch_bytes, batches_) &&
                           TakeBytes(bytes, head_.exceptions * sizeof(uint32_t), exceptions_);
  if (!well_formed) Refuse();
}

std::string ReplicaFrame::Join(const FrameHead& head, std::string_view body) {
  std::string bytes;
  bytes.reserve(sizeof head + body.size());
  AppendFlat(head, bytes);
  bytes += body;
  return bytes;
}

void ReplicaFrame::Refuse() { Throw(Failed("a frame between replicas is malformed")); }

void FrameWriter::Add(const ReplicaMessage& message) {
  const size_t before = messages_.size();
  message.AppendTo(messages_);
  if (bytes() <= kReplicaFrameBytes || before + batches_.size() == 0) return;
  std::string last = messages_.substr(before);
  messages_.resize(before);
  Flush();
  messages_ = std::move(last);
}

void FrameWriter::Add(BatchHead head, std::string_view updates) {
  const size_t more = sizeof head + updates.size();
  if (bytes() + more > kReplicaFrameBytes && bytes() > 0) Flush();
  head.bytes = static_cast<uint32_t>(updates.size());
  AppendFlat(head, batches_);
  batches_ += updates;
}

void FrameWriter::Flush(FrameHead head, std::span<const uint32_t> exceptions) {
  head.message_bytes = static_cast<uint32_t>(messages_.size());
  head.batch_bytes = static_cast<uint32_t>(batches_.size());
  head.exceptions = static_cast<uint32_t>(exceptions.size());
  for (const uint32_t index : exceptions) AppendFlat(index, batches_);
  send_(head, messages_.empty() ? batches_ : messages_ += batches_);
  Clear();
}

void FrameWriter::Clear() {
  Empty(messages_);
  Empty(batches_);
}

}  // namespace troupe
