#include "troupe/rpc/frame_stream.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "troupe/rpc/small_message.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

constexpr size_t kChunkBytes = 64 << 10;
constexpr size_t kPrefixBytes = 16;
constexpr size_t kWord = sizeof(capnp::word);
// How many frames a stream handles in a row before the event loop handles other events.
constexpr int kFramesAtOnce = 16;
// A stream that has collected this many frames writes them at once. The peer can then work on them
// while this side makes the next frames. Otherwise the two would take turns, and one would be idle.
constexpr int kFramesPerWrite = 48;
// How fast two clocks may drift apart: 0.5 ms per second. Normal quartz clocks drift only a tenth
// as fast.
constexpr double kClockDrift = 500e-6;

struct Prefix {
  uint32_t header_words;
  uint32_t payload_words;
  uint16_t kind;
  uint16_t zero;
  uint32_t sent_ms;
};
static_assert(sizeof(Prefix) == kPrefixBytes);

}  // namespace

FrameStream::FrameStream(kj::Own<kj::AsyncIoStream> stream, Clock& clock, ReadWhen reads)
    : stream_(kj::mv(stream)),
      clock_(clock),
      reads_(reads),
      flushing_(kj::Promise<void>(kj::READY_NOW).fork()),
      chunk_(kj::atomicRefcounted<ReadChunk>(kChunkBytes / kWord)) {}

FrameStream::~FrameStream() noexcept(false) = default;

void FrameStream::AppendMessage(capnp::MessageBuilder& message) {
  WriteFramed(message, [this](const void* data, size_t bytes) { gathering_.Append(data, bytes); });
}

void FrameStream::BeginFrame(uint16_t kind, size_t header_words, size_t payload_words) {
  KJ_REQUIRE((header_words + payload_words) * kWord <= kFrameBytesMax,
             "the frame is larger than the size limit", kind, header_words, payload_words);
  Spend(clock_, Work::kMessage);
  const absl::Time now = clock_.Now();
  if (first_sent_ == absl::InfinitePast()) first_sent_ = now;
  const Prefix prefix{static_cast<uint32_t>(header_words), static_cast<uint32_t>(payload_words),
                      kind, 0, static_cast<uint32_t>(absl::ToInt64Milliseconds(now - first_sent_))};
  gathering_.Append(&prefix, sizeof prefix);
  if (kind >= kFirstNews && awaits_send_.get() != nullptr) {
    awaits_send_->fulfill();
    awaits_send_ = nullptr;
  }
}

void FrameStream::Send(uint16_t kind, capnp::MessageBuilder& header,
                       kj::ArrayPtr<const capnp::word> payload) {
  if (broken_) return;
  BeginFrame(kind, capnp::computeSerializedSizeInWords(header), payload.size());
  AppendMessage(header);
  gathering_.Append(payload.begin(), payload.size() * kWord);
  ScheduleFlush();
}

void FrameStream::Send(uint16_t kind, capnp::MessageBuilder& header,
                       capnp::MessageBuilder& payload) {
  if (broken_) return;
  BeginFrame(kind, capnp::computeSerializedSizeInWords(header),
             capnp::computeSerializedSizeInWords(payload));
  AppendMessage(header);
  AppendMessage(payload);
  ScheduleFlush();
}

void FrameStream::Send(uint16_t kind, capnp::MessageBuilder& header, const Payload& payload) {
  if (broken_) return;
  BeginFrame(kind, capnp::computeSerializedSizeInWords(header), payload.words().size());
  AppendMessage(header);
  gathering_.Append(payload);
  ScheduleFlush();
}

void FrameStream::SendPreamble(kj::ArrayPtr<const kj::byte> preamble) {
  gathering_.Append(preamble.begin(), preamble.size());
  ScheduleFlush();
}

void FrameStream::ScheduleFlush() {
  if (counted_) counted_->out.Hold(backlog());
  if (++gathered_frames_ >= kFramesPerWrite && writing_.size() == 0) {
    early_write_ = kj::evalNow([this] { return WriteGathered(); }).eagerlyEvaluate(nullptr);
  }
  if (flush_scheduled_) return;
  flush_scheduled_ = true;
  // Writes at the end of this turn of the event loop, so that one write sends all frames of the
  // turn.
  flushing_ = flushing_.addBranch()
                  .then([this] { return kj::evalLast([this] { return Flush(); }); })
                  .catch_([this](kj::Exception&&) {
                    broken_ = true;  // Run() reports the error.
                    gathering_.Clear();
                    writing_.Clear();
                  })
                  .fork();
  // Nobody has to wait for `flushing_`, because KJ runs a forked promise by itself. Replacing the
  // previous `flushing_` above does not cancel its flush, because the new promise waits for it.
}

