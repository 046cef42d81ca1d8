#include "troupe/rpc/frame_stream.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <utility>

#include "troupe/rpc/segments.h"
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
// How fast two clocks may drift apart: by one part in so many. Normal quartz clocks drift only a
// tenth as fast.
constexpr int64_t kClockDrift = 2000;

struct Prefix {
  uint32_t header_words;
  uint32_t payload_words;
  uint16_t kind;
  uint16_t zero;
  uint32_t sent_ms;
};
static_assert(sizeof(Prefix) == kPrefixBytes);

}  // namespace

Frame::Message::Message(kj::ArrayPtr<const capnp::word> words)
    : reader(FewSegments(words), {.traversalLimitInWords = kReadingsMax * words.size() + 1024}) {}

Frame::Message& Frame::HeaderMessage() {
  if (message_.get() == nullptr) message_ = kj::heap<Message>(header_);
  return *message_;
}

kj::Own<Frame> Frame::Keep() const {
  struct Kept : Recycled {
    explicit Kept(const Frame& from)
        : buffer(from.buffer_),
          frame(from.kind_, from.timing_, buffer, from.header_, from.payload_) {}
    const std::shared_ptr<const void> buffer;
    Frame frame;
  };
  auto kept = kj::heap<Kept>(*this);
  Frame& frame = kept->frame;
  return kj::attachRef(frame, kj::mv(kept));
}

FrameStream::FrameStream(kj::Own<kj::AsyncIoStream> stream, Clock& clock, ReadWhen reads)
    : stream_(kj::mv(stream)), clock_(clock), reads_(reads) {}

FrameStream::~FrameStream() noexcept(false) = default;

void FrameStream::AppendMessage(capnp::MessageBuilder& message) {
  WriteFramed(message, [this](const void* data, size_t bytes) { gathering_.Append(data, bytes); });
}

void FrameStream::BeginFrame(uint16_t kind, size_t header_words, size_t payload_words) {
  KJ_REQUIRE((header_words + payload_words) * kWord <= kFrameBytesMax,
             "the frame is larger than the size limit", kind, header_words, payload_words);
  Spend(clock_, Work::kMessage);
  if (const absl::Time now = clock_.Recent(); now != last_sent_) {
    if (first_sent_ == absl::InfinitePast()) first_sent_ = now;
    last_sent_ = now;
    last_sent_ms_ = static_cast<uint32_t>(absl::ToInt64Milliseconds(now - first_sent_));
  }
  const Prefix prefix{static_cast<uint32_t>(header_words), static_cast<uint32_t>(payload_words),
                      kind, 0, last_sent_ms_};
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
  ++gathered_frames_ >= kFramesPerWrite ? WriteGathered() : flush_.RequestLast();
}

void FrameStream::WriteGathered() {
  if (writing_.size() > 0 || gathering_.size() == 0) return;
  gathered_frames_ = 0;
  std::swap(writing_, gathering_);
  std::swap(await_writing_, await_gathering_);
  if (broken_) return OnWritten();
  auto written = kj::evalNow([this] { return writing_.WriteTo(*stream_); });
  if (IsReadyNow(written)) return OnWritten();
  write_ = written.then([this] { OnWritten(); }).eagerlyEvaluate([this](kj::Exception&&) {
    broken_ = true;  // Run() reports the error.
    OnWritten();
  });
}

void FrameStream::OnWritten() {
  for (auto& waiter : std::exchange(await_writing_, {})) waiter->fulfill();
  if (gathering_.size() > 0) flush_.RequestLast();
  if (!counted_) return writing_.Clear();
  writing_.Clear(PeerBuffers::kUncountedBytes);
  counted_->out.Hold(0);  // The peer reads, so the rest is a new transfer.
  counted_->out.Hold(backlog());
}

kj::Promise<void> FrameStream::Flushed() {
  if (backlog() == 0) return kj::READY_NOW;
  auto written = kj::newPromiseAndFulfiller<void>();
  (gathering_.size() > 0 ? await_gathering_ : await_writing_).push_back(kj::mv(written.fulfiller));
  return kj::mv(written.promise);
}

