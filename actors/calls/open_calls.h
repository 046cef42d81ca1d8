// OpenCalls: the table of the calls that a Router has accepted, and that have not ended yet.
//
// A call gets a *serial* when it is added, and keeps it. It is either *waiting* or *in flight*.
// While it is in flight, it also has the *number* of that sending, by which its answer finds it.
// The calls of one caller to one actor form a *lane*, in the order of their serials.
//
// Each call is one object, which is linked into the list of all calls, the list of its lane, and
// the hash tables of serials and numbers. So a call that stays open for long is in nobody's way,
// and memory is in proportion to the number of open calls.
//
// Does no I/O and reads no clock. Not thread-safe.
#pragma once

#include <cstddef>
#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <utility>

#include "absl/time/time.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/intrusive.h"
#include "troupe/runtime/recycled.h"

namespace troupe {

class Link;

class OpenCalls {
 public:
  class Lane;
  class Owner;

  enum class Order {
    kInLane,  // The call goes to the end of its owner's lane to its actor.
    kAlone,   // The call gets a lane that no other call joins, and that FindLane() does not find.
  };

  class Call : public Recycled {
   public:
    uint64_t serial() const { return by_serial_.key; }
    uint64_t number() const { return by_number_.key; }  // 0 while the call is waiting.
    bool in_flight() const { return number() != 0; }
    Lane& lane() const { return *lane_; }

    // The neighbours of the call, by serial. Each is null if there is none.
    Call* earlier_in_lane() const { return in_lane_.earlier; }
    Call* later_in_lane() const { return in_lane_.later; }
    Call* later() const { return in_table_.later; }

    CallHeader header;  // Its actor must not change.
    const Payload params;

    // The table does not use the following members, which are for the Router.
    Fulfiller<Payload> fulfiller;
    absl::Time started, deadline;
    std::optional<ShardId> shard;  // The shard to which the call was last sent.
    uint64_t lineage = 0;          // The lineage of that shard.
    bool may_have_run = false;     // True if an earlier sending may have had an effect.
    int attempts = 0;              // How often the call has been sent.
    std::string trouble;           // For error texts: why the call is not answered yet.

   private:
    friend class OpenCalls;
    friend class Lane;
    Call(CallHeader&& header, Payload&& params, Lane& lane)
        : header(std::move(header)), params(std::move(params)), lane_(&lane) {}

    Lane* const lane_;
    ListLinks<Call> in_table_, in_lane_;
    IndexEntry<Call> by_serial_, by_number_;
  };

  class Lane : public Recycled {
   public:
    uint64_t id() const { return id_; }  // The serial of the call with which the lane began.
    size_t size() const { return size_; }
    size_t in_flight() const { return in_flight_; }
    // These return null if there is no such call.
    Call* first() const { return calls_.first(); }
    Call* first_waiting() const { return first_waiting_; }
    const Owner& owner() const { return *owner_; }

    // The table does not use the following members, which are for the Router.
    Boot boot = 0;  // The process to which a call was last sent, or 0 for this process.
    // The extra link by which that call went, or null. Valid only while a call is in flight.
    Link* worker_link = nullptr;
    bool pumping = false;  // True while Router::Pump() works on the lane.

   private:
    friend class OpenCalls;
    friend class Owner;
    Lane(Owner& owner, uint64_t id, Order order) : owner_(&owner), id_(id), order_(order) {}

    Owner* const owner_;
    const uint64_t id_;
    const Order order_;
    IntrusiveList<Call, &Call::in_lane_> calls_;
    Call* first_waiting_ = nullptr;
    size_t size_ = 0, in_flight_ = 0;
    ListLinks<Lane> of_owner_;
    IndexEntry<Lane> by_hash_;
  };

  // Stands for one caller. It must outlive its lanes, unless the table is destroyed first, which
  // leaves it without lanes.
  class Owner {
   public:
    Owner() = default;
    KJ_DISALLOW_COPY(Owner);
    Lane* first_lane() const { return list_.first(); }  // The oldest one, or null.

    // For the Router: true if the owner passes on the calls of unrelated callers.
    bool is_shared = false;

   private:
    friend class OpenCalls;
    IntrusiveList<Lane, &Lane::of_owner_> list_;
  };

  // A test can pass a bad hash function, to make lanes collide.
  using LaneHash = uint64_t (*)(const Owner& owner, const ActorId& actor);
  explicit OpenCalls(LaneHash hash = HashOfLane) : hash_(hash) {}
  ~OpenCalls();
  KJ_DISALLOW_COPY(OpenCalls);

  size_t size() const { return by_serial_.size(); }
  size_t params_bytes() const { return params_bytes_; }
  size_t buckets() const {
    return by_serial_.buckets() + by_number_.buckets() + by_hash_.buckets();
  }
  uint64_t next_serial() const { return next_serial_; }

  // These return null if there is no such call or lane. `number` may be any value, so it may come
  // from the network.
  Call* oldest() const { return calls_.first(); }
  Call* FindBySerial(uint64_t serial) const { return by_serial_.Find(serial); }
  Call* FindInFlight(uint64_t number) const { return by_number_.Find(number); }
  Lane* FindLane(const Owner& owner, const ActorId& actor) const {
    return owner.first_lane() == nullptr ? nullptr : FindLane(owner, actor, hash_(owner, actor));
  }

  // Adds a call, which is waiting at first.
  Call& Add(Owner& owner, CallHeader&& header, Payload&& params, Order order);
  // Notes that a waiting call is now in flight. `number` must not be 0, nor that of another call.
  void MarkSent(Call& call, uint64_t number);
  // Makes a call in flight wait again, at its old place in its lane. Its number becomes invalid.
  void MarkWaiting(Call& call);
  // Takes a call out of the table. Its lane stays, even if it is empty now, because the code that
  // ends a call usually goes on with that lane. Call DropIfEmpty() afterwards.
  std::unique_ptr<Call> Remove(Call& call);
  void DropIfEmpty(Lane& lane);

 private:
  static uint64_t HashOfLane(const Owner& owner, const ActorId& actor);
  Lane* FindLane(const Owner& owner, const ActorId& actor, uint64_t hash) const;
  Lane& LaneFor(Owner& owner, const ActorId& actor, Order order);
  static void EndWaiting(Call& call);

  const LaneHash hash_;
  uint64_t next_serial_ = 1;
  size_t params_bytes_ = 0;
  IntrusiveList<Call, &Call::in_table_> calls_;
  IntrusiveIndex<Call, &Call::by_serial_> by_serial_;
  IntrusiveIndex<Call, &Call::by_number_> by_number_;  // Has only the calls in flight.
  IntrusiveIndex<Lane, &Lane::by_hash_> by_hash_;      // Has only the lanes of Order::kInLane.
};

}  // namespace troupe
