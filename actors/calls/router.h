// Router: sends each call to the node that has the actor. If the actor moves or the node fails,
// sends the call again, until it is answered or its deadline passes.
//
// Each worker and each client has one Router, for its event loop only. The calls of one caller to
// one actor form a Lane, and run in order (docs/protocol.md P6.9). At any time, all calls of a lane
// go to the same node. If this node fails or the actor moves, all unanswered calls are sent again
// to the new node, in order, and new calls follow them. A call to an observer (P6.14) is not sent
// again if it may have run. Calls to a pool (P6.18) have no order, and are sent again to another
// node.
#pragma once

#include <deque>
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/container/flat_hash_map.h"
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
 public:
  using Surroundings = RouterSurroundings;

  // `self` is the boot number of this process (a node gets a new one at each start), or 0 for a
  // client. All objects passed by reference must outlive the Router.
  Router(Host& host, LinkPool& links, Surroundings& surroundings, Boot self);
  ~Router() noexcept(false);
  KJ_DISALLOW_COPY(Router);

  class Lane;

  // One caller, such as an actor object or a client. The calls of a Caller to one actor stay in
  // order. When the Caller is destroyed, its unanswered calls fail.
  class Caller {
   public:
    explicit Caller(Router& router);
    ~Caller() noexcept(false);
    KJ_DISALLOW_COPY(Caller);

    // Sends a call. Gives it an id, unless `header` has one.
    kj::Promise<Payload> Call(CallHeader header, Payload params, absl::Time deadline);
    // Likewise for a client, whose `metadata` and `fail_fast` count beside those in `options`.
    kj::Promise<Payload> Call(CallHeader header, Payload params, const CallOptions& options,
                              const CallMetadata& metadata = {}, bool fail_fast = false);
    bool IsIdle(const ActorId& actor) const;  // True if no call to `actor` is unanswered.

   private:
    friend class Router;
    void SweepIdleLanes();
    Router& router_;
    RecycledMap<ActorId, std::unique_ptr<Lane>> lanes_;
    size_t sweep_at_ = 0;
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
  void OnLinkUp(const std::string& node);
  void OnLinkDown(const std::string& node, const std::string& detail);
  void OnAnswer(kj::Own<Frame> frame);

  const SharedMap& map() const { return routes_.map(); }
  size_t outstanding() const { return deadlines_.size(); }
  size_t outstanding_bytes() const { return outstanding_bytes_; }  // Of their parameters.
  // Returns true if three quarters of the room for unanswered calls are in use. Calls that can wait
  // should then leave the rest to those that cannot.
  bool nearly_full() const;

 private:
  struct Outgoing;
  using Place = CallRoutes::Place;

  kj::Maybe<kj::Exception> Refuse(const CallHeader& header, const Payload& params) const;
  kj::Promise<Payload> Open(Outgoing& call);
  void Number(Outgoing& call);
  Outgoing& AddInFlight(kj::Own<Outgoing> call);
  void DispatchHere(const Outgoing& call);
  void GoOn(Lane& lane);
  void Pump(Lane& lane);
  void SendWaiting(Lane& lane);
  bool MayBeginAnew(const Outgoing& call, Place place) const;
  void Transmit(kj::Own<Outgoing> call, Place place, const std::string& node);
  void OnOutcome(uint64_t number, CallOutcome&& outcome);
  void Retract(kj::Own<Outgoing> call, std::string why);
  void RetractWhere(kj::Function<bool(const Outgoing&)> matches, const std::string& why);
  void Stall(Lane& lane);
  void Rest(Lane& lane, absl::Duration time);
  void EndRest(Lane& lane);
  void Forget(const Outgoing& call);
  void NoteEnd(const Outgoing& call);
  static void AddTrouble(const Outgoing& call, CallOutcome& outcome);
  void Complete(kj::Own<Outgoing> call, CallOutcome&& outcome);
  void NoteFailure(const CallHeader& header, const kj::Exception& error);
  void End(Outgoing& call, kj::Exception&& error);
  void PumpStalled();
  void RetryLater(size_t lanes = 0);
  void WatchDeadlines();
  void Expire();
  std::string Explain(const Outgoing& call) const;

  Host& host_;
  LinkPool& links_;
  Surroundings& surroundings_;
  CallRoutes routes_;
  std::string refusal_;
  uint64_t next_number_ = 1;
  uint64_t next_lane_ = 1;
  // Number of the next call to a pool. Starts at random, so that clients begin at different nodes.
  uint64_t next_pooled_;
  const Id128 id_;
  uint64_t first_open_ = 1;
  std::deque<bool> has_ended_;  // For each serial from first_open_ on.
  // The calls that have ended before an older one, and of which their shards know nothing yet.
  absl::flat_hash_map<ShardId, std::vector<uint64_t>> unreported_;
  absl::flat_hash_map<uint64_t, kj::Own<Outgoing>> in_flight_;         // Calls that were sent, by
                                                                       // Outgoing::number.
  RecycledMap<std::pair<absl::Time, uint64_t>, Outgoing*> deadlines_;  // All open calls, by
                                                                       // deadline and serial.
  size_t outstanding_bytes_ = 0;       // Size of the parameters of all open calls.
  std::map<uint64_t, Lane*> stalled_;  // Lanes to try again, by number.
  std::map<std::pair<absl::Time, uint64_t>, Lane*> resting_;  // By rests_until and number.
  bool retrying_ = false;
  bool watching_deadlines_ = false;
  Tasks tasks_;
};

}  // namespace troupe
