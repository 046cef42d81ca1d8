#include "troupe/public_port/limits/refusals.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/tls/strangers.h"

namespace troupe {
namespace {

constexpr size_t kRefusalValueBytesMax = 512;  // A client chooses much of what is logged.

struct RefusalRow {
  PublicReason reason;
  const char* name;
  unsigned status;
  const char* setting;
  // A warning is for what the operator or the developer should look at. The other reasons are
  // everyday life on the internet.
  LogLevel level;
};

constexpr RefusalRow kRefusalRows[] = {
    {PublicReason::kTls, "tls", 400, "public-cert", LogLevel::kInfo},
    {PublicReason::kHost, "host", 403, "public-hosts", LogLevel::kWarning},
    {PublicReason::kOrigin, "origin", 403, "public-origins", LogLevel::kWarning},
    {PublicReason::kNoUpgrade, "no-upgrade", 426, "", LogLevel::kWarning},
    {PublicReason::kMalformed, "malformed", 400, "", LogLevel::kInfo},
    {PublicReason::kTooLarge, "too-large", 413, "public-body-bytes", LogLevel::kWarning},
    {PublicReason::kTooSlow, "too-slow", 408, "", LogLevel::kInfo},

    {PublicReason::kNoToken, "no-token", 401, "public-rules", LogLevel::kInfo},
    {PublicReason::kBadToken, "bad-token", 401, "", LogLevel::kInfo},
    {PublicReason::kExpiredToken, "expired-token", 401, "", LogLevel::kInfo},

    {PublicReason::kUnknownPath, "unknown-path", 404, "public-pages", LogLevel::kInfo},
    {PublicReason::kUnknownType, "unknown-type", 404, "", LogLevel::kWarning},
    {PublicReason::kUnknownMethod, "unknown-method", 404, "", LogLevel::kWarning},
    {PublicReason::kNoRule, "no-rule", 404, "public-rules", LogLevel::kWarning},
    {PublicReason::kForbidden, "forbidden", 403, "public-rules", LogLevel::kInfo},
    {PublicReason::kBanned, "banned", 403, "", LogLevel::kInfo},
    {PublicReason::kKicked, "kicked", 403, "", LogLevel::kInfo},

    {PublicReason::kUserRate, "user-rate", 429, "public-user-rate", LogLevel::kWarning},
    {PublicReason::kAddressRate, "address-rate", 429, "public-address-rate", LogLevel::kWarning},
    {PublicReason::kUserConnections, "user-connections", 429, "public-user-connections",
     LogLevel::kWarning},
    {PublicReason::kAddressConnections, "address-connections", 429, "public-address-connections",
     LogLevel::kWarning},
    {PublicReason::kPortFull, "port-full", 503, "public-connections", LogLevel::kWarning},
    {PublicReason::kEvicted, "evicted", 503, "public-connections", LogLevel::kWarning},
    {PublicReason::kBuffers, "buffers-full", 503, "memory", LogLevel::kWarning},
    {PublicReason::kOpenCalls, "open-calls", 429, "", LogLevel::kWarning},
    {PublicReason::kSubscriptions, "subscriptions", 429, "", LogLevel::kWarning},
    {PublicReason::kSubscriptionsFull, "subscriptions-full", 429, "memory", LogLevel::kWarning},
    {PublicReason::kRuleLimit, "rule-limit", 429, "public-rules", LogLevel::kInfo},
    {PublicReason::kFanOut, "fan-out", 429, "public-fan-out-rate", LogLevel::kWarning},
    {PublicReason::kStorageQuota, "storage-quota", 507, "", LogLevel::kWarning},

    {PublicReason::kUnchecked, "unchecked", 503, "", LogLevel::kWarning},
    {PublicReason::kOverloaded, "overloaded", 503, "", LogLevel::kWarning},
    {PublicReason::kNotReady, "not-ready", 503, "", LogLevel::kInfo},
};

constexpr bool HasARowForEachReason() {
  for (size_t i = 0; i < std::size(kRefusalRows); ++i) {
    if (static_cast<size_t>(kRefusalRows[i].reason) != i) return false;
  }
  return std::size(kRefusalRows) == kPublicReasons;
}
static_assert(HasARowForEachReason(), "the rows must have the order of PublicReason");

const RefusalRow& RowOf(PublicReason reason) { return kRefusalRows[static_cast<size_t>(reason)]; }

// Returns the reason for a status that the HTTP parser or the JSON reader gives.
std::optional<PublicReason> ReasonOfBadForm(unsigned status) {
  if (status == 408) return PublicReason::kTooSlow;
  if (status == 413) return PublicReason::kTooLarge;
  if (status == 426) return PublicReason::kNoUpgrade;
  for (const unsigned malformed : {400u, 405u, 415u, 417u, 431u, 505u}) {
    if (status == malformed) return PublicReason::kMalformed;
  }
  return std::nullopt;
}

// Returns what a client may read in place of the words of an internal error.
const char* PublicWordsFor(unsigned status, ErrorCode code) {
  if (code == ErrorCode::kResultGone) return "the call has run, but its answer is no longer kept";
  if (status == 401 || status == 403) return "the call is not allowed";
  if (status == 503) return "the service cannot answer now: try again";
  if (status == 504) return "the call got no answer in time, and may still run";
  return "the call has failed inside the service";
}

}  // namespace

const char* NameOf(PublicReason reason) { return RowOf(reason).name; }
const char* SettingOf(PublicReason reason) { return RowOf(reason).setting; }

Refusal NotReady() {
  return {PublicReason::kNotReady, "this server is not ready: try another one"};
}

HttpReply ProblemOf(const Refusal& refusal) {
  const unsigned status = RowOf(refusal.reason).status;
  if (status == 404) return Problem(404, "there is no such public path, method or topic");
  const char* kind = refusal.reason == PublicReason::kNotReady ? "disconnected"
                     : status == 429 || status == 503          ? "overloaded"
                                                               : "";
  HttpReply reply = Problem(status, refusal.why, kind);
  reply.body.insert(reply.body.size() - 1,
                    absl::StrCat(R"(,"reason":")", NameOf(refusal.reason), "\""));
  reply.retry_after = refusal.wait;
  return reply;
}

