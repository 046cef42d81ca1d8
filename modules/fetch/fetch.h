// Fetch(): sends an HTTP request from an actor to a service outside the cluster, and waits for the
// answer. No thread is blocked meanwhile.
//
//   auto paying = Fetch(context(), {.url = "https://pay.example/charges", .body = json});
//   const WebAnswer paid = co_await paying;
//
// The request carries a header Idempotency-Key. If the method runs again after a failover, or if
// the request is repeated, the key is the same, so the service can do its work once
// (docs/protocol.md P6.6). After a failover, the very same request may get its answer from the
// journal (docs/channels.md C15).
#pragma once

#include "troupe/actors/actor.h"
#include "troupe/fetch/web_request.h"

namespace troupe {

// Resolves to the answer, whatever its status is. Rejects as WebClient::Send() does (web_client.h).
// Cannot be called in a call that is part of a transaction.
NamedTask<WebAnswer> Fetch(ActorContext& context, WebRequest request);

}  // namespace troupe
