// Router: sends a client's calls to the nodes that have their actors. If an actor moves or its node
// fails, it sends the call again, until the call is answered or its deadline passes
// (docs/channels.md C7).
//
// Each worker and each client has one Router, for its event loop only.
//
// The calls of one caller to one actor form a lane, and must run in order (C8, P6.9). So all calls
// of a lane that are in flight have gone by the same link. If one of them is sent back, or the next
// one cannot go to that node, the lane *stalls*: it sends nothing until no call is in flight. Then
// it sends its unanswered calls again, in order. A stalled lane *rests* if it also has to wait for
// a certain time, for example because the node is overloaded.
//
// A read that is sent again runs again. So a call that may change the actor waits in its lane until
// the earlier reads are answered (C8).
//
// A call to an observer is not sent again if it may have run (P6.14). Calls to a pool have no
// order, and are sent again to another node (P6.18).
#pragma once

#include <cstddef>
#include <cstdint>
#include <optional>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "kj/async.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/call_routes.h"
#include "troupe/actors/calls/open_calls.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/tasks.h"

namespace troupe {

class Router {
 public:
  using Surroundings = RouterSurroundings;

  // `self` is the boot number of this process (a node gets a new one at each start), or 0 for a
  // client. All objects passed by reference must outlive the Router.
  Router(Host& host, LinkPool& links, Surroundings& surroundings, Boot self);
  KJ_DISALLOW_COPY(Router);

  // One caller, such as an actor object or a client. The calls of a Caller to one actor stay in
  // order. When the Caller is destroyed, its unanswered calls fail. It may outlive the Router, but
  // must not be used then.
  class Caller {
   public:
    enum class Of : uint8_t {
      kOne,
      kMany,  // Unrelated callers, such as HTTP requests. Changes do not wait for reads.
    };
    explicit Caller(Router& router, Of of = Of::kOne) : router_(router) {
      owner_.is_shared = of == Of::kMany;
    }
    ~Caller() noexcept(false);
    KJ_DISALLOW_COPY(Caller);

    // Sends a call. Gives it an id, unless `header` has one. If the promise is dropped, the call
    // may still run, but it is not sent again.
    kj::Promise<Payload> Call(CallHeader header, Payload params, absl::Time deadline);
    // Sends a call with the options of a ref. `metadata` and `fail_fast` are the settings of the
    // whole client, which apply in addition to `options`.
    kj::Promise<Payload> Call(CallHeader header, Payload params, const SendOptions& options,
                              const CallMetadata& metadata = {}, bool fail_fast = false);
    // Returns true if a new call to `actor` would not have to follow an open call of this caller.
    bool IsIdle(const ActorId& actor) const {
      return router_.calls_.FindLane(owner_, actor) == nullptr;
    }

   private:
    Router& router_;
    OpenCalls::Owner owner_;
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
  // These two are for the links that Surroundings::WorkerLinkFor() has returned.
  void OnWorkerLinkDown(const Link& link, const std::string& detail);
  bool HasCallsOn(const Link& link) const;
  void OnAnswer(Frame& frame);

  const SharedMap& map() const { return routes_.map(); }
  size_t outstanding() const { return calls_.size(); }
  size_t outstanding_bytes() const { return calls_.params_bytes(); }  // Of their parameters.
  // Returns true if three quarters of the room for unanswered calls are in use. Calls that can wait
  // should then leave the rest to those that cannot.
  bool nearly_full() const;

 private:
  using Call = OpenCalls::Call;
  using Lane = OpenCalls::Lane;
  using Matches = absl::FunctionRef<bool(const Call&)>;

  // What the Router knows about a lane while that is stalled.
  struct Stall {
    Lane* lane;
    std::optional<absl::Time> rests_until = {};    // Nothing is sent before this time.
    absl::Time busy_until = absl::InfinitePast();  // The end of a rest because of overload.
  };

  // Beginning and sending calls.
  kj::Promise<Payload> Begin(OpenCalls::Owner& owner, CallHeader&& header, Payload&& params,
                             absl::Time now, absl::Time deadline);
  std::optional<kj::Exception> WhyNoRoomFor(const OpenCalls::Owner& owner, const CallHeader& header,
                                            const Payload& params) const;
  void Pump(Lane& lane);
  bool WaitsForRead(const Call& call) const;
  bool SendNext(Lane& lane);
  Link* ChooseLink(Call& call, const CallRoutes::Destination& to);
  void Transmit(Call& call, Link* link);
  void DescribeOwnSending(Call& call, uint64_t number);
  static uint64_t DescribeProxiedSending(Call& call, uint64_t own_number);

  // Ending calls.
  void OnOutcome(uint64_t number, CallOutcome&& outcome);
  void OnSentBack(Call& call, Moved&& moved);
  void End(Call& call, CallOutcome&& outcome);
  void Complete(Call& call, CallOutcome&& outcome);
  bool MayHaveOvertaken(const Call& call, const CallOutcome& outcome) const;
  std::vector<uint64_t>& UnreportedTo(ShardId shard);
  void DropIfEmpty(Lane& lane);

  // Stalled lanes.
  Stall* StallOf(const Lane& lane);  // Null unless the lane is stalled.
  Stall& MarkStalled(Lane& lane);
  void RefuseIfImpatient(Call& call, const Stall& stall);
  size_t PumpStalled();
  void RetryLater(size_t lanes);

  // Events that concern many calls.
  void ForEach(Matches matches, absl::FunctionRef<void(Call&)> act);
  bool IsGivenUp(const Call& call) const;
  void RetractWhere(Matches matches, const std::string& why);
  void WatchDeadlines();
  void Expire(absl::Time now);
  std::string Whereabouts(const Call& call) const;

  Host& host_;
  Surroundings& surroundings_;
  CallRoutes routes_;
  std::string refusal_;
  uint64_t next_number_ = 1;  // For the next sending.
  // Number of the next call to a pool. Starts at random, so that clients begin at different nodes.
  uint64_t next_pooled_;
  const Id128 id_;  // Shards know the Router by this id: see Sending::sender.
  OpenCalls calls_;
  RecycledMap<uint64_t, Stall> stalled_;  // By the id of the lane.
  // For each shard, the serials of calls that have ended while an older call was open. The next
  // call to that shard reports them, so that the shard can drop their stored answers.
  std::vector<std::vector<uint64_t>> unreported_;
  absl::Time first_deadline_ = absl::InfiniteFuture();  // No open call has an earlier deadline.
  bool retrying_ = false;                               // True while RetryLater() has a timer.
  bool watching_deadlines_ = false;
  Tasks tasks_;
};

}  // namespace troupe