HttpReply Refusals::Refuse(const Refusal& refusal, RefusedClient client) {
  HttpReply reply = ProblemOf(refusal);
  if (!ReasonOfBadForm(reply.status)) Note(refusal, client);  // Otherwise ForPublic() notes it.
  return reply;
}

void Refusals::Note(const Refusal& refusal, RefusedClient client, uint64_t times) {
  const RefusalRow& row = RowOf(refusal.reason);
  counts_.by_reason[static_cast<size_t>(refusal.reason)] += times;
  const auto not_logged = counts_.lines.Admit(row.name, host_.clock().Now());
  if (!not_logged) return;
  std::vector<LogField> fields;
  const auto add = [&fields](const char* key, std::string_view value) {
    if (!value.empty()) fields.emplace_back(key, value.substr(0, kRefusalValueBytesMax));
  };
  add("reason", row.name);
  add("why", refusal.detail.empty() ? refusal.why : refusal.detail);
  add("setting", row.setting);
  add("user", client.user);
  add("address", client.address);
  if (*not_logged > 0) fields.emplace_back("not_logged", *not_logged);
  const Log log = host_.log().With(std::move(fields));
  constexpr char kEvent[] = "the public port refuses";
  row.level == LogLevel::kWarning ? log.Warning(kEvent) : log.Info(kEvent);
}

HttpReply Refusals::OfToken(const kj::Exception& error, RefusedClient client) {
  if (ErrorCodeOf(error) != ErrorCode::kNeedsToken) return OfRules(error, client);
  const std::string why = Words(error);
  const bool expired = absl::StrContains(why, kTokenExpired);
  return Refuse({expired ? PublicReason::kExpiredToken : PublicReason::kBadToken, why}, client);
}

HttpReply Refusals::OfRules(const kj::Exception& error, RefusedClient client) {
  using enum PublicReason;
  PublicReason reason = kUnchecked;
  if (error.getType() == kj::Exception::Type::UNIMPLEMENTED) reason = kNoRule;
  if (ErrorCodeOf(error) == ErrorCode::kNotAllowed) reason = kForbidden;
  if (ErrorCodeOf(error) == ErrorCode::kNeedsToken)
    reason = client.user.empty() ? kNoToken : kExpiredToken;
  return Refuse({reason, Words(error)}, client);
}

HttpReply Refusals::ForPublic(HttpReply reply, std::string_view what, RefusedClient client) {
  if (const auto reason = ReasonOfBadForm(reply.status)) {
    // The words of the answer may quote a password, so only the client gets them.
    const char* hint =
        reply.status == 426 ? ": a proxy must pass on the headers Upgrade and Connection" : "";
    Note({*reason, absl::StrCat("status ", reply.status, " for ", std::string(what), hint)},
         client);
  }
  if (reply.cause == nullptr) return reply;
  const kj::Exception& cause = *reply.cause;
  if (ErrorCodeOf(cause) == ErrorCode::kOverStorageQuota) {
    // Not 503, because clients retry that, and a retry does not help.
    return Refuse({PublicReason::kStorageQuota,
                   "you have stored more than your share: delete something first", Words(cause)},
                  client);
  }
  if (reply.status == 503 && !IsFromCallee(cause)) {
    Note({PublicReason::kOverloaded, Words(cause)}, client);
  } else {
    StrangerLog(host_).Info("a public call has failed", {{"reason", Words(cause)}});
  }
  HttpReply shown =
      Problem(reply.status, PublicWordsFor(reply.status, ErrorCodeOf(cause)), reply.kind);
  AddErrorCode(cause, shown);
  return shown;
}

}  // namespace troupe
