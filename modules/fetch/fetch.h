// Fetch(): sends an HTTP request from an actor to a service outside the cluster, and waits for the
// answer. No thread is blocked meanwhile.
//
//   auto paying = Fetch(context(), {.url = "https://pay.example/charges", .body = json});
//   const WebAnswer paid = co_await paying;
//
// A request that is no read is an effect of the method (docs/guarantee.md). It carries a header
// Idempotency-Key, which is the same in every retry and in a replay after a failover, so the
// service can do its work once. If its answer has been recorded, a replay does not send it again.
#pragma once

#include <optional>

#include "troupe/actors/actor.h"
#include "troupe/fetch/retry_policy.h"
#include "troupe/fetch/web_request.h"
#include "troupe/json/json.h"

namespace troupe {

// Resolves to the answer, whatever its status is. Rejects if there is none, or if the last one says
// nothing about an earlier attempt. The outcome is then unknown.
//
// With a `policy` or WebRequest::give_up_after, it retries as these say. Otherwise it retries for
// the request's `timeout`, and beyond that while the service says that it is still working. But if
// the method has an effect, counting this request, and no client waits for it, it retries for a
// day: in one-way calls, reminders and notices, and in the calls that they await.
//
// Throws FAILED in a call that is part of a transaction. Timers, OnActivate(), OnDeactivate() and
// $readOnly methods may only send reads.
Task<WebAnswer> Fetch(const ActorContext& context, WebRequest request,
                      std::optional<RetryPolicy> policy = std::nullopt);

}  // namespace troupe
