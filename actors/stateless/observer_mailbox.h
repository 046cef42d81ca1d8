// ObserverMailbox: holds one observer and the calls that wait for it. An observer is an object in a
// client program that actors can call. The class Observers has all observers of one client.
//
// Internal to Client and Observer. Used on one event loop only. An observer runs one call at a
// time, in order of arrival (ObjectMailbox). If a call made with Tell() is retried, it does not
// run again (see ToldSeen).
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>

#include "kj/async.h"
#include "kj/refcount.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/observer.h"
#include "troupe/actors/stateless/object_mailbox.h"
#include "troupe/actors/stateless/told_seen.h"
#include "troupe/runtime/host.h"

namespace troupe {

class ObserverMailbox final : public ObserverPlace,
                              public kj::Refcounted,
                              private ObjectMailbox::Owner {
 public:
  // `host` and the client whose calls `origin` sends must live until End() is called. If the object
  // gets a ref to an actor as a parameter, `origin` sends the calls that are made through this ref.
  ObserverMailbox(Host& host, ActorId name, kj::Own<ActorBase> object, kj::Own<CallOrigin> origin);

  const ActorId& name() const override { return name_; }

  void Deliver(kj::Own<InboundCall> call);

  void End() override;
  // Ends the observer without answering its calls. Used when the client is destroyed.
  void Abandon() { mailbox_->Abandon(); }
  bool ended() const { return mailbox_->ended(); }

 private:
  void OnError(const InboundCall* call, const kj::Exception& error) override;

  Host& host_;
  const ActorId name_;
  ToldSeen told_seen_;
  kj::Own<ObjectMailbox> mailbox_;
};

class Observers {
 public:
  // `worker` selects the thread that serves this client's connections on each node: a node uses its
  // thread number `worker` modulo its number of threads.
  Observers(Host& host, uint16_t worker);
  ~Observers() noexcept(false);
  KJ_DISALLOW_COPY(Observers);

  kj::Own<ObserverMailbox> Add(uint64_t type, kj::Own<ActorBase> object,
                               kj::Own<CallOrigin> origin);
  // The client shows this to each node, to prove that the observers are its own.
  const Id128& secret() const { return secret_; }
  bool Owns(const ActorId& name) const;

  void Deliver(kj::Own<InboundCall> call);
  void Abandon();

 private:
  Host& host_;
  const Id128 secret_;
  const Id128 client_;
  const uint16_t worker_;
  uint64_t next_ = 1;
  // Indexed by observer number. Add() and Deliver() remove observers that have ended.
  std::map<uint64_t, kj::Own<ObserverMailbox>> mailboxes_;
  size_t sweep_at_ = 64;  // The size of `mailboxes_` at which Add() next removes them.
};

}  // namespace troupe
