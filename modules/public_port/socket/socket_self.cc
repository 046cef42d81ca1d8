#include "troupe/public_port/socket/socket_self.h"

#include <utility>

namespace troupe {

void SocketSelf::Answer(uint64_t id, std::string_view results) {
  ChargeBytes(results.size());
  endpoint.Send({R"({"type":"result","id":)", std::to_string(id), R"(,"results":)", results, "}"});
}

void SocketSelf::Refuse(uint64_t id, HttpReply problem) {
  using enum websocket::CloseCode;
  // The client would take this answer as final, although a new token helps.
  if (id != 0 && CloseIfExpired()) return;
  problem = worker.refusals.ForPublic(std::move(problem), "a message on a socket", client());
  const std::string of = id == 0 ? std::string() : absl::StrCat("\"id\":", id, ",");
  endpoint.Send({R"({"type":"error",)", of, R"("problem":)", problem.body, "}"});
  const bool passes = problem.status == 429 || problem.status >= 500;
  if (id == 0)
    endpoint.Close(passes ? kTryAgain : kPolicyViolation, StatusText(problem.status).cStr());
}

void SocketSelf::Refuse(const SocketMessage& request, HttpReply problem) {
  Refuse(request.id, request.retried ? MayHaveRun(problem) : std::move(problem));
}

bool SocketSelf::CloseIfExpired() {
  if (endpoint.closed()) return true;
  if (const char* why = user ? worker.users.WhyVoid(*user) : nullptr)
    Refuse(0, Logged({PublicReason::kExpiredToken, absl::StrCat("the token ", why)}));
  return endpoint.closed();
}

void SocketSelf::ChargeBytes(size_t bytes) {
  worker.limits.ChargeBytes(worker.self.Now(), owner, bytes);
}

HttpReply MayHaveRun(const HttpReply& problem) {
  return Problem(
      503,
      absl::StrCat("the call may have run on an earlier connection; its retry got status ",
                   problem.status),
      "disconnected");
}

}  // namespace troupe
