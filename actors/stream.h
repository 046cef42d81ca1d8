// Stream: sends calls of `-> stream` methods to one actor, in order, without waiting for each
// answer. A window limits how many calls are unanswered at a time.
//
//   Upload::Writer out(file);                                    // Generated; derives from Stream.
//   for (const auto& chunk : chunks) co_await out.Write(chunk);  // Waits while the window is full.
//   co_await out.Done();                                         // Waits until all are answered.
//
// Each Write() makes one ordinary call. The deadline of the call counts from when it is sent. The
// actor runs the calls in the order of the Write()s. Each answer makes room in the window for the
// next call, so the stream is as fast as the actor or observer that runs the calls.
//
// After the first error, the stream sends no more calls. The Write() that waits, all later ones,
// and Done() throw this error, once all calls are answered. But calls that were sent right after
// the failed call may still have run. If that must not happen, number the calls, and let the actor
// refuse a call whose number does not follow the last one.
//
// For one event loop only. Await each Write() and Done() before you call the next one. If a Write()
// is dropped while it waits, its call is not sent. If the Stream is dropped, calls that were sent
// may still run, but nobody gets their answers. An actor can use a Stream only in the turn in which
// the Stream was made.
#pragma once

#include <cstddef>
#include <cstdint>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/any_ref.h"
#include "troupe/runtime/task.h"

namespace troupe {

class OutCall;

// The largest value of StreamOptions::calls. An actor gets at most 256 calls of one caller at a
// time, in streams or not.
inline constexpr size_t kStreamCallsMax = 256;
// The largest value of StreamOptions::bytes: a quarter of the limit for the parameters of all open
// calls on an event loop. So one stream always leaves room for other calls.
inline constexpr size_t kStreamBytesMax = 64 << 20;

// The size of the window: limits for the calls that are sent but not answered yet. Write() waits
// when one of the limits is reached. A call that is larger than `bytes` is sent alone.
struct StreamOptions {
  // Limit for the parameters of all unanswered calls together. The default is enough for 250 MB/s
  // if a round trip takes 1 ms.
  size_t bytes = 256 << 10;
  // Limit for the number of unanswered calls. The default leaves room for other calls to the same
  // actor. With a larger limit, more calls wait at the actor at a time, so each waits longer and
  // may miss its deadline.
  size_t calls = 64;
};

class Stream {
 public:
  // Waits until all calls that were sent are answered. Then rejects with the first error, if there
  // was one. If there was none, resolves, and the stream can be used again.
  Task<void> Done();

  // Return the number and the size of the calls that were sent but are not answered yet.
  size_t open_calls() const { return calls_; }
  size_t open_bytes() const { return bytes_; }

 protected:
  // Throws FAILED if `options` are out of bounds.
  Stream(const AnyRef& to, StreamOptions options);
  ~Stream() noexcept;
  KJ_DISALLOW_COPY(Stream);

  // NewStreamCall() prepares a call, with the same arguments as the constructor of OutCall. Write
  // the parameters into this call, and then send it with SendStreamCall().
  kj::Own<OutCall> NewStreamCall(uint64_t interface_id, uint16_t method_id,
                                 absl::Duration deadline = absl::ZeroDuration());
  Task<void> SendStreamCall(kj::Own<OutCall> call);

 private:
  struct Errors final : kj::TaskSet::ErrorHandler {
    void taskFailed(kj::Exception&&) override {}  // Launch() handles all errors.
  };

  bool HasRoom(size_t bytes) const;
  void Launch(kj::Own<OutCall> call);
  void Ended(size_t bytes, kj::Maybe<kj::Exception> failure);
  void Proceed();
  bool waiting() { return waiter_.get() != nullptr && waiter_->isWaiting(); }
  kj::Exception Misused() const;

  const AnyRef to_;
  const StreamOptions options_;
  size_t calls_ = 0;
  size_t bytes_ = 0;
  kj::Maybe<kj::Exception> error_;
  // `waiter_` resolves the waiting Write() or Done(), if any. `next_` is the call of a waiting
  // Write().
  kj::Own<kj::PromiseFulfiller<void>> waiter_;
  kj::Own<OutCall> next_;
  // The code that has made `next_`. The call gets the journal, deadline and credentials of that
  // code.
  UserCode writer_;
  Errors errors_;
  kj::TaskSet tasks_;
};

}  // namespace troupe
