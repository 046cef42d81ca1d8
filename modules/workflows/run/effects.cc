#include "troupe/workflows/run/effects.h"

#include "troupe/fetch/web_client.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/host.h"
#include "troupe/workflows/step_details.h"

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

// Returns true if the step has changed.
bool NoteAnswer(uint32_t number, Attempted& ended, Step& step) {
  if (ended.status == 0 || step.details.empty()) return false;
  StepDetails details = StepDetails::Decode(step.details);
  details.status = ended.status;
  details.answer = std::move(ended.answer);
  step.details = details.Encode(number);
  return true;
}

}  // namespace

// The limits count from the first attempt, and so do not hold for it.
EarlierAttempts Effects::Entry::earlier() const {
  const bool has_tried = may_have_begun || step.failures > 0;
  return {step.failures, may_have_begun,
          has_tried ? absl::FromUnixNanos(step.began) : absl::InfiniteFuture()};
}

void Effects::Add(uint32_t number, Open effect) {
  if (effect.step.link == kNothingHasLeft) effect.may_have_begun = false;
  queue_.emplace(effect.step.due, number);
  failing_ += effect.step.failures >= kFailuresWorthShowing;
  entries_.emplace(number, Entry{std::move(effect)});
}

void Effects::GiveUp(uint32_t number) {
  Entry& entry = entries_.at(number);
  entry.given_up = true;
  if (!entry.stops()) return;
  entry.leaves_queue.Fulfill();
  if (queue_.erase({entry.step.due, number}) > 0) queue_.emplace(entry.step.due = 0, number);
}

void Effects::NeedAnswer(uint32_t number) {
  if (const auto found = entries_.find(number); found != entries_.end())
    found->second.needs_answer = true;
}

void Effects::NeedNoAnswers() {
  for (auto& [number, entry] : entries_) {
    if (std::exchange(entry.needs_answer, false) && entry.given_up) GiveUp(number);
  }
}

void Effects::EndPauses() {
  for (const auto& [due, number] : std::exchange(queue_, {}))
    queue_.emplace(entries_.at(number).step.due = 0, number);
}

void Effects::Remove(uint32_t number) {
  failing_ -= entries_.at(number).step.failures >= kFailuresWorthShowing;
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
    if (std::optional<Attempted> why = WhyNoAttempt(owner, entry)) {
      End(number, entry, *std::move(why));
    } else {
      entry.attempting = MakeAttempt(owner, number, entry).AsPromise();
    }
  }
}

// Returns how an effect ends whose next attempt must not begin.
std::optional<Attempted> Effects::WhyNoAttempt(Owner& owner, const Entry& entry) const {
  if (entry.stops()) return GivenUp(entry.may_have_begun);
  const auto ended = [&entry](kj::Exception error) {
    return Attempted{.effect = entry.may_have_begun ? Effect::kUnknown : Effect::kNone,
                     .error = std::make_shared<Error>(kj::mv(error))};
  };
  if (WebClient::Of(owner.host()).IsOfOriginal(absl::FromUnixNanos(entry.step.began)))
    return ended(Failed(kNotSentByCopy));
  if (owner.Now() < EndOfAttempts(entry.policy, entry.earlier())) return std::nullopt;
  return ended(entry.step.failures > 0 ? DecodeError(entry.step.value) : Failed(kTooLateToSend));
}

// A first attempt may wait for hours. Its step says so meanwhile, so that a failover does not make
// its outcome unknown. The wait ends early if the effect is given up.
Task<kj::Own<WebPlace>> Effects::WaitForPlace(Owner& owner, uint32_t number, Entry& entry) {
  auto placed = entry.attempt.wait_for_place(owner.host());
  if (placed.Returned() != nullptr) return placed;
  if (!entry.may_have_begun && entry.step.failures == 0 &&
      std::exchange(entry.step.link, kNothingHasLeft) != kNothingHasLeft)
    Rewrite(owner, number);
  auto left = entry.leaves_queue.MakePromise().then([] { return kj::heap<WebPlace>(); });
  return kj::mv(placed).AsPromise().exclusiveJoin(kj::mv(left));
}

void Effects::Rewrite(Owner& owner, uint32_t number) {
  to_rewrite_.push_back(number);
  owner.OnAttemptEnd(id_);
}

