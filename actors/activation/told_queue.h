// ToldQueue: the unanswered Tell() calls of one actor to one receiver. Decides which call is sent
// next (docs/protocol.md P6.25).
//
// Does no I/O and reads no clock. Not thread-safe. Several calls can be under way at the same time.
// Each of them names the call before it, and the receiver refuses the call if that one has not run.
// If the receiver refuses a call, the queue waits until no call is under way, and then begins again
// with its oldest call. Source: the go-back-N protocol, with the slow start of TCP (RFC 5681).
#pragma once

#include <cstddef>
#include <cstdint>
#include <deque>
#include <optional>

#include "absl/time/time.h"
#include "troupe/actors/state/outbox.h"

namespace troupe {

// How many Tell() calls of an actor may be under way to one other actor, and to one observer.
inline constexpr size_t kToldWindowMax = 256;
inline constexpr size_t kToldToObserverMax = 16;

class ToldQueue {
 public:
  enum class Receiver : uint8_t {
    kLocalActor,  // An actor in the shard of the caller.
    kActor,       // An actor in another shard.
    kPool,        // A pool keeps no call records, so it gets only one call at a time.
    kObserver,    // Calls to an observer are never repeated, so they stay in order (P6.14).
  };
  explicit ToldQueue(Receiver receiver);

  void Add(SharedTold told) { entries_.push_back({std::move(told)}); }
  bool empty() const { return entries_.empty() && !paused_; }
  size_t under_way() const { return under_way_; }
  // Returns true if the Tell() call stays within the shard and need not wait for replication
  // (P6.24).
  bool IsLocal(const Told& told) const;

  struct Next {
    SharedTold told;
    bool local = false;
    SharedTold predecessor = nullptr;  // The call that must run before this one, or null.
  };
  // Returns the next call that may be sent now, if any, and counts it as in flight. The caller's
  // outbox is replicated up to the call number `safe`. Later calls must wait, unless IsLocal() is
  // true for them.
  std::optional<Next> TakeNext(ToldNumber safe);

  // Called when a call that was under way has got its final answer.
  void OnAnswer(ToldNumber number);
  // Called when a call that was under way has to be sent again. If the result is kAfterPause, the
  // queue sends nothing until EndPause() is called.
  enum class Retry : uint8_t { kAtOnce, kAfterPause };
  Retry OnRefusal(ToldNumber number);
  void EndPause() { paused_ = false; }
  // The length of the last pause. Each answer sets it to zero.
  absl::Duration pause = absl::ZeroDuration();

 private:
  struct Entry {
    SharedTold told;
    bool follows = false;  // When last sent, the call named an earlier call that must run first.
    bool answered = false;
  };
  Entry& Find(ToldNumber number);
  void OnEnd();

  const Receiver receiver_;
  std::deque<Entry> entries_;  // Sorted by number. The first entry is not answered.
  size_t next_ = 0;            // The index of the entry that is sent next.
  size_t under_way_ = 0;
  size_t window_;         // How many calls may be under way.
  bool refused_ = false;  // A call was refused, and other calls are still under way.
  bool paused_ = false;
};

}  // namespace troupe
