#include "troupe/testing/search/plan.h"

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"

namespace troupe::testing {
namespace {

std::vector<Step::Kind> ChooseFaults(const FuzzerOptions& options, Random& random) {
  using enum Step::Kind;
  std::vector faults = {kKill, kKillInCall, kPartition, kLoseAnswers, kMove, kDeactivate};
  if (options.jump > absl::ZeroDuration()) faults.push_back(kJump);
  if (options.timeouts) faults.push_back(kHurry);
  if (options.power_cuts) faults.push_back(kPowerCut);
  random.Shuffle(faults);
  faults.resize(1 + random.Below(faults.size()));
  return faults;
}

// Returns the running sums of the weights.
std::vector<uint64_t> ChooseActions(const Script& script, Random& random) {
  const size_t certain = random.Below(script.actions.size());
  const bool all = random.Chance(0.6);
  std::vector<uint64_t> sums;
  for (uint64_t sum = 0; const auto& action : script.actions) {
    if (all || sums.size() == certain || random.Chance(0.5)) sum += action.weight;
    sums.push_back(sum);
  }
  return sums;
}

// Turns some steps into updates. One run in ten stays with the first version.
void AddUpdates(const Script& script, Plan& plan) {
  Random random = Random(plan.seed).Fork("updates");
  if (script.updates.empty() || random.Chance(0.1)) return;
  const size_t versions = script.updates.size();
  const size_t updates = random.Chance(0.5) ? versions : 1 + random.Below(versions);
  const auto add = [&](Step::Kind kind, size_t count, size_t first) {
    while (count-- > 0) plan.steps[first + random.Below(plan.steps.size() - first)].kind = kind;
  };
  add(Step::Kind::kUpdate, updates * kFuzzedNodes, 0);
  // The way back is hard only after the new version has done some work.
  if (script.options.rollbacks && random.Chance(0.5))
    add(Step::Kind::kRollback, 1 + random.Below(kFuzzedNodes), plan.steps.size() / 2);
}

}  // namespace

Plan Plan::Of(const Script& script, uint64_t seed) {
  Random random = Random(seed).Fork("plan");
  const auto faults = ChooseFaults(script.options, random);
  const auto sums = ChooseActions(script, random);
  const double share_of_faults = 0.25 * random.Unit();
  Plan plan{seed};
  plan.steps.resize(script.options.steps - random.Below(script.options.steps / 2));
  for (size_t number = 0; Step & step : plan.steps) {
    step.number = number++;
    if (random.Chance(share_of_faults)) step.kind = faults[random.Below(faults.size())];
    step.action = std::ranges::upper_bound(sums, random.Below(sums.back())) - sums.begin();
    step.client = random.Below(script.options.clients);
    // A call takes about 3 ms, so most steps meet one that is under way.
    const uint64_t pause_max_us = random.Chance(0.8) ? 2'000 : 100'000;
    step.pause = absl::Microseconds(random.Below(pause_max_us));
    step.seed = random.Next();
  }
  AddUpdates(script, plan);
  return plan;
}

Plan Plan::Parse(const Script& script, const std::string& text) {
  const auto number = [&](absl::string_view digits, uint64_t bound = UINT64_MAX) {
    uint64_t value = 0;
    if (!absl::SimpleAtoi(digits, &value) || value >= bound)
      Throw(Failed("TROUPE_REPLAY must be a seed, or what this test has printed, got " + text));
    return value;
  };
  const size_t colon = text.find(':');
  const Plan whole = Of(script, number(text.substr(0, colon)));
  if (colon == text.npos) return whole;
  Plan plan{whole.seed};
  for (const auto one : absl::StrSplit(text.substr(colon + 1), ',', absl::SkipEmpty())) {
    const std::vector<std::string> parts = absl::StrSplit(one, '.');
    Step& step = plan.steps.emplace_back(whole.steps[number(parts[0], whole.steps.size())]);
    for (size_t i = 1; i < parts.size(); i += 2)
      step.simplified[number(parts[i])] = number(i + 1 < parts.size() ? parts[i + 1] : "");
  }
  return plan;
}

std::string Plan::ToString() const {
  std::string text = absl::StrCat(seed, ":");
  for (const Step& step : steps) {
    absl::StrAppend(&text, text.ends_with(':') ? "" : ",", step.number);
    for (const auto& [choice, value] : step.simplified)
      absl::StrAppend(&text, ".", choice, ".", value);
  }
  return text;
}

}  // namespace troupe::testing
