// ClientObservers: receives the calls to the observers of a client. An observer is an object in the
// client program that actors can call. Nodes make these calls on the links that the client has
// opened.
//
// Used on one event loop only.
#pragma once

#include <cstdint>
#include <deque>
#include <map>
#include <memory>
#include <string>

#include "kj/async.h"
#include "troupe/actors/stateless/observer_mailbox.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/link_pool.h"
#include "troupe/runtime/host.h"

namespace troupe {

class ClientObservers {
 public:
  // `host` and `links` outlive this object. `worker` is the number of the worker to which the
  // client's links go, on each node. `metadata` is that of all its calls.
  ClientObservers(Host& host, LinkPool& links, uint16_t worker, const CallMetadata& metadata)
      : host_(host), links_(links), worker_(worker), usual_token_(metadata.Find(kAuthorization)) {}
  KJ_DISALLOW_COPY(ClientObservers);

  // In these functions, `map` is the client's newest cluster map, or null if the client has none
  // yet.
  kj::Own<ObserverMailbox> Add(uint64_t type, kj::Own<ActorBase> object, kj::Own<CallOrigin> origin,
                               const SharedMap& map);
  // Tells the node at the other end of a new link that it may call the client's observers on this
  // link. Must be called before the client sends any call on the link, because calls may contain
  // refs to observers.
  void OnLinkUp(const std::string& node, Link& link, const SharedMap& map);
  // Must be called before the client sends a call whose ref has this `metadata`. If the call hands
  // an observer out under a token of its own, the nodes get that token, by which they judge the
  // calls to the observer.
  void BeforeCall(const Payload& params, const CallMetadata& metadata, const SharedMap& map) {
    if (observers_ != nullptr && !metadata.empty()) NoteToken(params, metadata, map);
  }

  bool Owns(const ActorId& name) const { return observers_ && observers_->Owns(name); }
  // Takes a call that a node has sent.
  void OnCall(const std::string& node, Frame& frame);
  // Takes a call that this client makes to one of its own observers.
  void Deliver(kj::Own<InboundCall> call) { observers_->Deliver(kj::mv(call)); }

 private:
  void NoteToken(const Payload& params, const CallMetadata& metadata, const SharedMap& map);
  bool HasObserverIn(const Payload& params) const;
  void AnnounceToAll(const SharedMap& map);
  void Announce(const std::string& node, Link& link, const SharedMap& map);
  void Answer(const std::string& node, uint64_t up, uint64_t number, CallOutcome&& outcome);

  Host& host_;
  LinkPool& links_;
  const uint16_t worker_;
  const std::string usual_token_;
  std::deque<std::string> tokens_;  // The others that have handed observers out, the newest first.
  std::map<std::string, uint64_t> ups_;  // Number of the newest link to each node.
  uint64_t next_up_ = 1;
  std::unique_ptr<Observers> observers_;  // Null before the first observer.
};

}  // namespace troupe
