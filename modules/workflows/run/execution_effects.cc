// Execution: attempts the effects outside the cluster, beside the actor's turns (README.md, W4).
#include "absl/strings/str_cat.h"
#include "troupe/runtime/backoff.h"
#include "troupe/workflows/run/execution.h"

namespace troupe::workflows {

bool Execution::attempts() const {
  return std::ranges::any_of(open_, [](auto& open) { return open.second.attempting != nullptr; });
}

bool Execution::expects_soon() const {
  const auto is_call = [](auto& open) { return open.second.step.kind == Step::Kind::kCall; };
  return std::ranges::any_of(open_, is_call) || attempts();
}

void Execution::StartAttempts() {
  for (auto& [number, open] : open_) {
    if (open.attempt && open.attempting == nullptr && open.step.due <= Now())
      open.attempting = MakeAttempt(number, open).AsPromise();
  }
}

Task<void> Execution::MakeAttempt(uint32_t number, Open& open) {
  auto step_is_safe = actor_.kept.EarlierSafe();
  co_await step_is_safe;
  auto attempt = kj::evalNow([&] {
    return open.attempt(actor_.self.host, absl::StrCat(record_.run.ToString(), "-", number, "-",
                                                       absl::Hex(open.step.checksum)));
  });
  auto outcome = co_await Settled(attempt);
  open.attempted.emplace(kj::mv(outcome));
  owner_.OnAttemptEnd(id_);
}

void Execution::StoreAttempts() {
  for (auto& [number, open] : open_) {
    if (!open.attempted) continue;
    Outcome<std::string> outcome = *std::exchange(open.attempted, std::nullopt);
    workflows::Record record = histories_.Find(id_).value();
    Step& step = open.step;
    const RetryPolicy& policy = open.policy;
    const bool again =
        !outcome.ok() && outcome.exception().getType() != kj::Exception::Type::FAILED &&
        step.failures + 1 < policy.attempts_max && Now(-policy.give_up_after) < step.began;
    if (!again) {
      const Input input = outcome.ok() ? Input::Value(number, std::move(outcome.value()))
                                       : Input::Error(number, outcome.exception());
      histories_.Add(id_, record, input, actor_.WallNow());
      continue;
    }
    const Backoff backoff{std::max(policy.pause_min, absl::Milliseconds(1)), policy.pause_max};
    step.due = Now(backoff.Doubled(step.failures++) * (0.5 + actor_.self.host.random().Unit() / 2));
    step.value = EncodeError(outcome.exception());
    open.attempting = nullptr;
    if (step.failures >= 5)
      owner_.Warn("an effect of a workflow keeps failing", id_, Describe(step));
    histories_.Write(id_, number, step);
    record.due = Now();  // A turn finds out what it waits for now.
    histories_.Write(id_, record);
  }
}

}  // namespace troupe::workflows
