// Refusals: the one way in which the public port says no. Each refusal is counted in the metric
// troupe_public_refused_total, and logged with the setting that would change it.
//
// The client and the operator learn different things. A stranger must not find out which types and
// methods exist, but the developer must be able to tell a misspelt name from a forgotten rule.
//
// To add a reason, give it an enumerator, a row in refusals.cc, and a row in docs/guide/public.md.
#pragma once

#include <array>
#include <atomic>
#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "troupe/http/server/http_message.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/log_throttle.h"

namespace troupe {

enum class PublicReason : uint8_t {
  // The connection, or the form of a request.
  kTls,
  kHost,
  kOrigin,
  kNoUpgrade,
  kMalformed,
  kTooLarge,
  kTooSlow,
  // Tokens.
  kNoToken,
  kBadToken,
  kExpiredToken,
  // Names and rules.
  kUnknownPath,
  kUnknownType,
  kUnknownMethod,
  kNoRule,
  kForbidden,
  kBanned,
  kKicked,
  // Limits.
  kUserRate,
  kAddressRate,
  kUserConnections,
  kAddressConnections,
  kPortFull,
  kEvicted,
  kBuffers,
  kOpenCalls,
  kSubscriptions,
  kSubscriptionsFull,
  kRuleLimit,
  kFanOut,
  kStorageQuota,
  // Trouble of the node.
  kUnchecked,
  kOverloaded,
  kNotReady,  // Stays the last.
};
inline constexpr size_t kPublicReasons = static_cast<size_t>(PublicReason::kNotReady) + 1;

const char* NameOf(PublicReason reason);     // In the log and the metric, such as "user-rate".
const char* SettingOf(PublicReason reason);  // Such as "public-user-rate". Empty if there is none.

struct Refusal {
  PublicReason reason = PublicReason::kNotReady;
  std::string why = {};     // For the client. For a 404 it is replaced by one text for all reasons.
  std::string detail = {};  // For the log, in place of `why`. Never put a token or parameters here.
  absl::Duration wait = absl::Seconds(1);  // For the header Retry-After.
};

// The error for a token contains these words if a newer token of the same login would do.
inline constexpr char kTokenExpired[] = "has expired";

// Who is refused. Either may be empty.
struct RefusedClient {
  std::string_view user = {};
  std::string_view address = {};
};

// What the event loops of a node share. Thread-safe.
struct RefusalCounts {
  std::array<std::atomic<uint64_t>, kPublicReasons> by_reason = {};
  // Lines in ten seconds. Each reason has its own, so that a flood does not hide other reasons.
  EventThrottles lines{3};
};

// For one event loop only. Its arguments outlive it.
class Refusals {
 public:
  Refusals(Host& host, RefusalCounts& counts) : host_(host), counts_(counts) {}

  // Counts and logs a refusal, and returns the answer for the client.
  HttpReply Refuse(const Refusal& refusal, RefusedClient client);
  // Only counts and logs, for a client that gets no answer: it is slowed down or disconnected.
  void Note(const Refusal& refusal, RefusedClient client, uint64_t times = 1);

  // Refuse() for an error of PublicUsers::Identify().
  HttpReply OfToken(const kj::Exception& error, RefusedClient client);
  // Refuse() for an error of PublicUsers::Check() or WhileAllowed().
  HttpReply OfRules(const kj::Exception& error, RefusedClient client);

  // Every answer passes here once, on its way out. This notes the refusals of the code that both
  // ports share, such as a malformed request or an overloaded cluster. It also moves the words of
  // an internal error, which may name nodes, other actors and code, from the answer to the log. An
  // error that the method declares stays. `what` says what was asked for, such as a path.
  HttpReply ForPublic(HttpReply reply, std::string_view what, RefusedClient client);

 private:
  Host& host_;
  RefusalCounts& counts_;
};

// Returns the answer to a refusal, without counting it.
HttpReply ProblemOf(const Refusal& refusal);
Refusal NotReady();

}  // namespace troupe
