// FrameStream: sends and receives frames (wire.capnp) over any kj::AsyncIoStream.
//
// Use a FrameStream only on one event loop. Sends never block: frames are collected in a buffer,
// which is written just before the loop sleeps, or earlier if it has many frames. While a write is
// under way, new frames are collected in a second buffer. A received frame is not copied, but
// points into the buffer that it was read into.
#pragma once

#include <cstddef>
#include <cstdint>
#include <cstring>
#include <memory>
#include <optional>
#include <string_view>
#include <vector>

#include "absl/time/time.h"
#include "capnp/any.h"
#include "capnp/message.h"
#include "capnp/serialize.h"
#include "kj/async-io.h"
#include "kj/async.h"
#include "troupe/rpc/limits.h"
#include "troupe/rpc/payload.h"
#include "troupe/rpc/peer_buffers.h"
#include "troupe/rpc/send_buffer.h"
#include "troupe/runtime/clock.h"
#include "troupe/runtime/deferred.h"
#include "troupe/runtime/recycled.h"
#include "troupe/runtime/task.h"

namespace troupe {

// If more bytes than this wait to be sent to a peer, the stream stops reading from that peer (see
// ReadWhen).
inline constexpr size_t kBacklogPause = 8 << 20;
// Each frame has a number that says its kind. Kinds below kFirstNews, such as the hello, are
// handled by class Link itself. Link passes frames of all other kinds to its receiver.
inline constexpr uint16_t kFirstNews = 16;

// One received frame, as a view of its stream's read buffer. It is valid only while its receiver
// runs, which can use Keep() or SharePayload() to have the bytes for longer.
class Frame {
 public:
  // Cap'n Proto's traversal limit for a frame's header, as a multiple of the header's size. It
  // protects against a short header that claims to contain very long lists.
  static constexpr size_t kReadingsMax = 8;

  struct Timing {
    absl::Duration transit;
    absl::Time sent;
  };

  // `buffer` owns the header and the payload, and must outlive this object.
  Frame(uint16_t kind, const Timing& timing, const std::shared_ptr<const void>& buffer,
        kj::ArrayPtr<const capnp::word> header, kj::ArrayPtr<const capnp::word> payload)
      : kind_(kind), timing_(timing), buffer_(buffer), header_(header), payload_(payload) {}
  KJ_DISALLOW_COPY(Frame);

  uint16_t kind() const { return kind_; }

  // How much longer this frame was on its way than the fastest frame before it, for example because
  // it waited in buffers.
  absl::Duration transit() const { return timing_.transit; }
  // When the frame was sent, by this process's clock, if the fastest frame has taken no time. A
  // time limit in the frame counts from then.
  absl::Time sent() const { return timing_.sent; }

  // Returns the root of the header. Throws kj::Exception if the bytes are not a message with such a
  // root. If the receiver of the frame does not catch this exception, the link ends.
  template <typename T>
  typename T::Reader header() {
    Message& message = HeaderMessage();
    if constexpr (std::is_same_v<T, capnp::AnyPointer>) {
      return message.reader.getRoot<T>();
    } else {
      if (!message.root) message.root = message.reader.getRoot<capnp::AnyStruct>();
      return message.root->as<T>();
    }
  }
  // The header of a kind that has a format of its own, with its padding.
  std::string_view flat_header() const {
    return {header_.asChars().begin(), header_.asChars().size()};
  }

  // The payload, for most kinds a message in standard framing; empty if there is none.
  kj::ArrayPtr<const capnp::word> payload() const { return payload_; }

  // These two do not copy the bytes. So their results keep the whole read buffer in memory, which
  // may be much larger than the frame. The results may outlive the stream.
  Payload SharePayload() const { return {buffer_, payload_}; }
  kj::Own<Frame> Keep() const;

 private:
  struct Message : Recycled {
    explicit Message(kj::ArrayPtr<const capnp::word> words);
    capnp::FlatArrayMessageReader reader;
    std::optional<capnp::AnyStruct::Reader> root;
  };
  Message& HeaderMessage();

  const uint16_t kind_;
  const Timing timing_;
  const std::shared_ptr<const void>& buffer_;
  const kj::ArrayPtr<const capnp::word> header_, payload_;
  kj::Own<Message> message_;  // Null until header() is called.
};

// Receives the frames that arrive on a stream. An exception thrown by OnFrame ends the stream.
class FrameSink {
 public:
  virtual void OnFrame(Frame& frame) = 0;

 protected:
  ~FrameSink() = default;
};

// Says when a stream reads from its peer. With kPeerReads, the stream stops reading while too many
// bytes wait to be sent to the peer (backpressure). If both sides did that, they could deadlock. So
// the side that dialed uses kAlways.
enum class ReadWhen : uint8_t { kAlways, kPeerReads };

class FrameStream {
 public:
  FrameStream(kj::Own<kj::AsyncIoStream> stream, Clock& clock, ReadWhen reads);
  ~FrameStream() noexcept(false);
  KJ_DISALLOW_COPY(FrameStream);

