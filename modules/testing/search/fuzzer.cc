#include "troupe/testing/fuzzer.h"

#include <deque>
#include <iostream>
#include <thread>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "troupe/testing/search/judge.h"
#include "troupe/testing/search/trial.h"

namespace troupe::testing {
namespace {

constexpr size_t kStoryLinesMax = 80;
constexpr unsigned kTrialsAtOnceMax = 8;
constexpr absl::Duration kShrinkingLimit = absl::Seconds(30);
constexpr size_t kAttemptsEnough = 100;  // An action that has failed so often was not just unlucky.

std::vector<std::string> LinesOf(const FixedText& text) {
  return absl::StrSplit(text.str(), '\n', absl::SkipEmpty());
}

// Makes a failing plan smaller, as long as its finding says as much.
class Shrinker {
 public:
  Shrinker(const Script& script, std::unique_ptr<Trial> failed)
      : script_(script), best_(std::move(failed)) {}

  std::unique_ptr<Trial> Shrink() {
    Drop(best_->verdict().steps_begun, size());
    for (std::string before;
         std::exchange(before, best_->plan().ToString()) != best_->plan().ToString();) {
      for (size_t count = size(); count > 0; count /= 2) {
        for (size_t end = size(); end > 0; end -= std::min(end, count))
          Drop(end - std::min(end, count), end);
      }
      for (size_t step = 0; step < size(); ++step) {
        for (size_t choice = 0; choice < kChoicesSimplified; ++choice) Simplify(step, choice);
      }
    }
    return std::move(best_);
  }

 private:
  size_t size() const { return best_->plan().steps.size(); }
  void Drop(size_t begin, size_t end) {
    Plan plan = best_->plan();
    plan.steps.erase(plan.steps.begin() + begin, plan.steps.begin() + end);
    Try(plan);
  }
  void Simplify(size_t step, size_t choice) {
    Plan plan = best_->plan();
    uint64_t fails = best_->verdict().choices[plan.steps[step].number][choice];
    for (uint64_t least = 0, next = 0; least < fails; next = least + (fails - least) / 2) {
      plan.steps[step].simplified[choice] = next;
      Try(plan) ? fails = next : least = next + 1;
    }
  }
  bool Try(const Plan& plan) {
    if (absl::Now() > deadline_ || !tried_.insert(plan.ToString()).second) return false;
    auto trial = std::make_unique<Trial>(script_, plan, Trial::Output::kDropped);
    if (trial->verdict().finding > best_->verdict().finding) return false;
    best_ = std::move(trial);
    return true;
  }

  const Script& script_;
  std::unique_ptr<Trial> best_;
  std::set<std::string> tried_ = {best_->plan().ToString()};
  const absl::Time deadline_ = absl::Now() + kShrinkingLimit;
};

// Notices a test that passes because it tests too little.
class Reach {
 public:
  explicit Reach(const Script& script) : script_(script) {}

  void Add(const Plan& plan, const Verdict& verdict) {
    ++runs_;
    for (const std::string& method : LinesOf(verdict.methods_not_run)) ++runs_without_[method];
    for (const Step& step : plan.steps)
      actions_[script_.actions[step.action].name].succeeded |= verdict.succeeded[step.number];
    for (const std::string& line : LinesOf(verdict.errors)) {
      const size_t tab = line.find('\t');
      if (tab == line.npos) continue;
      Action& action = actions_[line.substr(0, tab)];
      if (action.failures++ == 0)
        action.error = absl::StrCat("seed ", plan.seed, ": ", line.substr(tab + 1));
    }
  }
  std::string Conclude() const {
    for (const auto& [method, runs] : runs_without_) {
      if (runs == runs_) std::cout << "troupe: no run has called " << method << std::endl;
    }
    for (const auto& [name, action] : actions_) {
      const std::string what =
          absl::StrCat("the action \"", name, "\" has never succeeded; ", action.error);
      if (!action.succeeded && action.failures >= kAttemptsEnough && !IsAllowed(script_, what))
        return what;
    }
    return "";
  }