kj::Promise<void> FrameStream::NextSend() {
  auto paf = kj::newPromiseAndFulfiller<void>();
  awaits_send_ = kj::mv(paf.fulfiller);
  return kj::mv(paf.promise);
}

void FrameStream::EnsureRoom(size_t frame_words) {
  const size_t tail = filled_bytes_ - parsed_bytes_;
  const size_t wanted = std::max(frame_words * kWord, kPrefixBytes);
  const size_t capacity = chunk_bytes_.size();
  // The memory of an untrusted peer is counted only until its frame is complete. So a large buffer
  // must be replaced after that frame.
  const bool oversized = counted_ && capacity > kChunkBytes && parsed_bytes_ > 0;
  if (!oversized && capacity - parsed_bytes_ >= wanted && capacity > filled_bytes_) return;
  // The next frame does not fit into the current read buffer, so moves the unparsed bytes to a new
  // buffer. Kept frames and shared payloads keep the old buffer alive.
  const size_t words = std::max(kChunkBytes, wanted + kPrefixBytes) / kWord;
  std::shared_ptr<void> fresh = SharedWords(words);
  if (tail > 0) std::memcpy(fresh.get(), chunk_bytes_.begin() + parsed_bytes_, tail);
  chunk_bytes_ = {static_cast<kj::byte*>(fresh.get()), words * kWord};
  chunk_ = std::move(fresh);
  parsed_bytes_ = 0;
  filled_bytes_ = tail;
}

// Finds out how much longer this frame was in transit than the fastest frame so far, whose lag is
// in least_lag_ms_. `sent_ms` is the send time by the sender's clock. It wraps around after 49
// days, so differences are taken modulo 2^32. If the sender's clock runs slower than ours, frames
// seem to take longer and longer. To compensate, least_lag_ms_ rises steadily, at the rate
// kClockDrift.
Frame::Timing FrameStream::TimingOf(uint32_t sent_ms) {
  if (first_received_ == absl::InfinitePast()) {
    first_received_ = taken_at_ = clock_.Now();
    least_lag_ms_ = 0 - sent_ms;
  }
  const auto ms_at = [this](absl::Time now) {
    return absl::ToInt64Milliseconds(now - first_received_);
  };
  const int64_t received_ms = ms_at(taken_at_);
  if (const int64_t drift_ms = (received_ms - judged_ms_) / kClockDrift; drift_ms > 0) {
    least_lag_ms_ += static_cast<uint32_t>(drift_ms);
    judged_ms_ = received_ms;
  }
  const uint32_t lag_ms = static_cast<uint32_t>(received_ms) - sent_ms;
  const auto late_ms = static_cast<int32_t>(lag_ms - least_lag_ms_);
  if (late_ms >= 0) return {absl::Milliseconds(late_ms), taken_at_ - absl::Milliseconds(late_ms)};
  // This frame is the fastest so far. Reads the exact time for it, because Recent() may be from
  // before the frame arrived, and all later frames would then seem late.
  taken_at_ = clock_.Now();
  least_lag_ms_ +=
      static_cast<uint32_t>(std::min<int64_t>(late_ms + ms_at(taken_at_) - received_ms, 0));
  return {absl::ZeroDuration(), taken_at_};
}

void FrameStream::BeginTaking() {
  taken_at_ = clock_.Recent();
  timed_ms_.reset();
}

bool FrameStream::TakeFrame(size_t bytes_max, FrameSink& sink) {
  const size_t available = filled_bytes_ - parsed_bytes_;
  if (available < kPrefixBytes) return false;
  const kj::byte* const base = chunk_bytes_.begin() + parsed_bytes_;
  Prefix prefix;
  std::memcpy(&prefix, base, sizeof prefix);
  const uint64_t words = uint64_t{prefix.header_words} + prefix.payload_words;
  KJ_REQUIRE(prefix.header_words > 0 && words * kWord <= bytes_max,
             "the peer sent something that is not a frame, or a frame over the size limit",
             prefix.header_words, prefix.payload_words, bytes_max);
  if (available < kPrefixBytes + words * kWord) {
    AwaitRest(words + kPrefixBytes / kWord);
    return false;
  }
  if (counted_) counted_->in.Hold(0);
  Spend(clock_, Work::kMessage);
  if (std::exchange(timed_ms_, prefix.sent_ms) != prefix.sent_ms)
    timing_ = TimingOf(prefix.sent_ms);
  parsed_bytes_ += kPrefixBytes + words * kWord;
  const auto* body = reinterpret_cast<const capnp::word*>(base + kPrefixBytes);
  Frame frame(prefix.kind, timing_, chunk_, {body, prefix.header_words},
              {body + prefix.header_words, prefix.payload_words});
  sink.OnFrame(frame);
  return true;
}

