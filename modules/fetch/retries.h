// The rules by which methods and workflows retry a request: what an answer means, and when the next
// attempt may begin.
//
// Pure. Times are the cluster's. Sources: IETF draft "The Idempotency-Key HTTP Header Field";
// Stripe's documentation, "Idempotent requests" and "Advanced error handling".
#pragma once

#include <cstdint>
#include <optional>

#include "absl/time/time.h"
#include "troupe/fetch/retry_policy.h"
#include "troupe/fetch/web_request.h"

namespace troupe {

inline constexpr char kIdempotencyKeyHeader[] = "Idempotency-Key";

bool HasEffect(const WebRequest& request);

// Whether work outside the cluster was done. Workflows store these numbers.
enum class OutsideEffect : uint16_t { kUnknown, kTaken, kNone };

// How one attempt has ended.
struct WebAttempt {
  std::optional<WebAnswer> answer;
  // How often it has left. libcurl sends it again if a reused connection turns out to be closed.
  uint32_t sendings = 0;
  enum class Trouble : uint8_t {
    kNone,
    kBroken,    // The service cannot be reached, or has hung up.
    kLate,      // The attempt has timed out.
    kHopeless,  // The request is malformed, or the answer is too large.
  } trouble = Trouble::kNone;
  std::string error = {};  // If there is no answer. It names the service as WithoutSecrets() does.
};

// What is known about the attempts before the present one.
struct EarlierAttempts {
  uint32_t failures = 0;
  bool may_have_left = false;  // One of them may have made the service work.
  absl::Time first = absl::InfiniteFuture();
};

struct Retry {
  absl::Duration least_pause = absl::ZeroDuration();
  bool still_working = false;  // The service is busy with an earlier attempt.
};

struct AttemptVerdict {
  OutsideEffect effect;        // Of all attempts so far together.
  std::optional<Retry> retry;  // Set if another attempt may end otherwise.
  bool says_final = false;     // The answer itself says that no attempt will.
};

AttemptVerdict JudgeAttempt(const WebAttempt& attempt, const EarlierAttempts& earlier,
                            absl::Time now);

// Returns when the service may begin to forget a key that it has first got at `first`.
absl::Time EndOfKey(absl::Time first, absl::Duration key_lifetime);
// Returns the time from which no attempt may begin.
absl::Time EndOfAttempts(const RetryPolicy& policy, const EarlierAttempts& earlier);
// Returns when the next attempt is due, which is at most EndOfAttempts(), or nothing if there is
// none. `so_far` includes the one that has just failed. `chance` is from 0 to 1.
std::optional<absl::Time> NextAttempt(const RetryPolicy& policy, const EarlierAttempts& so_far,
                                      const Retry& retry, absl::Time now, double chance);

// The errors of attempts that must not begin.
inline constexpr char kNotSentAgain[] =
    "the request may have been sent before a failover, and may not be retried, so its outcome is "
    "unknown";
inline constexpr char kNotSentByCopy[] =
    "this cluster is a copy, and does not send what was recorded before its restore";
inline constexpr char kTooLateToSend[] =
    "its time for attempts is over, so it is not tried again, and its outcome is unknown";

}  // namespace troupe
