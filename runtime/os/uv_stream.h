// UvStream: a connected socket as a kj::AsyncIoStream on a UvEventPort.
//
// Reads go directly into the caller's buffer. Only one read and one write may be under way at a
// time. Dropping the promise of a read or write cancels it. Bytes that a cancelled read has already
// taken are lost, and a cancelled write may have sent a part of its bytes. When the connection
// fails, operations reject with DISCONNECTED.
//
// A stream that keeps the loop busy stops reading until the round has ended (uv_event_port.h).
#pragma once

#include <optional>

#include "kj/array.h"
#include "kj/async-io.h"
#include "kj/async.h"
#include "troupe/runtime/deferred.h"
#include "troupe/runtime/os/fd_watcher.h"
#include "troupe/runtime/os/posix.h"
#include "troupe/runtime/recycled_promise.h"

namespace troupe {

class UvStream final : public kj::AsyncIoStream, public FdWatcher::Observer {
 public:
  UvStream(UvEventPort& port, OwnFd fd);
  ~UvStream() noexcept(false);

  // Gives the descriptor to the caller. The stream must not be used afterwards.
  OwnFd Release();

  kj::Promise<size_t> tryRead(void* buffer, size_t min_bytes, size_t max_bytes) override;
  kj::Promise<void> write(const void* buffer, size_t size) override;
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) override;
  kj::Promise<void> whenWriteDisconnected() override;
  void shutdownWrite() override;
  void abortRead() override;
  void getsockopt(int level, int option, void* value, kj::uint* length) override;
  void setsockopt(int level, int option, const void* value, kj::uint length) override;
  void getsockname(sockaddr* address, kj::uint* length) override;
  void getpeername(sockaddr* address, kj::uint* length) override;
  kj::Maybe<int> getFd() const override { return fd_.get(); }

 private:
  enum class Progress { kDone, kBlocked, kFailed };  // With kFailed the reason is in errno.
  struct Reading {
    kj::byte* buffer;
    size_t have, min, max;
  };
  struct Writing {
    kj::ArrayPtr<const kj::byte> first;  // The rest of the piece that is being written.
    kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> rest;
  };

  bool HasHadItsShare();
  Progress ReadSome(Reading& reading);
  Progress WriteSome(Writing& writing);
  kj::Promise<void> StartWrite(Writing writing);
  void ContinueRead();
  void ContinueWrite();
  void CheckHangUp();
  void OnFdReady(unsigned events) override;

  OwnFd fd_;
  kj::Own<FdWatcher> watcher_;
  // The buffers of a read or write are valid only while its caller waits.
  Fulfiller<size_t> reader_;
  Reading reading_ = {};
  Fulfiller<void> writer_;
  Writing writing_;
  kj::Array<kj::ArrayPtr<const kj::byte>> pieces_;  // The caller may destroy its own list early.
  // True if the last read emptied the socket. Then the next read first waits until new data has
  // arrived.
  bool drained_ = false;
  // A round begins with a read, and ends when the loop has run out of events.
  size_t round_bytes_ = 0;
  std::optional<kj::TimePoint> share_bytes_used_;
  Deferred end_round_{[this] { round_bytes_ = 0; }};
  kj::Own<kj::PromiseFulfiller<void>> hang_up_;  // Set while a caller waits for the hang-up.
  kj::Maybe<kj::ForkedPromise<void>> hang_up_promise_;
};

}  // namespace troupe
