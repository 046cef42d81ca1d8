// BatchingStream: stands between KJ's TLS and a socket, and saves system calls and packets.
//
// KJ's TLS reads and writes at most 8 KiB at a time. This stream joins such pieces into batches. It
// has a buffer only while bytes are in it, so an idle connection costs no memory. Until its owner
// calls ReadAhead() or Expect(), it passes everything through. It sees only encrypted bytes.
#pragma once

#include "kj/async-io.h"
#include "kj/vector.h"

namespace troupe {

class BatchingStream final : public kj::AsyncIoStream {
 public:
  explicit BatchingStream(kj::Own<kj::AsyncIoStream> socket) : socket_(kj::mv(socket)) {}

  // Allows the stream to read more bytes than its caller asks for.
  void ReadAhead();
  // Announces that at least `bytes` will be written, so the stream may hold back all writes but the
  // last. Resolves when the socket has taken them. Dropping the promise ends the holding back.
  kj::Promise<void> Expect(size_t bytes);

  kj::Promise<size_t> tryRead(void* buffer, size_t min_bytes, size_t max_bytes) override;
  kj::Promise<void> write(const void* buffer, size_t size) override;
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) override;
  kj::Promise<void> whenWriteDisconnected() override { return socket_->whenWriteDisconnected(); }
  void shutdownWrite() override { socket_->shutdownWrite(); }
  void abortRead() override { socket_->abortRead(); }
  kj::Maybe<int> getFd() const override { return socket_->getFd(); }

 private:
  size_t WaitingBytes() const;
  size_t TakeUnread(void* buffer, size_t max_bytes);
  kj::Promise<void> SendHeld();
  bool expecting() { return expected_bytes_ > 0 && sent_->isWaiting(); }

  kj::Own<kj::AsyncIoStream> socket_;
  int ahead_fd_ = -1;     // The socket's descriptor, once ReadAhead() was called.
  bool flowing_ = false;  // The last read of the socket suggests that more bytes wait.
  kj::Array<kj::byte> ahead_;
  kj::ArrayPtr<kj::byte> unread_;  // A part of `ahead_`.
  kj::Vector<kj::byte> held_;
  size_t expected_bytes_ = 0;
  kj::Own<kj::PromiseFulfiller<void>> sent_;  // Of the last Expect().
};

}  // namespace troupe
