// MetadataForMethod(): what ActorContext::Metadata() returns. Pure.
#pragma once

#include "troupe/actors/calls/call.h"
#include "troupe/actors/credentials.h"

namespace troupe {

// Sets kDirectCaller, or removes it in case an actor has passed it on. `call` may be null if no
// client has made it.
inline CallMetadata MetadataForMethod(const CallMetadata& sent, const InboundCall* call) {
  if (sent.Find(kUser).empty() && sent.Find(kCertificate).empty()) return sent;
  const bool by_client = call != nullptr && !call->header().by_actor &&
                         !std::holds_alternative<ActorCall>(call->header().id);
  return sent.With(kDirectCaller, by_client ? "true" : "");
}

}  // namespace troupe
