// How a Messenger reads messages, and matches them with the rank's receives.
#include <algorithm>
#include <cstring>

#include "absl/strings/str_cat.h"
#include "troupe/compute/teams/messenger.h"

namespace troupe {
namespace {

// A message up to this size is buffered at once if the rank has not asked for it yet, so that its
// sender need not wait.
constexpr size_t kSmallMessageBytes = 64 << 10;
// A rank buffers at most this many bytes of messages that it has not asked for yet. Beyond that,
// senders wait.
constexpr size_t kEarlyBytesMax = 256 << 20;

}  // namespace

// Reads the messages of one connection.
class Messenger::Reader {
 public:
  static Task<void> Run(Messenger& messenger, int from, kj::AsyncIoStream& stream) {
    Reader reader(messenger, from, stream);
    while (true) {
      if (reader.buffered() < sizeof(MessageHeader)) {
        auto reading = reader.FillBuffer();
        const size_t count = co_await reading;
        reader.end_ += count;
        if (reader.buffered() < sizeof(MessageHeader)) co_await Fail("it was closed");
      }
      MessageHeader header;
      reader.Take(reinterpret_cast<std::byte*>(&header), sizeof header);
      if (header.kind == MessageHeader::Kind::kFinished) {
        messenger.PeerAt(from).finished = true;
      } else if (header.kind == MessageHeader::Kind::kData) {
        if (reader.ReceiveFromBuffer(header)) continue;
        auto receiving = reader.Receive(header);
        co_await receiving;
      } else if (header.kind != MessageHeader::Kind::kPing) {
        co_await Fail("the peer has sent an unknown kind of message");
      }
    }
  }

 private:
  // One read of this size gets a header together with a small message, or with many of them.
  static constexpr size_t kBufferBytes = 8 << 10;

  Reader(Messenger& messenger, int from, kj::AsyncIoStream& stream)
      : messenger_(messenger), from_(from), stream_(stream) {}

  size_t buffered() const { return end_ - begin_; }
  kj::Promise<size_t> FillBuffer() {
    std::memmove(buffer_, buffer_ + begin_, buffered());
    end_ -= std::exchange(begin_, 0);
    return stream_.tryRead(buffer_ + end_, sizeof(MessageHeader) - end_, kBufferBytes - end_);
  }
  size_t Take(std::byte* to, size_t most) {
    const size_t count = std::min(most, buffered());
    std::copy_n(buffer_ + begin_, count, to);
    begin_ += count;
    return count;
  }
  kj::Promise<void> Read(std::byte* to, size_t size) {
    const size_t taken = Take(to, size);
    if (taken == size) return kj::READY_NOW;
    return stream_.read(to + taken, size - taken);
  }

  // The fast path for a message that is completely in the buffer, and whose receive waits already.
  bool ReceiveFromBuffer(const MessageHeader& header) {
    Transfer* receive = header.size <= buffered() ? messenger_.TakeReceive(from_, header) : nullptr;
    if (receive == nullptr) return false;
    Take(receive->data, header.size);
    messenger_.Complete(*receive);
    return true;
  }

  Task<void> Receive(MessageHeader header) {
    Peer& peer = messenger_.PeerAt(from_);
    const uint64_t since = messenger_.ticks_;
    Transfer* receive;
    while (!(receive = messenger_.TakeReceive(from_, header)) &&
           !messenger_.MayStore(from_, header, since)) {
      auto again = kj::newPromiseAndFulfiller<void>();
      peer.look_again = kj::mv(again.fulfiller);
      peer.held = header;
      messenger_.holding_.insert(from_);
      if (messenger_.awaited_) messenger_.thread_.Unpark();  // For Probe().
      co_await again.promise;
      peer.held.reset();
      messenger_.holding_.erase(from_);
    }
    if (receive != nullptr) {
      auto reading = Read(receive->data, header.size);
      co_await reading;
      messenger_.Complete(*receive);
    } else {
      messenger_.early_bytes_ += header.size + kEarlyOverheadBytes;
      Early early{header, std::make_unique_for_overwrite<std::byte[]>(header.size)};
      auto reading = Read(early.bytes.get(), header.size);
      co_await reading;
      messenger_.Deliver(from_, std::move(early));
    }
  }

  Messenger& messenger_;
  const int from_;
  kj::AsyncIoStream& stream_;
  size_t begin_ = 0, end_ = 0;
  std::byte buffer_[kBufferBytes];
};

Task<void> Messenger::ReadMessages(int from, kj::AsyncIoStream& stream) {
  return Reader::Run(*this, from, stream);
}

Transfer* Messenger::TakeReceive(int from, const MessageHeader& header) {
  auto& receives = PeerAt(from).receives;
  const auto oldest = receives.lower_bound(QueueOf(header.tag));
  if (oldest == receives.end() || oldest->first != QueueOf(header.tag)) return nullptr;
  if (!Fits(from, *oldest->second, header)) return nullptr;
  return receives.extract(oldest).mapped();
}

bool Messenger::Fits(int from, const Transfer& receive, const MessageHeader& header) {
  const MessageHeader& wanted = receive.header;
  if (wanted.tag != header.tag) {
    SetError(absl::StrCat(
        "all ranks must call the same collectives in the same order, but it has "
        "called ",
        DescribeTag(wanted.tag), ", and ", NameOf(from), " has called ", DescribeTag(header.tag)));
  } else if (wanted.size != header.size) {
    SetError(absl::StrCat("it expects ", wanted.size, " bytes for ", DescribeTag(header.tag),
                          ", but ", NameOf(from), " has sent ", header.size));
  }
  return error_.empty();
}

bool Messenger::MayStore(int from, const MessageHeader& header, uint64_t held_since_tick) {
  if (header.size > kEarlyBytesMax || early_bytes_ + header.size > kEarlyBytesMax) return false;
  if (header.size <= kSmallMessageBytes) return true;
  // Buffer the message if this rank waits for a later one from the same sender, which is stuck
  // behind it in the socket.
  if (!PeerAt(from).receives.empty()) return true;
  if (awaited_ && awaited_->peer == from && !awaited_->sends) return awaited_->tag != header.tag;
  // Also buffer the message if this rank is blocked in a send, or if the message has waited long.
  // Otherwise ranks that all send before they receive would deadlock.
  return (awaited_ && awaited_->sends && awaited_->tag >= 0) || ticks_ > held_since_tick + 1;
}

// Copies a buffered message into the pending receive that matches it. If there is none yet, keeps
// the message for a later receive.
void Messenger::Deliver(int from, Early message) {
  if (Transfer* receive = TakeReceive(from, message.header)) {
    std::copy_n(message.bytes.get(), message.header.size, receive->data);
    const bool was_full = early_bytes_ + kSmallMessageBytes > kEarlyBytesMax;
    early_bytes_ -= message.header.size + kEarlyOverheadBytes;
    if (was_full) LookAgainAtAll();
    return Complete(*receive);
  }
  PeerAt(from).early.emplace(QueueOf(message.header.tag), std::move(message));
  if (awaited_ && awaited_->peer == from) thread_.Unpark();  // For Probe().
}

void Messenger::LookAgain(Peer& peer) {
  if (peer.held) peer.look_again->fulfill();
}

void Messenger::LookAgainAtAll() {
  for (int rank : holding_) LookAgain(*peers_[rank]);
}

}  // namespace troupe
