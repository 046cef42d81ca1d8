// MetadataForMethod(): computes the result of ActorContext::Metadata(). Pure.
#pragma once

#include "troupe/actors/calls/call.h"
#include "troupe/actors/credentials.h"

namespace troupe {

// Returns the metadata that were `sent`, with kDirectCaller set only if the client that they name
// has made this very call. Calls inherit metadata, so an actor may have passed that entry on.
// `call` may be null if no client has made it.
inline CallMetadata MetadataForMethod(const CallMetadata& sent, const InboundCall* call) {
  const auto has = [&sent](const char* key) { return !sent.Find(key).empty(); };
  if (!has(kUser) && !has(kCertificate) && !has(kPrincipalName)) return sent;
  const bool by_client = call != nullptr && !call->header().by_actor &&
                         !std::holds_alternative<ActorCall>(call->header().id);
  return sent.With(kDirectCaller, by_client ? "true" : "");
}

}  // namespace troupe
