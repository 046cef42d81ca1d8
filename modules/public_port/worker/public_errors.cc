#include "troupe/public_port/worker/public_errors.h"

#include "troupe/rpc/status.h"
#include "troupe/runtime/tls/strangers.h"

namespace troupe {
namespace {

const char* PublicWordsFor(unsigned status, ErrorCode code) {
  if (code == ErrorCode::kResultGone) return "the call has run, but its answer is no longer kept";
  if (status == 401 || status == 403) return "the call is not allowed";
  if (status == 503) return "the service cannot answer now: try again";
  if (status == 504) return "the call got no answer in time, and may still run";
  return "the call has failed inside the service";
}

}  // namespace

HttpReply NotPublic() { return Problem(404, "there is no such public path, method or topic"); }

HttpReply NotReady() {
  return Problem(503, "this server is not ready: try another one", "disconnected");
}

HttpReply ProblemOf(const PublicLimits::Refusal& refusal) {
  auto reply =
      Problem(refusal.limit == PublicLimits::kOfPort ? 503 : 429, refusal.why, "overloaded");
  reply.retry_after = refusal.wait;
  return reply;
}

HttpReply RefusalByRules(const kj::Exception& error) {
  if (error.getType() == kj::Exception::Type::UNIMPLEMENTED) return NotPublic();
  HttpReply reply = ProblemOf(error, false);
  reply.cause = nullptr;
  return reply;
}

HttpReply ForPublic(Host& host, HttpReply reply) {
  if (reply.cause == nullptr) return reply;
  const kj::Exception& cause = *reply.cause;
  StrangerLog(host).Info("a public call has failed", {{"reason", Words(cause)}});
  return Problem(reply.status, PublicWordsFor(reply.status, ErrorCodeOf(cause)), reply.kind);
}

}  // namespace troupe