kj::Promise<void> FrameStream::Flush() {
  KJ_IF_MAYBE (write, early_write_) {
    auto flushed = write->then([this] { return Flush(); });
    early_write_ = nullptr;
    return flushed;
  }
  flush_scheduled_ = false;
  if (broken_ || gathering_.size() == 0) return kj::READY_NOW;
  return WriteGathered();
}

kj::Promise<void> FrameStream::WriteGathered() {
  gathered_frames_ = 0;
  std::swap(writing_, gathering_);
  return writing_.WriteTo(*stream_).then([this] {
    if (!counted_) return writing_.Clear();
    writing_.Clear(PeerBuffers::kUncountedBytes);
    counted_->out.Hold(0);  // The peer reads, so the rest is a new transfer.
    counted_->out.Hold(backlog());
  });
}

kj::Promise<void> FrameStream::Flushed() { return flushing_.addBranch(); }

kj::Promise<void> FrameStream::NextSend() {
  auto paf = kj::newPromiseAndFulfiller<void>();
  awaits_send_ = kj::mv(paf.fulfiller);
  return kj::mv(paf.promise);
}

void FrameStream::EnsureRoom(size_t frame_words) {
  const size_t tail = filled_bytes_ - parsed_bytes_;
  const size_t wanted = std::max(frame_words * kWord, kPrefixBytes);
  const size_t capacity = chunk_->words().size() * kWord;
  // A large buffer is counted only until its frame is whole, so it must not stay.
  const bool oversized = counted_ && capacity > kChunkBytes && parsed_bytes_ > 0;
  if (!oversized && capacity - parsed_bytes_ >= wanted && capacity > filled_bytes_) return;
  // The next frame does not fit into the current read buffer, so moves the unparsed bytes to a new
  // buffer. Frames that were returned earlier keep the old buffer alive.
  auto fresh =
      kj::atomicRefcounted<ReadChunk>(std::max(kChunkBytes, wanted + kPrefixBytes) / kWord);
  std::memcpy(fresh->words().begin(),
              reinterpret_cast<const kj::byte*>(chunk_->words().begin()) + parsed_bytes_, tail);
  chunk_ = kj::mv(fresh);
  parsed_bytes_ = 0;
  filled_bytes_ = tail;
}

// Returns how much longer this frame was in transit than the fastest frame so far, whose lag is in
// least_lag_ms_. `sent_ms` is the send time by the sender's clock. It wraps around after 49 days,
// so differences are taken modulo 2^32. If the sender's clock runs slower than ours, frames seem to
// take longer and longer. To compensate, least_lag_ms_ rises steadily, at the rate kClockDrift.
absl::Duration FrameStream::TransitOf(uint32_t sent_ms) {
  const absl::Time now = clock_.Now();
  if (first_received_ == absl::InfinitePast()) {
    first_received_ = judged_ = now;
    least_lag_ms_ = 0 - sent_ms;
  }
  const auto received_ms = static_cast<uint32_t>(absl::ToInt64Milliseconds(now - first_received_));
  const auto drift_ms = absl::ToInt64Milliseconds((now - judged_) * kClockDrift);
  if (drift_ms > 0) {
    least_lag_ms_ += static_cast<uint32_t>(drift_ms);
    judged_ = now;
  }
  const uint32_t lag_ms = received_ms - sent_ms;
  const auto late_ms = static_cast<int32_t>(lag_ms - least_lag_ms_);
  if (late_ms >= 0) return absl::Milliseconds(late_ms);
  least_lag_ms_ = lag_ms;
  return absl::ZeroDuration();
}