  // Copies the frame into the send buffer. `payload` is what the `kind` needs, and may be
  // empty. After the stream has broken, frames are dropped; Run() reports the error.
  void Send(uint16_t kind, capnp::MessageBuilder& header,
            kj::ArrayPtr<const capnp::word> payload = nullptr);
  void Send(uint16_t kind, capnp::MessageBuilder& header, capnp::MessageBuilder& payload);
  // Does not copy a large payload, but keeps it until it is written.
  void Send(uint16_t kind, capnp::MessageBuilder& header, const Payload& payload);
  // Sends a frame whose header has a format of its own. `write(char* to)` must write exactly
  // `header_bytes`, which is not 0, and they are padded with zeros to a whole word.
  template <typename Write>
  void SendFlat(uint16_t kind, size_t header_bytes, const Payload& payload, Write write) {
    if (broken_) return;
    const size_t words = (header_bytes + sizeof(capnp::word) - 1) / sizeof(capnp::word);
    BeginFrame(kind, words, payload.words().size());
    char* const header = gathering_.Extend(words * sizeof(capnp::word));
    std::memset(header + (words - 1) * sizeof(capnp::word), 0, sizeof(capnp::word));
    write(header);
    gathering_.Append(payload);
    ScheduleFlush();
  }
  void SendPreamble(kj::ArrayPtr<const kj::byte> preamble);

  size_t backlog() const { return gathering_.size() + writing_.size(); }  // Bytes not yet written.

  // Limits the memory that an untrusted peer can make this node hold. Counts the peer's unfinished
  // frame, and the bytes that it has not read yet, in `buffers`. If `buffers` ends one of the two,
  // Run() rejects with DISCONNECTED. Call it before Run(). `buffers` must outlive the stream.
  void CountIn(PeerBuffers& buffers) { counted_ = std::make_unique<Counted>(buffers); }

  // Reads until the stream ends: resolves at a clean EOF, rejects with DISCONNECTED when the
  // connection breaks and with FAILED when something arrives that is not a frame. Only one call at
  // a time; `sink` must outlive the call.
  kj::Promise<void> Run(FrameSink& sink);
  // For the sink, within OnFrame(): delays the next frame, and the end of the stream, until `taken`
  // resolves. If it rejects, so does Run().
  void PauseUntil(kj::Promise<void> taken) { pause_ = kj::mv(taken); }
  // Reads a single frame of at most `bytes_max` bytes; used for the first frame, the hello.
  kj::Promise<kj::Own<Frame>> ReadOne(size_t bytes_max);

  // Resolves when everything sent so far has been handed to the operating system.
  kj::Promise<void> Flushed();
  // Resolves the next time that a frame is sent. Link's internal frames, such as keep-alives, do
  // not count (see kFirstNews). Only one caller may wait at a time.
  kj::Promise<void> NextSend();

  uint64_t bytes_read() const { return bytes_read_; }
  kj::AsyncIoStream& raw() { return *stream_; }

 private:
  void BeginFrame(uint16_t kind, size_t header_words, size_t payload_words);
  void AppendMessage(capnp::MessageBuilder& message);
  void ScheduleFlush();
  void WriteGathered();
  void OnWritten();
  kj::Promise<size_t> ReadMore();
  bool OnRead(size_t bytes);
  void BeginTaking();
  bool TakeFrame(size_t bytes_max, FrameSink& sink);  // False when more bytes are needed.
  void AwaitRest(size_t frame_words);
  Frame::Timing TimingOf(uint32_t sent_ms);
  bool IsChunkShared() const;
  void EnsureRoom(size_t frame_words);
  Task<void> ReadLoop(FrameSink& sink);
  bool TakeFrames(FrameSink& sink);
  bool MayRead() const { return reads_ == ReadWhen::kAlways || backlog() <= kBacklogPause; }

  kj::Own<kj::AsyncIoStream> stream_;
  Clock& clock_;
  const ReadWhen reads_;
  struct Counted {
    explicit Counted(PeerBuffers& buffers) : in(buffers), out(buffers) {}
    PeerBuffers::Transfer in, out;
    kj::Promise<void> ended = in.Ended().exclusiveJoin(out.Ended());
  };
  std::unique_ptr<Counted> counted_;  // Null unless CountIn() was called.

  // New frames go into `gathering_`, while the socket takes the bytes of `writing_`.
  SendBuffer gathering_;
  SendBuffer writing_;
  int gathered_frames_ = 0;
  // The callers of Flushed() that wait for each of the two buffers.
  std::vector<kj::Own<kj::PromiseFulfiller<void>>> await_gathering_, await_writing_;
  kj::Promise<void> write_ = nullptr;
  Deferred flush_{[this] { WriteGathered(); }};
  bool broken_ = false;
  absl::Time first_sent_ = absl::InfinitePast();
  absl::Time last_sent_ = absl::InfinitePast();
  uint32_t last_sent_ms_ = 0;  // `last_sent_`, in milliseconds since `first_sent_`.
  kj::Own<kj::PromiseFulfiller<void>> awaits_send_;

  std::optional<Task<void>> pause_;
  // The read buffer. Kept frames and shared payloads own it, too, even on other threads.
  std::shared_ptr<const void> chunk_;
  kj::ArrayPtr<kj::byte> chunk_bytes_;
  size_t filled_bytes_ = 0;  // Bytes received into chunk_.
  size_t parsed_bytes_ = 0;
  uint64_t bytes_read_ = 0;  // Bytes read since the stream began.

  // The frames that are taken in a row share one reading of the clock. Those that were sent in the
  // same millisecond also share their Timing.
  absl::Time taken_at_;
  std::optional<uint32_t> timed_ms_;
  Frame::Timing timing_;
  absl::Time first_received_ = absl::InfinitePast();
  // The smallest difference so far between a frame's receive time and its send time. Both times are
  // in milliseconds since the first frame.
  uint32_t least_lag_ms_ = 0;
  int64_t judged_ms_ = 0;
};

}  // namespace troupe
