// Router: sends a client's calls (C7) to the node that has the actor. If the actor moves or the
// node fails, sends the call again, until it is answered or its deadline passes.
//
// Each worker and each client has one Router, for its event loop only. The calls of one caller to
// one actor form a Lane, and run in order (docs/protocol.md P6.9). At any time, all calls of a lane
// go to the same node. If this node fails or the actor moves, all unanswered calls are sent again
// to the new node, in order, and new calls follow them. A call to an observer (P6.14) is not sent
// again if it may have run. Calls to a pool (P6.18) have no order, and are sent again to another
// node.
#pragma once

#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
#include "absl/functional/function_ref.h"
#include "kj/async.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/call_routes.h"
#include "troupe/actors/calls/router_surroundings.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class Router {
  struct Lane;

 public:
  using Surroundings = RouterSurroundings;

  // `self` is the boot number of this process (a node gets a new one at each start), or 0 for a
  // client. All objects passed by reference must outlive the Router.
  Router(Host& host, LinkPool& links, Surroundings& surroundings, Boot self);
  KJ_DISALLOW_COPY(Router);

  // One caller, such as an actor object or a client. The calls of a Caller to one actor stay in
  // order. When the Caller is destroyed, its unanswered calls fail.
  class Caller {
   public:
    explicit Caller(Router& router) : router_(router) {}
    ~Caller() noexcept(false);
    KJ_DISALLOW_COPY(Caller);

    // Sends a call. Gives it an id, unless `header` has one.
    kj::Promise<Payload> Call(CallHeader header, Payload params, absl::Time deadline);
    // Likewise for a client, whose `metadata` and `fail_fast` count beside those in `options`.
    kj::Promise<Payload> Call(CallHeader header, Payload params, const CallOptions& options,
                              const CallMetadata& metadata = {}, bool fail_fast = false);
    bool IsIdle(const ActorId& actor) const { return !lanes_.contains(actor); }

   private:
    friend class Router;
    Router& router_;
    RecycledMap<ActorId, std::unique_ptr<Lane>> lanes_;  // Each has an open call.
  };

  void OnMap(SharedMap map);
  // Called by a client whose cluster no longer exists. Calls that were sent to the old cluster fail
  // with the error message `why`. Calls that were not sent yet wait for the next map, whatever its
  // version is.
  void ForgetMap(const std::string& why);
  // Called by a client that cannot choose its cluster. Until the next map, all calls fail with
  // FAILED and the message `why`.
  void RefuseCalls(const std::string& why);
  const std::string& refusal() const { return refusal_; }  // Empty if calls are not refused.
  void OnLinkUp() { PumpStalled(); }
  void OnLinkDown(const std::string& node, const std::string& detail);
  void OnAnswer(kj::Own<Frame> frame);

  const SharedMap& map() const { return routes_.map(); }
  size_t outstanding() const { return open_.size(); }
  size_t outstanding_bytes() const { return outstanding_bytes_; }  // Of their parameters.
  // Returns true if three quarters of the room for unanswered calls are in use. Calls that can wait
  // should then leave the rest to those that cannot.
  bool nearly_full() const;

 private:
  static constexpr size_t kLaneWindow = 256;  // Calls in flight per lane. Further calls wait.

  struct Outgoing {
    Outgoing(CallHeader&& header, Payload params)
        : header(std::move(header)), params(std::move(params)) {}

    CallHeader header;
    Payload params;
    uint64_t serial = 0;
    uint64_t number = 0;  // Changes each time the call is sent. 0 unless it is in flight.
    Lane* lane = nullptr;
    absl::Time started, deadline;
    Fulfiller<Payload> fulfiller;
    std::optional<ShardId> shard;  // To which it was sent.
    uint64_t lineage = 0;          // Of that shard.
    bool may_have_run = false;     // A sending has got no answer.
    int attempts = 0;
    std::string trouble;  // For error texts: why the call is not answered yet.
  };
  struct Lane : Recycled {
    Caller* caller;
    decltype(Caller::lanes_)::iterator place;
    uint64_t number;
    RecycledMap<uint64_t, Outgoing*> sent = {}, waiting = {};  // By serial.
    std::string node = {};  // To which the calls were sent. Empty for this one.
    Boot boot = 0;          // Of its process.
    bool stalled = false;   // A call has come back, so the others must come back, too.
    bool pumping = false;
    std::optional<absl::Time> rests_until = {};    // Nothing is sent before then.
    absl::Time busy_until = absl::InfinitePast();  // An overloaded worker has asked for that rest.
  };
  using Matches = absl::FunctionRef<bool(const Outgoing&)>;

  // ---- router.cc: how calls begin and end
  kj::Maybe<kj::Exception> Refuse(const CallHeader& header, const Payload& params) const;
  void OnOutcome(uint64_t number, CallOutcome&& outcome);
  void Rest(Lane& lane, absl::Duration time);
  void RefuseIfImpatient(Outgoing& call);
  void Complete(Outgoing& call, CallOutcome&& outcome);
  void End(Outgoing& call, CallOutcome&& outcome);  // Also lets its lane go on.
  void ForEach(Matches matches, absl::FunctionRef<void(Outgoing&)> act);
  void RetractWhere(Matches matches, const std::string& why);
  void WatchDeadlines();
  void Expire(absl::Time now);
  // ---- router_sending.cc
  void Pump(Lane& lane);
  bool SendNext(Lane& lane);
  void Transmit(Outgoing& call, Link* link);
  void Stall(Lane& lane);
  size_t PumpStalled();
  void RetryLater(size_t lanes);

  Host& host_;
  LinkPool& links_;
  Surroundings& surroundings_;
  CallRoutes routes_;
  std::string refusal_;
  uint64_t next_number_ = 1;
  uint64_t next_serial_ = 1;
  // Number of the next call to a pool. Starts at random, so that clients begin at different nodes.
  uint64_t next_pooled_;
  const Id128 id_;
  // The calls that have ended before an older one, and of which their shards know nothing yet.
  absl::flat_hash_map<ShardId, std::vector<uint64_t>> unreported_;
  RecycledMap<uint64_t, Outgoing> open_;                // By serial.
  absl::flat_hash_map<uint64_t, Outgoing*> in_flight_;  // By number.
  absl::Time first_deadline_ = absl::InfiniteFuture();  // No open call has an earlier one.
  size_t outstanding_bytes_ = 0;                        // Size of the parameters of all open calls.
  std::map<uint64_t, Lane*> stalled_;                   // Lanes to try again, by number.
  bool retrying_ = false;
  bool watching_deadlines_ = false;
  Tasks tasks_;
};

}  // namespace troupe
