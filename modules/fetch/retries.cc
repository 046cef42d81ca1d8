#include "troupe/fetch/retries.h"

#include <algorithm>
#include <initializer_list>

#include "absl/strings/match.h"
#include "troupe/runtime/backoff.h"

namespace troupe {
namespace {

// Returns the value of the first of these headers that says true or false.
std::optional<bool> TruthIn(const WebAnswer& answer, std::initializer_list<const char*> names) {
  for (const char* name : names) {
    const std::string value(FindHeader(answer.headers, name));
    if (absl::EqualsIgnoreCase(value, "true")) return true;
    if (absl::EqualsIgnoreCase(value, "false")) return false;
  }
  return std::nullopt;
}

// A service gives these statuses before it looks at the key, so they say nothing about an earlier
// attempt.
bool IsBlind(unsigned status) {
  return status == 401 || status == 403 || status == 404 || status == 409 || status == 429;
}

AttemptVerdict JudgeAnswer(const WebAnswer& answer, bool may_have_left, absl::Time now) {
  const unsigned status = answer.status;
  if (status < 400) return {OutsideEffect::kTaken, std::nullopt};
  // A stored answer is that of the first attempt, and each further one would get it again.
  const bool is_stored =
      TruthIn(answer, {"Idempotent-Replayed", "Idempotency-Replayed"}).value_or(false);
  const std::optional<bool> advice = TruthIn(answer, {"Stripe-Should-Retry", "X-Should-Retry"});
  const bool still_working = status == 409 && may_have_left && !is_stored;
  const bool is_unknown =
      status >= 500 || status == 408 || (may_have_left && IsBlind(status) && !is_stored);
  const OutsideEffect effect = is_unknown ? OutsideEffect::kUnknown : OutsideEffect::kNone;
  if (!advice.value_or(!is_stored)) return {effect, std::nullopt, true};
  if (!advice && !still_working && !SaysTryLater(answer)) return {effect, std::nullopt};
  return {effect, Retry{RetryAfter(answer, now).value_or(absl::ZeroDuration()), still_working}};
}

}  // namespace

// The methods are those that RFC 9110 calls safe.
bool HasEffect(const WebRequest& request) {
  const std::string method = MethodOf(request);
  return !request.read_only && method != "GET" && method != "HEAD" && method != "OPTIONS";
}

AttemptVerdict JudgeAttempt(const WebAttempt& attempt, const EarlierAttempts& earlier,
                            absl::Time now) {
  if (attempt.answer)
    return JudgeAnswer(*attempt.answer, earlier.may_have_left || attempt.sendings > 1, now);
  const bool has_left = earlier.may_have_left || attempt.sendings > 0;
  const OutsideEffect effect = has_left ? OutsideEffect::kUnknown : OutsideEffect::kNone;
  if (attempt.trouble == WebAttempt::Trouble::kHopeless) return {effect, std::nullopt};
  return {effect, Retry()};
}

// The margin is for the time that an attempt takes to arrive, and for the service's clock.
absl::Time EndOfKey(absl::Time first, absl::Duration key_lifetime) {
  return first + (key_lifetime - std::min(key_lifetime / 10, absl::Minutes(1)));
}

absl::Time EndOfAttempts(const RetryPolicy& policy, const EarlierAttempts& earlier) {
  if (earlier.first == absl::InfiniteFuture()) return earlier.first;
  const absl::Time end = earlier.first + policy.give_up_after;
  return earlier.may_have_left ? std::min(end, EndOfKey(earlier.first, policy.key_lifetime)) : end;
}

std::optional<absl::Time> NextAttempt(const RetryPolicy& policy, const EarlierAttempts& so_far,
                                      const Retry& retry, absl::Time now, double chance) {
  const absl::Time end = EndOfAttempts(policy, so_far);
  if (so_far.failures >= policy.attempts_max || now + retry.least_pause >= end) return std::nullopt;
  const Backoff backoff{std::max(policy.pause_min, absl::Milliseconds(1)), policy.pause_max};
  absl::Duration pause = backoff.Doubled(so_far.failures - 1);
  // A service that works is healthy, so its answer is fetched soon after it is ready.
  if (retry.still_working) pause = std::min(pause, std::max(backoff.min, (now - so_far.first) / 4));
  return std::min(end, now + std::max(pause * (0.5 + chance / 2), retry.least_pause));
}

}  // namespace troupe
