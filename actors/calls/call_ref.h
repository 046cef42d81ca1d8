// CallRef(): makes a call through a ref. If the ref carries a ticket (names/ticket_key.h), sends
// its secret in the metadata of the call.
#pragma once

#include <cstdint>
#include <utility>

#include "kj/async.h"
#include "troupe/actors/call_origin.h"
#include "troupe/actors/names/ticket_key.h"
#include "troupe/rpc/payload.h"

namespace troupe {

inline kj::Promise<Payload> CallRef(CallOrigin& origin, const ActorId& actor, uint64_t interface_id,
                                    uint16_t method_id, Payload params,
                                    const CallOptions& options) {
  const auto ticket = TicketKey::Decode(actor.key);
  if (!ticket) return origin.Call(actor, interface_id, method_id, std::move(params), options);
  CallOptions with_secret = options;
  with_secret.metadata = options.metadata.With(kTicket, ticket->secret);
  return origin.Call({actor.type, ticket->key}, interface_id, method_id, std::move(params),
                     with_secret);
}

}  // namespace troupe
