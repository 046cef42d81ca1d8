// HeldCalls: the calls that wait for the end of a workflow of one actor (README.md, W9).
//
// They wait outside the mailbox, so that they hold up neither the actor nor a move of its shard.
// Nothing is stored: if the activation ends, their callers send them again.
//
// Used on the actor's event loop.
#pragma once

#include <list>
#include <map>

#include "troupe/actors/activation/actor_parts.h"

namespace troupe::workflows {

kj::Exception StillRunning(const std::string& actor, const std::string& id);

class HeldCalls {
 public:
  explicit HeldCalls(ActorParts& actor) : actor_(actor) {}

  bool empty() const { return by_id_.empty(); }
  // Answers the call with StillRunning() shortly before its deadline.
  void Hold(const std::string& id, kj::Own<InboundCall> call);
  // Put the calls into the mailbox, where they find the workflow's outcome.
  void Release(const std::string& id);
  void ReleaseAll();
  void Drop() { std::exchange(by_id_, {}).clear(); }

 private:
  struct Held {
    kj::Own<InboundCall> call;
    Continuation timer = {};
  };

  ActorParts& actor_;
  std::multimap<std::string, Held> by_id_;
};

}  // namespace troupe::workflows
