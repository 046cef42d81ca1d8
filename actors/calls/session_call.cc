#include "troupe/actors/calls/session_call.h"

#include "troupe/actors/calls/proxied_call.h"

namespace troupe {

void ProxyForSession(const SessionCall& call, CallHeader& header) {
  SetProxied({.sender = {kSessionSender, call.session},
              .sequence = call.number,
              .first_open = call.oldest},
             header);
  // No other call has this lane. So the calls of a session have no order, and the shard notices if
  // another call comes with the same number.
  const Id128& key = std::get<ClientCall>(header.id).client;
  header.sending.lane = DerivedId(key, header.actor, header.interface_id, header.method_id, 0).lo;
}

}  // namespace troupe
