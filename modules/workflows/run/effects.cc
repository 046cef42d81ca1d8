#include "troupe/workflows/run/effects.h"

#include "troupe/runtime/backoff.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/host.h"

namespace troupe::workflows {
namespace {

// The replicas do not know of attempts. So a workflow with one is due this often, in case it was
// lost. Further attempts share that time until half of it has passed, because each new time changes
// the actor's tree and the shard's index.
constexpr int64_t kAttemptLeaseNanoseconds = 2'000'000'000;

// A service that fails now and then rarely does so three times in a row.
constexpr uint32_t kFailuresWorthShowing = 3;
constexpr absl::Duration kAttemptTakes = absl::Minutes(5);  // Few timeouts are longer.

Attempted GivenUp(bool may_have_begun) {
  return {.effect = may_have_begun ? Effect::kUnknown : Effect::kNone,
          .error = std::make_shared<Error>(Failed(
              "it was given up, because the workflow no longer needs it", kWorkflowCancelled))};
}

}  // namespace

void Effects::Add(uint32_t number, Open effect) {
  queue_.emplace(effect.step.due, number);
  entries_.emplace(number, Entry{std::move(effect)});
}

void Effects::GiveUp(uint32_t number) {
  Entry& entry = entries_.at(number);
  entry.given_up = true;
  if (queue_.erase({entry.step.due, number}) > 0) queue_.emplace(entry.step.due = 0, number);
}

void Effects::Remove(uint32_t number) {
  queue_.erase({entries_.at(number).step.due, number});
  entries_.erase(number);
}

int64_t Effects::NextDue(int64_t now) {
  const int64_t first = queue_.empty() ? kNever : queue_.begin()->first;
  if (running_ == 0 && first > now) return first;
  if (lease_end_ < now + kAttemptLeaseNanoseconds / 2 ||
      lease_end_ > now + kAttemptLeaseNanoseconds)
    lease_end_ = now + kAttemptLeaseNanoseconds;
  const auto later = queue_.upper_bound({now, kNoStep});
  return std::min(lease_end_, later == queue_.end() ? kNever : later->first);
}

void Effects::StartDue(Owner& owner) {
  const int64_t now = queue_.empty() ? 0 : absl::ToUnixNanos(owner.Now());
  while (!queue_.empty() && queue_.begin()->first <= now) {
    const uint32_t number = queue_.extract(queue_.begin()).value().second;
    Entry& entry = entries_.at(number);
    ++running_;
    if (entry.given_up) {
      End(number, entry, GivenUp(entry.may_have_begun));
    } else {
      entry.attempting = MakeAttempt(owner, number, entry).AsPromise();
    }
  }
}

Task<void> Effects::MakeAttempt(Owner& owner, uint32_t number, Entry& entry) {
  auto step_is_safe = owner.StepsAreSafe();
  co_await step_is_safe;
  auto attempt = kj::evalNow([&]() -> kj::Promise<Attempted> {
    if (entry.given_up) return GivenUp(entry.may_have_begun);
    return entry.attempt(owner.host(), entry.key,
                         {entry.step.failures, std::exchange(entry.may_have_begun, true)});
  });
  auto outcome = co_await Settled(attempt);
  Attempted attempted;
  if (outcome.ok()) {
    attempted = std::move(outcome.value());
  } else {
    attempted.effect = Effect::kUnknown;
    attempted.error = std::make_shared<Error>(kj::cp(outcome.error()));
    if (attempted.error->kind() != ErrorKind::kFailed) attempted.retry_after = absl::Duration();
  }
  End(number, entry, std::move(attempted));
  owner.OnAttemptEnd(id_);
}

void Effects::End(uint32_t number, Entry& entry, Attempted attempted) {
  entry.ended = std::move(attempted);
  ended_.push_back(number);
}

// Returns nothing if the attempt that has just ended is the last one.
std::optional<int64_t> Effects::NextAttempt(Owner& owner, const Entry& entry) const {
  const RetryPolicy& policy = entry.policy;
  const std::optional<absl::Duration> least = entry.ended->retry_after;
  if (!least || entry.step.failures + 1 >= policy.attempts_max) return std::nullopt;
  const absl::Time now = owner.Now();
  if (now + *least >= absl::FromUnixNanos(entry.step.began) + policy.give_up_after)
    return std::nullopt;
  const Backoff backoff{std::max(policy.pause_min, absl::Milliseconds(1)), policy.pause_max};
  const absl::Duration pause =
      backoff.Doubled(entry.step.failures) * (0.5 + owner.host().random().Unit() / 2);
  return absl::ToUnixNanos(now + std::max(pause, *least));
}

void Effects::Store(Owner& owner, Histories& histories) {
  if (ended_.empty()) return;
  Record record = histories.Find(id_).value();
  for (const uint32_t number : std::exchange(ended_, {})) {
    Entry& entry = entries_.at(number);
    --running_;
    entry.attempting = nullptr;
    if (entry.given_up && entry.ended->retry_after) entry.ended = GivenUp(true);
    const std::optional<int64_t> next = NextAttempt(owner, entry);
    Attempted ended = *std::exchange(entry.ended, std::nullopt);
    if (ended.effect == Effect::kNone) entry.may_have_begun = false;
    if (!next) {
      if (entry.step.failures >= kFailuresWorthShowing)
        owner.NoteFailing(id_, number, entry.step, absl::InfinitePast());
      histories.Add(id_, record,
                    ended.error ? Input::Error(number, *ended.error, ended.effect)
                                : Input::Value(number, std::move(ended.value), ended.effect),
                    owner.Now());
      continue;
    }
    Step& step = entry.step;
    queue_.emplace(step.due = *next, number);
    step.value = EncodeError(*ended.error);
    if (++step.failures >= 5)
      owner.Warn("an effect of a workflow keeps failing", id_, Describe(step));
    if (step.failures >= kFailuresWorthShowing)
      owner.NoteFailing(id_, number, step, absl::FromUnixNanos(*next) + kAttemptTakes);
    histories.Write(id_, number, step);
    record.due = absl::ToUnixNanos(owner.Now());  // A turn finds out what it waits for now.
    histories.Write(id_, record);
  }
}

}  // namespace troupe::workflows
