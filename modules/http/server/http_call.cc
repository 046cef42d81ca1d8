#include "troupe/http/server/http_call.h"

#include <openssl/sha.h>

#include <cstring>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/ticket_key.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kIdempotencyKeyBytesMax = 256;

// Returns the call id for a request with this idempotency key. The id also depends on the caller's
// credentials. Otherwise, a caller could send the key of another caller, and get that caller's
// answer.
Id128 IdOf(const std::string& key, const CallMetadata& metadata) {
  std::string text = key;
  const CallMetadata credentials = Credentials(metadata);
  for (const auto& [name, value] : credentials.entries()) {
    text.append(1, '\0').append(name).append(1, '\0').append(value);
  }
  unsigned char digest[SHA256_DIGEST_LENGTH];
  SHA256(reinterpret_cast<const unsigned char*>(text.data()), text.size(), digest);
  Id128 out;
  std::memcpy(&out.hi, digest, sizeof out.hi);
  std::memcpy(&out.lo, digest + sizeof out.hi, sizeof out.lo);
  return out;
}

}  // namespace

CallOptions OptionsOf(const HttpRequest& request, const Identify& identify) {
  CallMetadata metadata;
  if (!request.token.empty()) metadata = metadata.With(kAuthorization, request.token);
  if (!request.traceparent.empty()) metadata = metadata.With(kTraceparent, request.traceparent);
  CallOptions options{
      .deadline = request.timeout, .metadata = identify(metadata), .fail_fast = !request.timeout};
  if (request.idempotency_key.size() > kIdempotencyKeyBytesMax) {
    kj::throwFatalException(Failed(absl::StrCat("header Idempotency-Key: expected at most ",
                                                kIdempotencyKeyBytesMax, " bytes")));
  }
  if (!request.idempotency_key.empty()) {
    options.id = IdOf(request.idempotency_key, options.metadata);
  }
  return options;
}

std::optional<HttpReply> WhyNotCalled(const HttpRequest& request, const std::string& body,
                                      const TypeSchema& type, const TypeSchema::Method* method) {
  if (method == nullptr) {
    std::vector<std::string> names;
    for (const auto& [name, one] : type.methods()) names.push_back(name);
    // The ticket is not checked yet.
    if (TicketKey::Decode(request.path[2])) names = {"those that the ref allows"};
    return Problem(404, absl::StrCat("type ", type.name(), " has no method ", request.path[3],
                                     "; expected one of ", absl::StrJoin(names, ", ")));
  }
  if (!request.reads() && !request.is_webhook() && !request.query.empty()) {
    return Problem(400, absl::StrCat("the parameters of a POST are in its body, as JSON; the query "
                                     "cannot have ",
                                     request.query.front().first));
  }
  if (!body.empty() && !request.is_webhook() &&
      !absl::StartsWithIgnoreCase(request.content_type, "application/json")) {
    return Problem(415, absl::StrCat("header Content-Type: expected application/json, got \"",
                                     request.content_type, "\""));
  }
  return std::nullopt;
}

}  // namespace troupe