 private:
  struct Action {
    bool succeeded = false;
    size_t failures = 0;
    std::string error;
  };
  const Script& script_;
  size_t runs_ = 0;
  std::map<std::string, size_t> runs_without_;
  std::map<std::string, Action> actions_;
};

// Leaves out the middle of a long story, but no fault.
std::vector<std::string> StoryOf(const Verdict& verdict) {
  const std::string gap = "    ...";
  const auto faults = LinesOf(verdict.faults), kept = LinesOf(verdict.story);
  std::vector<std::string> lines, shown;
  for (const std::string& fault : faults) {
    if (std::ranges::count(kept, fault) == 0) lines.push_back(fault);
  }
  if (!lines.empty()) lines.push_back(gap);
  lines.insert(lines.end(), kept.begin(), kept.end());
  std::erase_if(lines, [&](const std::string& line) {
    return absl::Seconds(std::atof(line.c_str())) > verdict.story_end + absl::Microseconds(500);
  });
  for (size_t i = 0; i < lines.size(); ++i) {
    if (std::min(i, lines.size() - 1 - i) < kStoryLinesMax / 2 ||
        std::ranges::count(faults, lines[i]) > 0) {
      shown.push_back(lines[i]);
    } else if (shown.back() != gap) {
      shown.push_back(gap);
    }
  }
  return shown;
}

std::string ReportOf(const Plan& plan, const Verdict& verdict, const std::string& test) {
  if (verdict.finding == Finding::kNone) return "";
  return absl::StrCat(
      verdict.what.str(), verdict.stack.Describe(), "\n\nSeed ", plan.seed, ", reduced to ",
      plan.steps.size(), plan.steps.size() == 1 ? " step:\n" : " steps:\n",
      absl::StrJoin(StoryOf(verdict), "\n"),
      "\n\nTo reproduce just this run, in one process:\n  TROUPE_REPLAY=", plan.ToString(), " ",
      program_invocation_name, " --gtest_filter=", test);
}

}  // namespace

std::string Fuzzer::Search(const std::string& test) const {
  const FuzzerOptions& options = script_.options;
  size_t seeds = options.seeds;
  if (const char* text = std::getenv("TROUPE_SEEDS"); text && !absl::SimpleAtoi(text, &seeds))
    seeds = 0;
  if (std::min({seeds, options.steps, options.clients, options.keys}) == 0 ||
      options.steps > kPlanStepsMax)
    Throw(Failed("a Fuzzer needs at least 1 seed, client and key, and 1 to 1000 steps"));
  if (std::ranges::count(script_.allowed_errors.codes, ErrorCode::kNone) > 0 ||
      std::ranges::count(script_.allowed_errors.texts, "") > 0)
    Throw(Failed("a Fuzzer needs a text or a code in AllowError(), but got an empty one"));
  if (script_.actions.empty() || !std::ranges::all_of(script_.actions, &Script::Action::weight))
    Throw(Failed("a Fuzzer needs actions, each with a weight above 0: call fuzzer.Do()"));

  if (const char* text = std::getenv("TROUPE_REPLAY")) {
    const Plan plan = Plan::Parse(script_, text);
    const auto verdict = std::make_unique<Verdict>();
    Judge(script_, plan, *verdict);
    return ReportOf(plan, *verdict, test);
  }
  const size_t at_once = std::clamp(std::thread::hardware_concurrency(), 1u, kTrialsAtOnceMax);
  std::deque<std::unique_ptr<Trial>> running;
  Reach reach(script_);
  for (uint64_t next = 1; next <= seeds || !running.empty(); running.pop_front()) {
    while (next <= seeds && running.size() < at_once)
      running.push_back(
          std::make_unique<Trial>(script_, Plan::Of(script_, next++), Trial::Output::kShown));
    auto trial = std::move(running.front());
    if (trial->verdict().finding != Finding::kNone) {
      running.clear();
      trial = Shrinker(script_, std::move(trial)).Shrink();
      return ReportOf(trial->plan(), trial->verdict(), test);
    }
    reach.Add(trial->plan(), trial->verdict());
  }
  return reach.Conclude();
}

}  // namespace troupe::testing