// Makes room for more of a frame of which only a part has arrived.
void FrameStream::AwaitRest(size_t frame_words) {
  const size_t available = filled_bytes_ - parsed_bytes_;
  // An untrusted peer's buffer only doubles as its bytes arrive. It could otherwise pin memory
  // that is not counted, by only announcing a large frame.
  const size_t earned = counted_ ? std::bit_ceil(std::max(available, kChunkBytes) + 1) : SIZE_MAX;
  EnsureRoom(std::min(frame_words, earned / kWord));
  if (counted_) counted_->in.Hold(available);
}

bool FrameStream::IsChunkShared() const {
  if (chunk_.use_count() > 1) return true;
  // use_count() does not wait for the reads of another thread that has just dropped its share.
  // Dropping a share here does.
  std::shared_ptr(chunk_).reset();
  return false;
}

kj::Promise<size_t> FrameStream::ReadMore() {
  EnsureRoom(0);
  if (parsed_bytes_ == filled_bytes_ && !IsChunkShared()) {
    parsed_bytes_ = filled_bytes_ = 0;  // Nobody uses the chunk any more, so read into it again.
  }
  return stream_->tryRead(chunk_bytes_.begin() + filled_bytes_, 1,
                          chunk_bytes_.size() - filled_bytes_);
}

// Returns false at the end of the stream.
bool FrameStream::OnRead(size_t bytes) {
  if (bytes == 0 && filled_bytes_ != parsed_bytes_)
    Throw(Failed("the stream ended within a frame"));
  filled_bytes_ += bytes;
  bytes_read_ += bytes;
  return bytes > 0;
}

kj::Promise<kj::Own<Frame>> FrameStream::ReadOne(size_t bytes_max) {
  struct Keeper final : FrameSink {
    void OnFrame(Frame& frame) override { kept = frame.Keep(); }
    kj::Own<Frame> kept;
  } keeper;
  BeginTaking();
  if (TakeFrame(bytes_max, keeper)) return kj::mv(keeper.kept);
  return ReadMore().then([this, bytes_max](size_t bytes) -> kj::Promise<kj::Own<Frame>> {
    if (!OnRead(bytes)) return KJ_EXCEPTION(DISCONNECTED, "end of stream");
    return ReadOne(bytes_max);
  });
}

Task<void> FrameStream::ReadLoop(FrameSink& sink) {
  for (;;) {
    if (!TakeFrames(sink)) {
      auto read = Settled(ReadMore());
      auto bytes = co_await read;
      if (!bytes.ok()) co_await Fail(kj::mv(bytes.error()));
      if (!OnRead(bytes.value())) co_return;
    } else {
      Task<void> pause = *std::exchange(pause_, std::nullopt);
      co_await pause;
    }
  }
}

// Passes the received frames to `sink`. Returns false if more bytes are needed. Otherwise sets
// `pause_` to what the next frame must wait for.
bool FrameStream::TakeFrames(FrameSink& sink) {
  BeginTaking();
  // Stops reading while the peer does not read our answers. Checks MayRead() after every frame,
  // because many small requests can have large answers.
  for (int taken = 0; taken < kFramesAtOnce && MayRead(); ++taken) {
    if (!TakeFrame(kFrameBytesMax, sink)) return false;
    if (pause_) return true;
  }
  pause_ = MayRead() ? ReadyNow() : Flushed();
  return true;
}

kj::Promise<void> FrameStream::Run(FrameSink& sink) {
  kj::Promise<void> read = ReadLoop(sink);
  if (counted_) {
    read = read.exclusiveJoin(counted_->ended.catch_(
        [](kj::Exception&& e) -> kj::Promise<void> { return Disconnected(Words(e)); }));
  }
  return read;
}

}  // namespace troupe