Task<void> Effects::MakeAttempt(Owner& owner, uint32_t number, Entry& entry) {
  auto step_is_safe = owner.StepsAreSafe();
  co_await step_is_safe;
  kj::Own<WebPlace> place;
  if (entry.attempt.wait_for_place && !entry.stops()) {
    auto placed = WaitForPlace(owner, number, entry);
    place = co_await placed;
  }
  if (entry.step.link == kNothingHasLeft && !entry.stops()) {
    entry.step.link = kNoStep;
    entry.step.began = absl::ToUnixNanos(owner.Now());
    auto rewritten = entry.rewritten.MakePromise();
    Rewrite(owner, number);
    co_await rewritten;
    auto mark_is_gone = owner.StepsAreSafe();
    co_await mark_is_gone;
  }
  auto attempt = kj::evalNow([&]() -> kj::Promise<Attempted> {
    if (std::optional<Attempted> why = WhyNoAttempt(owner, entry)) return *std::move(why);
    const EarlierAttempts earlier = entry.earlier();
    entry.may_have_begun = true;
    return entry.attempt.make(owner.host(), entry.key, earlier);
  });
  auto outcome = co_await Settled(attempt);
  place = nullptr;
  Attempted attempted;
  if (outcome.ok()) {
    attempted = std::move(outcome.value());
  } else {
    attempted.effect = Effect::kUnknown;
    attempted.error = std::make_shared<Error>(kj::cp(outcome.error()));
    if (attempted.error->kind() != ErrorKind::kFailed) attempted.retry = Retry();
  }
  End(number, entry, std::move(attempted));
  owner.OnAttemptEnd(id_);
}

void Effects::End(uint32_t number, Entry& entry, Attempted attempted) {
  entry.ended = std::move(attempted);
  ended_.push_back(number);
}

void Effects::Store(Owner& owner, Histories& histories) {
  for (const uint32_t number : std::exchange(to_rewrite_, {})) {
    Entry& entry = entries_.at(number);
    histories.Write(id_, number, entry.step);
    entry.rewritten.Fulfill();
  }
  if (ended_.empty()) return;
  Record record = histories.Find(id_).value();
  for (const uint32_t number : std::exchange(ended_, {})) {
    Entry& entry = entries_.at(number);
    --running_;
    entry.attempting = nullptr;
    Attempted ended = *std::exchange(entry.ended, std::nullopt);
    const bool has_answer = NoteAnswer(number, ended, entry.step);
    if (ended.effect == Effect::kNone) entry.may_have_begun = false;
    if (ended.retry && entry.stops()) ended = GivenUp(entry.may_have_begun);
    const EarlierAttempts so_far{entry.step.failures + 1, entry.may_have_begun,
                                 absl::FromUnixNanos(entry.step.began)};
    const std::optional<absl::Time> next =
        ended.retry ? NextAttempt(entry.policy, so_far, *ended.retry, owner.Now(),
                                  owner.host().random().Unit())
                    : std::nullopt;
    if (!next) {
      if (has_answer) histories.Write(id_, number, entry.step);
      if (entry.step.failures >= kFailuresWorthShowing)
        owner.NoteFailing(id_, number, entry.step, absl::InfinitePast());
      histories.Add(id_, record,
                    ended.error ? Input::Error(number, *ended.error, ended.effect)
                                : Input::Value(number, std::move(ended.value), ended.effect),
                    owner.Now());
      continue;
    }
    Step& step = entry.step;
    queue_.emplace(step.due = absl::ToUnixNanos(*next), number);
    step.value = EncodeError(*ended.error);
    // A service that says for a short while that it is working has no trouble.
    const bool is_awaited = ended.retry->still_working && *next < so_far.first + absl::Minutes(1);
    if (++step.failures >= 5 && !is_awaited)
      owner.Warn("an effect of a workflow keeps failing", id_, Describe(step));
    failing_ += step.failures == kFailuresWorthShowing;
    if (step.failures >= kFailuresWorthShowing && !is_awaited)
      owner.NoteFailing(id_, number, step, *next + kAttemptTakes);
    histories.Write(id_, number, step);
    record.due = absl::ToUnixNanos(owner.Now());  // A turn finds out what it waits for now.
    histories.Write(id_, record);
  }
}

}  // namespace troupe::workflows