kj::Own<Frame> FrameStream::NextFrame(size_t bytes_max) {
  const size_t available = filled_bytes_ - parsed_bytes_;
  if (available < kPrefixBytes) {
    EnsureRoom(0);
    return {};
  }
  auto* base = reinterpret_cast<const kj::byte*>(chunk_->words().begin()) + parsed_bytes_;
  Prefix prefix;
  std::memcpy(&prefix, base, sizeof prefix);
  const uint64_t words = uint64_t{prefix.header_words} + prefix.payload_words;
  KJ_REQUIRE(prefix.header_words > 0 && words * kWord <= bytes_max,
             "the peer sent something that is not a frame, or a frame over the size limit",
             prefix.header_words, prefix.payload_words, bytes_max);
  if (available < kPrefixBytes + words * kWord) {
    // An untrusted peer's buffer doubles with what has come. It could otherwise pin memory that is
    // not counted, by only announcing a large frame.
    const size_t earned = counted_ ? std::bit_ceil(std::max(available, kChunkBytes) + 1) : SIZE_MAX;
    EnsureRoom(std::min<uint64_t>(words + kPrefixBytes / kWord, earned / kWord));
    if (counted_) counted_->in.Hold(available);
    return {};
  }
  if (counted_) counted_->in.Hold(0);
  auto* body = reinterpret_cast<const capnp::word*>(base + kPrefixBytes);
  Spend(clock_, Work::kMessage);
  const absl::Duration transit = TransitOf(prefix.sent_ms);
  parsed_bytes_ += kPrefixBytes + words * kWord;
  return kj::heap<Frame>(prefix.kind, transit, kj::atomicAddRef(*chunk_),
                         kj::arrayPtr(body, prefix.header_words),
                         kj::arrayPtr(body + prefix.header_words, prefix.payload_words));
}

// At the end of the stream, resolves without raising bytes_read_.
kj::Promise<void> FrameStream::ReadMore() {
  if (parsed_bytes_ == filled_bytes_ && !chunk_->isShared()) {
    parsed_bytes_ = filled_bytes_ = 0;  // No frame uses the chunk any more, so read into it again.
  }
  EnsureRoom(0);
  auto* base = reinterpret_cast<kj::byte*>(chunk_->words().begin());
  const size_t room = chunk_->words().size() * kWord - filled_bytes_;
  return stream_->tryRead(base + filled_bytes_, 1, room).then([this](size_t bytes) {
    KJ_REQUIRE(bytes > 0 || filled_bytes_ == parsed_bytes_, "the stream ended within a frame");
    filled_bytes_ += bytes;
    bytes_read_ += bytes;
  });
}

kj::Promise<kj::Own<Frame>> FrameStream::ReadOne(size_t bytes_max) {
  auto frame = NextFrame(bytes_max);
  if (frame.get() != nullptr) return kj::mv(frame);
  return ReadMore().then([this, bytes_max, before = bytes_read_]() -> kj::Promise<kj::Own<Frame>> {
    if (bytes_read_ == before) return KJ_EXCEPTION(DISCONNECTED, "end of stream");
    return ReadOne(bytes_max);
  });
}

kj::Promise<void> FrameStream::ReadLoop(FrameSink& sink) {
  // Stops reading while the peer does not read our answers. Checks MayRead() after every frame,
  // because many small requests can have large answers.
  for (int taken = 0; taken < kFramesAtOnce && MayRead(); ++taken) {
    auto frame = NextFrame(kFrameBytesMax);
    if (frame.get() == nullptr) {
      return ReadMore().then([this, &sink, before = bytes_read_]() -> kj::Promise<void> {
        if (bytes_read_ == before) return kj::READY_NOW;
        return ReadLoop(sink);
      });
    }
    sink.OnFrame(kj::mv(frame));
    KJ_IF_MAYBE (pause, pause_) {
      auto resumed = pause->then([this, &sink] { return ReadLoop(sink); });
      pause_ = nullptr;
      return resumed;
    }
  }
  auto ready = MayRead() ? kj::evalLater([] {}) : Flushed();
  return ready.then([this, &sink] { return ReadLoop(sink); });
}

kj::Promise<void> FrameStream::Run(FrameSink& sink) {
  auto read = kj::evalNow([this, &sink] { return ReadLoop(sink); });
  if (counted_) {
    read = read.exclusiveJoin(counted_->ended.catch_(
        [](kj::Exception&& e) -> kj::Promise<void> { return Disconnected(Words(e)); }));
  }
  return read;
}

}  // namespace troupe
