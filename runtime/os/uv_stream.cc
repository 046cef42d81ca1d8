#include <netinet/in.h>
#include <netinet/tcp.h>
#include <poll.h>
#include <sys/socket.h>
#include <sys/uio.h>

#include <algorithm>
#include <utility>

#include "kj/debug.h"
#include "kj/vector.h"
#include "troupe/runtime/os/uv_stream.h"
#include "troupe/runtime/task.h"

namespace troupe {

namespace {
constexpr size_t kPiecesPerCall = 64;  // Writes with more pieces take several system calls.
// In each round of the loop, a stream may read this many bytes, and then go on reading for this
// time. So a stream with little traffic never has to wait for the next round.
constexpr size_t kShareBytes = 16 << 10;
constexpr kj::Duration kShareTime = 2 * kj::MILLISECONDS;
// If a round takes longer than this, the stream reads again although it has had its share.
constexpr kj::Duration kRoundTimeMax = 5 * kj::SECONDS;
}  // namespace

UvStream::UvStream(UvEventPort& port, OwnFd fd)
    : fd_(kj::mv(fd)), watcher_(kj::heap<FdWatcher>(port, fd_.get(), *this)) {
  const int on = 1;
  // The call fails on Unix sockets, which does no harm.
  ::setsockopt(fd_.get(), IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
}

UvStream::~UvStream() noexcept(false) {
  watcher_ = nullptr;
  if (reader_.waiting()) reader_.Reject(Disconnected("stream dropped while reading", ECANCELED));
  if (writer_.waiting()) writer_.Reject(Disconnected("stream dropped while writing", ECANCELED));
}

OwnFd UvStream::Release() {
  KJ_REQUIRE(!reader_.waiting() && !writer_.waiting(),
             "the stream cannot be released during a read or a write");
  watcher_ = nullptr;
  return kj::mv(fd_);
}

kj::Promise<size_t> UvStream::tryRead(void* buffer, size_t min_bytes, size_t max_bytes) {
  KJ_REQUIRE(!reader_.waiting(), "a read was started before the previous read had ended");
  if (max_bytes == 0) return size_t{0};
  Reading reading{static_cast<kj::byte*>(buffer), 0, std::max<size_t>(min_bytes, 1), max_bytes};
  switch (drained_ ? Progress::kBlocked : ReadSome(reading)) {
    case Progress::kDone:
      return reading.have;
    case Progress::kFailed:
      return Disconnected("read", errno);
    case Progress::kBlocked:
      break;
  }
  watcher_->Watch(watcher_->watched() | FdWatcher::kReadable);
  reading_ = reading;
  return reader_.MakePromise();
}

bool UvStream::HasHadItsShare() {
  if (round_bytes_ < kShareBytes) return false;
  const kj::TimePoint now = kj::systemPreciseMonotonicClock().now();
  if (!share_bytes_used_) share_bytes_used_ = now;
  const kj::Duration age = now - *share_bytes_used_;
  return age > kShareTime && age < kRoundTimeMax;
}

UvStream::Progress UvStream::ReadSome(Reading& reading) {
  if (HasHadItsShare()) return Progress::kBlocked;
  while (true) {
    const size_t room = reading.max - reading.have;
    ssize_t n = Retrying([&] { return ::recv(fd_.get(), reading.buffer + reading.have, room, 0); });
    if (n < 0) {
      if (errno != EAGAIN && errno != EWOULDBLOCK) return Progress::kFailed;
      drained_ = true;
      return Progress::kBlocked;
    }
    drained_ = n != 0 && static_cast<size_t>(n) < room;
    reading.have += static_cast<size_t>(n);
    if (std::exchange(round_bytes_, round_bytes_ + static_cast<size_t>(n)) == 0) {
      share_bytes_used_.reset();
      end_round_.RequestLast();
    }
    if (n == 0 || reading.have >= reading.min) return Progress::kDone;
    if (drained_) return Progress::kBlocked;
  }
}

kj::Promise<void> UvStream::write(const void* buffer, size_t size) {
  return StartWrite({kj::arrayPtr(static_cast<const kj::byte*>(buffer), size), nullptr});
}

kj::Promise<void> UvStream::write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) {
  return StartWrite({nullptr, pieces});
}

kj::Promise<void> UvStream::StartWrite(Writing writing) {
  KJ_REQUIRE(!writer_.waiting(), "a write was started before the previous write had ended");
  switch (WriteSome(writing)) {
    case Progress::kDone:
      return ReadyNow();
    case Progress::kFailed:
      return Disconnected("write", errno);
    case Progress::kBlocked:
      break;
  }
  watcher_->Watch(watcher_->watched() | FdWatcher::kWritable);
  pieces_ = kj::heapArray<kj::ArrayPtr<const kj::byte>>(writing.rest);
  writing_ = {writing.first, pieces_};
  return writer_.MakePromise();
}

UvStream::Progress UvStream::WriteSome(Writing& writing) {
  while (true) {
    iovec parts[kPiecesPerCall];
    size_t count = 0, taken = 0, total = 0;
    auto add = [&](kj::ArrayPtr<const kj::byte> piece) {
      if (piece.size() == 0) return;
      parts[count++] = {const_cast<kj::byte*>(piece.begin()), piece.size()};
      total += piece.size();
    };
    add(writing.first);
    while (taken < writing.rest.size() && count < kPiecesPerCall) add(writing.rest[taken++]);
    if (count == 0) return Progress::kDone;

    msghdr message = {};
    message.msg_iov = parts;
    message.msg_iovlen = count;
    ssize_t n = Retrying([&] { return ::sendmsg(fd_.get(), &message, MSG_NOSIGNAL); });
    if (n < 0) {
      return errno == EAGAIN || errno == EWOULDBLOCK ? Progress::kBlocked : Progress::kFailed;
    }
    size_t sent = static_cast<size_t>(n);
    if (sent == total) {
      writing = {nullptr, writing.rest.slice(taken, writing.rest.size())};
      continue;
    }
    // Not everything was sent: the socket is full. Find where the rest begins.
    while (sent >= writing.first.size()) {
      sent -= writing.first.size();
      writing.first = writing.rest[0];
      writing.rest = writing.rest.slice(1, writing.rest.size());
    }
    writing.first = writing.first.slice(sent, writing.first.size());
    return Progress::kBlocked;
  }
}

void UvStream::OnFdReady(unsigned events) {
  unsigned unwanted = FdWatcher::kNone;
  if (events & FdWatcher::kReadable) {
    drained_ = false;
    if (reader_.waiting()) {
      ContinueRead();  // Keeps watching, because most callers read again at once.
    } else {
      unwanted |= FdWatcher::kReadable;
    }
  }
  if (events & FdWatcher::kWritable) {
    if (writer_.waiting()) ContinueWrite();
    if (!writer_.waiting()) unwanted |= FdWatcher::kWritable;
  }
  if (hang_up_.get() != nullptr) CheckHangUp();
  if (hang_up_.get() == nullptr) unwanted |= FdWatcher::kHangUp;

  // An error may have ended the watch, so start it again for reads and writes that still wait.
  unsigned wanted = watcher_->watched() & ~unwanted;
  if (reader_.waiting()) wanted |= FdWatcher::kReadable;
  if (writer_.waiting()) wanted |= FdWatcher::kWritable;
  if (hang_up_.get() != nullptr) wanted |= FdWatcher::kHangUp;
  watcher_->Watch(wanted);
}

void UvStream::ContinueRead() {
  const Progress progress = ReadSome(reading_);
  if (progress == Progress::kDone) reader_.Fulfill(kj::cp(reading_.have));
  if (progress == Progress::kFailed) reader_.Reject(Disconnected("read", errno));
}

void UvStream::ContinueWrite() {
  const Progress progress = WriteSome(writing_);
  if (progress == Progress::kDone) writer_.Fulfill();
  if (progress == Progress::kFailed) writer_.Reject(Disconnected("write", errno));
  if (progress != Progress::kBlocked) pieces_ = nullptr;
}

void UvStream::CheckHangUp() {
  pollfd state{fd_.get(), 0, 0};
  if (::poll(&state, 1, 0) <= 0 || (state.revents & (POLLHUP | POLLERR)) == 0) return;
  hang_up_->fulfill();
  hang_up_ = nullptr;
}

kj::Promise<void> UvStream::whenWriteDisconnected() {
  if (hang_up_promise_ == nullptr) {
    auto paf = kj::newPromiseAndFulfiller<void>();
    hang_up_ = kj::mv(paf.fulfiller);
    hang_up_promise_ = paf.promise.fork();
    watcher_->Watch(watcher_->watched() | FdWatcher::kHangUp);
  }
  return KJ_ASSERT_NONNULL(hang_up_promise_).addBranch();
}

void UvStream::shutdownWrite() { ::shutdown(fd_.get(), SHUT_WR); }

void UvStream::abortRead() { ::shutdown(fd_.get(), SHUT_RD); }

void UvStream::getsockopt(int level, int option, void* value, kj::uint* length) {
  socklen_t size = *length;
  KJ_SYSCALL(::getsockopt(fd_.get(), level, option, value, &size));
  *length = size;
}

void UvStream::setsockopt(int level, int option, const void* value, kj::uint length) {
  KJ_SYSCALL(::setsockopt(fd_.get(), level, option, value, length));
}

void UvStream::getsockname(sockaddr* address, kj::uint* length) {
  socklen_t size = *length;
  KJ_SYSCALL(::getsockname(fd_.get(), address, &size));
  *length = size;
}

void UvStream::getpeername(sockaddr* address, kj::uint* length) {
  socklen_t size = *length;
  KJ_SYSCALL(::getpeername(fd_.get(), address, &size));
  *length = size;
}

}  // namespace troupe
