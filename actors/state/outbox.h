// Outbox: the calls that an actor has made by Tell(), without waiting for their answers, and that
// are not answered yet.
//
// Does no I/O and reads no clock. Not thread-safe. Part of the actor's replicated state. A call
// made by Tell() is replicated in the same batch as the other changes of the turn. The call stays
// in the outbox until it is answered (docs/protocol.md P6.6).
#pragma once

#include <compare>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <utility>
#include <vector>

#include "absl/container/btree_map.h"
#include "absl/status/status.h"
#include "troupe/actors/call_metadata.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/rpc/payload.h"
#include "troupe/runtime/ids.h"

namespace troupe {

// How many unanswered Tell() calls an actor can have. kOutboxBytesMax limits their total size.
inline constexpr size_t kOutboxMax = 4096;

// Number of a call in the outbox. It consists of the number of the turn (run of a method) that made
// the call, and the place of the call among the Tell() calls of that turn. Later calls of the same
// actor have higher numbers.
struct ToldNumber {
  uint64_t turn = 0;
  uint32_t index = 0;
  friend auto operator<=>(const ToldNumber&, const ToldNumber&) = default;
};

// Room in the outbox that is kept free for calls of the framework itself. For example, an actor
// must always be able to tell its watchers that it has ended (P6.16).
struct OutboxReserve {
  size_t entries = 0;
  size_t bytes = 0;
};

struct Told {
  ToldNumber number;
  ActorId target;
  uint64_t interface_id = 0;
  uint16_t method_id = 0;
  Id128 id;  // Id of the call. It is the same on every node.
  Payload params;
  CallMetadata metadata = {};

  size_t bytes() const {
    return 96 + target.key.size() + params.size_bytes() + metadata.bytes() +
           48 * metadata.entries().size();
  }
  friend bool operator==(const Told& a, const Told& b);
};
using SharedTold = std::shared_ptr<const Told>;

// The calls in an outbox, sorted by number. Copies of a list share its pages, so that a copy with a
// few changes costs little, even if the list is long.
class OutboxList {
 public:
  size_t size() const { return size_; }
  size_t bytes() const { return bytes_; }  // The size of all entries.
  // Returns the calls whose numbers are above `after`, in order.
  std::vector<SharedTold> ListAfter(ToldNumber after) const;
  // Returns the highest number that is below `end`, or (0, 0) if there is none.
  ToldNumber LastBefore(ToldNumber end) const;
  ToldNumber last() const { return size_ == 0 ? ToldNumber() : pages_.back()->back()->number; }
  // Returns the numbers of the calls that are in this list but not in `later`, in order.
  std::vector<ToldNumber> ListMissingIn(const OutboxList& later) const;

  void Append(SharedTold told);          // Its number must be above last().
  SharedTold Remove(ToldNumber number);  // Returns the removed call, or null if there is none.

  friend bool operator==(const OutboxList& a, const OutboxList& b);

 private:
  using Page = std::vector<SharedTold>;
  size_t PageOf(ToldNumber number) const;
  Page& Own(size_t page);

  // No page is empty. A page is changed only while no other list shares it.
  std::vector<std::shared_ptr<Page>> pages_;
  size_t size_ = 0;
  size_t bytes_ = 0;
};
using OutboxSnapshot = std::shared_ptr<const OutboxList>;  // Null or empty if no calls.

// The difference between an earlier and a later outbox list of the same actor.
struct OutboxChanges {
  std::vector<SharedTold> added;
  std::vector<ToldNumber> done;  // The removed calls, in rising order.
};

class Outbox {
 public:
  Outbox() = default;
  explicit Outbox(OutboxSnapshot list);

  // Adds a call. Its number must be higher than those of all earlier calls. `reserve` is the room
  // that must stay free for calls of the framework. Returns ResourceExhausted, naming the limit, if
  // there is no room.
  absl::Status Add(Told told, OutboxReserve reserve = {});
  bool HasRoom(OutboxReserve reserve) const;
  // Removes the calls with these numbers. Ignores unknown numbers.
  void Remove(const std::vector<ToldNumber>& done);

  // Removes the calls that `turn` and later turns have made, except calls for which `keep` returns
  // true.
  void RemoveSince(uint64_t turn, const std::function<bool(const Told&)>& keep = nullptr);

  bool empty() const { return list_ == nullptr || list_->size() == 0; }
  // Returns the calls whose numbers are above `after`, in order.
  std::vector<SharedTold> List(ToldNumber after = {}) const;
  ToldNumber last() const;  // (0, 0) if the outbox is empty.
  ToldNumber LastBefore(uint64_t turn) const;
  // Returns the number of the oldest turn whose call to `target` is still in the outbox, or the
  // largest uint64_t if there is no such call.
  uint64_t OldestTurnFor(const ActorId& target) const;

  // Returns the present list. This list never changes, because the outbox makes a copy before each
  // change.
  OutboxSnapshot snapshot() const { return list_; }

 private:
  OutboxList& Own();

  std::shared_ptr<OutboxList> list_;  // Changed only while no snapshot shares it.
  // How many calls each turn has made to each receiver, of the calls in list_.
  absl::btree_map<std::pair<ActorId, uint64_t>, uint32_t> counts_;
};

OutboxChanges Difference(const OutboxSnapshot& before, const OutboxSnapshot& after);
// Returns the list `before` with the changes applied. Null if no entries are left.
OutboxSnapshot Apply(const OutboxSnapshot& before, const OutboxChanges& changes);

}  // namespace troupe
