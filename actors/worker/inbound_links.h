// InboundLinks: the links that clients and other nodes have opened to a worker, and the calls that
// arrive on them.
//
// Used on one event loop only. WorkerLimits limits the number of clients and their unanswered
// calls, and PeerBuffers what they send or read slowly. Links from other nodes are always accepted.
#pragma once

#include <cstdint>
#include <list>
#include <map>
#include <optional>
#include <string>

#include "absl/container/flat_hash_map.h"
#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/actors/calls/call_wire.h"
#include "troupe/actors/calls/schema_links.h"
#include "troupe/actors/stateless/observer_links.h"
#include "troupe/actors/worker/address_counts.h"
#include "troupe/actors/worker/client_identity.h"
#include "troupe/actors/worker/client_maps.h"
#include "troupe/actors/worker/new_connections.h"
#include "troupe/actors/worker/observer_rights.h"
#include "troupe/actors/worker/other_clients.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/rpc/link.h"

namespace troupe {

class InboundLinks final : private Link::Receiver {
 public:
  class Owner {
   public:
    virtual void OnCall(kj::Own<InboundCall> call) = 0;
    // Sends the call back to its caller, which then sends it again.
    virtual void SendBack(InboundCall& call, std::string why) = 0;
    virtual void OnReplicaFrame(Link& link, Frame& frame) = 0;
    virtual void OnClosed(Link& link) = 0;
    virtual void OnParcels(std::string_view parcels) = 0;
    virtual void OnOtherFrame(Link& link, Frame& frame) = 0;  // From a node.
    // Returns an object that sends calls from this node for its clients.
    virtual kj::Own<CallOrigin> origin() = 0;
    // Returns such an object for one client, whose calls have an order of their own.
    virtual kj::Own<CallOrigin> NewOriginOfOneCaller() = 0;

   protected:
    ~Owner() = default;
  };

  InboundLinks(WorkerSelf& self, Owner& owner);
  KJ_DISALLOW_COPY(InboundLinks);

  // Takes a new connection, from which only the preamble (rpc/wire.capnp) has been read.
  void Accept(kj::Own<DetachedStream> stream, std::string peer_address);
  // Takes a new connection that does not use troupe's own protocol: see OtherClients::Accept().
  void AcceptOther(kj::Own<DetachedStream> stream, std::string peer_address,
                   std::string first_bytes) {
    others_.Accept(kj::mv(stream), std::move(peer_address), std::move(first_bytes));
  }

  // Called when there is a newer map than `before`. Ends the links of nodes that have restarted or
  // left.
  void OnMap(const ClusterState* before);
  // Sends the newest cluster map to the clients, if ClientMaps says that it is time for that.
  void SendMaps(absl::Time now);

  void CallObserver(kj::Own<InboundCall> call);
  ObserverLinks& observers() { return observers_; }
  const ObserverLinks& observers() const { return observers_; }
  uint64_t answered() const { return answered_; }

 private:
  class Reporter;
  // One entry for each link that has claimed observers, by the id of their client. The last of a
  // client's entries is that of the link by which its observers are called.
  using Claims = std::multimap<Id128, ObserverRights>;
  struct Session {
    kj::Own<Link> link;
    ClientIdentity identity;  // Only set if the link is a client's.
    std::string address;      // For a client: its address, as CountedPart() returns it.
    LastMetadata last_metadata;
    std::optional<Claims::iterator> claim;
    bool wants_map = false;
    size_t calls = 0;              // Unanswered calls.
    size_t* held_bytes = nullptr;  // In `held_of_`. Null unless a client has shown a certificate.
    // The requests that wait for the node's status. They stay here while the control loop collects
    // it, because only this thread may destroy them.
    std::list<kj::Own<kj::PromiseFulfiller<Payload>>> status_calls;
  };

  // Implements Link::Receiver.
  void OnFrame(Link& link, Frame& frame) override;
  void OnEnd(Link& link, LinkEnd end, std::string detail) override;

  // Returns the reason why this node refuses a link to the peer that has sent `theirs`, or nullopt.
  // `address` is the part of the peer's address by which its links are counted (CountedPart()).
  std::optional<RefusalReason> Judge(const Introduction& theirs, const std::string& address) const;
  void Open(kj::Own<Link> link, const std::string& address);
  void Close(std::map<uint64_t, Session>::iterator session);
  void OnObserveFrame(uint64_t id, Session& session, Frame& frame);
  void OnCallFrame(uint64_t id, Session& session, Frame& frame);
  std::optional<std::string> NoRoomFor(const Session& session, size_t call_bytes,
                                       size_t held_bytes) const;
  void Answer(uint64_t session, uint64_t number, CallOutcome&& outcome);
  void OnParcels(Frame& frame);
  kj::Promise<Payload> StatusFor(uint64_t id);
  void CollectStatus();
  kj::Exception SchemaConflict(const CallHeader& call, const std::string& conflict) const;
  std::optional<kj::Exception> WhyNotObserved(const CallHeader& call, const Id128& client);
  void SendMap(Session& session);

  WorkerSelf& self_;
  Owner& owner_;
  std::map<uint64_t, Session> sessions_;
  absl::flat_hash_map<const Link*, std::map<uint64_t, Session>::iterator> session_of_;
  uint64_t next_session_ = 1;
  AddressCounts clients_;
  NewConnections newcomers_;
  OtherClients others_;
  // The memory of unanswered calls. The commands of operators are counted apart, so that they get
  // through when other calls have taken all the room.
  size_t held_command_bytes_ = 0;
  size_t held_call_bytes_ = 0;
  std::map<std::string, size_t> held_of_;  // Each certificate's part of `held_call_bytes_`.
  // The session of each request that the next status will answer.
  std::vector<uint64_t> status_wanted_;
  bool collects_status_ = false;
  uint64_t answered_ = 0;
  ClientMaps client_maps_;
  struct {
    Payload map;  // The encoded cluster map. Empty until a client asks for the map.
    uint64_t version = 0;
  } encoded_, redacted_;
  ObserverLinks observers_;
  Claims claims_;
  SchemaLinks schemas_;
};

}  // namespace troupe
