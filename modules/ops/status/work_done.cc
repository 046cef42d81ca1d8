#include "troupe/ops/status/work_done.h"

#include <algorithm>
#include <cmath>
#include <numeric>

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr uint64_t kBadEventsMin = 3;

double FractionOf(BadShare share) {
  return static_cast<double>(share.bad) / static_cast<double>(std::max<uint64_t>(share.all, 1));
}

// The z-test for two proportions.
bool IsBeyondChance(BadShare before, BadShare after) {
  constexpr double kDeviationsMin = 3;
  if (after.bad < kBadEventsMin) return false;
  if (before.bad == 0) return true;
  const double pooled = FractionOf({before.bad + after.bad, before.all + after.all});
  const double variance =
      pooled * (1 - pooled) *
      (1 / static_cast<double>(before.all) + 1 / static_cast<double>(after.all));
  return FractionOf(after) - FractionOf(before) >= kDeviationsMin * std::sqrt(variance);
}

// For events that need an operator each. They matter however rare they are among the calls.
bool HasGotCommoner(BadShare before, BadShare after) {
  if (before.bad == 0) return after.bad > 0;
  return FractionOf(after) >= 2 * FractionOf(before) && IsBeyondChance(before, after);
}

// Returns `events` as a share of all the work.
BadShare AmongAll(uint64_t events, const WorkDone& work) {
  BadShare share{events, events};
  for (const auto& [method, calls] : work.calls) share.all += calls.Count();
  for (const auto& [method, counts] : work.workflows) share.all += counts.ended;
  return share;
}

template <typename Counts>
Counts CountsOfMethod(const std::map<std::string, Counts>& methods, const std::string& method) {
  const auto found = methods.find(method);
  return found == methods.end() ? Counts() : found->second;
}

// Returns how many calls took longer than Latencies::kLimits[limit].
uint64_t CountSlower(const CallTotals& calls, size_t limit) {
  const auto slower = std::span(calls.took).subspan(limit + 1);
  return std::accumulate(slower.begin(), slower.end(), uint64_t{0});
}

// Returns the place in Latencies::kLimits beyond which a call is much slower than usual.
std::optional<size_t> LimitOfSlowness(const CallTotals& usual) {
  constexpr double kFactor = 4, kSecondsMin = 0.05;  // A busy machine explains less.
  const auto& limits = Latencies::kLimits;
  size_t p90 = 0;
  while (p90 + 1 < limits.size() && 10 * CountSlower(usual, p90) > usual.Count()) ++p90;
  const auto limit = std::ranges::lower_bound(limits, std::max(kFactor * limits[p90], kSecondsMin));
  if (limit == limits.end()) return std::nullopt;
  return limit - limits.begin();
}

}  // namespace

void WorkDone::Add(const NodeAnswer& now, const NodeAnswer& earlier) {
  for (const auto& [key, method] : now.methods) {
    if (key.second.empty()) continue;
    CallTotals& sum = calls[key.second];
    sum.Add(method.totals);
    const auto then = earlier.methods.find(key);
    if (then == earlier.methods.end()) continue;
    for (size_t i = 0; i < sum.took.size(); ++i) sum.took[i] -= then->second.totals.took[i];
    sum.failed -= then->second.totals.failed;
    sum.refused -= then->second.totals.refused;
  }
  for (const auto& [method, counts] : now.workflows) {
    const WorkflowCounts then = CountsOfMethod(earlier.workflows, method);
    WorkflowCounts& sum = workflows[method];
    sum.ended += counts.ended - then.ended;
    sum.failed += counts.failed - then.failed;
    sum.got_stuck += counts.got_stuck - then.got_stuck;
  }
  new_dead_letters += now.new_dead_letters - earlier.new_dead_letters;
}

bool HasRisen(BadShare before, BadShare after) {
  constexpr double kFactorMin = 1.2, kRiseMin = 0.01;
  return FractionOf(after) >= kFactorMin * FractionOf(before) + kRiseMin &&
         IsBeyondChance(before, after);
}

std::optional<Worsening> FindWorseBackgroundWork(std::span<const WorkDone* const> before,
                                                 const WorkDone& after) {
  const auto exceeds_all = [&](auto has_risen, auto share_of) {
    return std::ranges::all_of(before, [&](const WorkDone* usual) {
      return has_risen(share_of(*usual), share_of(after));
    });
  };
  const auto in_words = [&](auto share_of) {
    const BadShare now = share_of(after), usual = share_of(*before.front());
    return absl::StrCat(now.bad, " in ", now.all - now.bad, " calls and workflows, against ",
                        usual.bad, " in ", usual.all - usual.bad, " before");
  };
  for (const auto& named : after.workflows) {
    const std::string& method = named.first;
    const auto stuck = [&method](const WorkDone& work) {
      return AmongAll(CountsOfMethod(work.workflows, method).got_stuck, work);
    };
    if (exceeds_all(HasGotCommoner, stuck)) {
      return Worsening{"stuck_workflows",
                       absl::StrCat("more workflows of ", method, " get stuck: ", in_words(stuck),
                                    "; see `troupe actors workflows --status stuck`")};
    }
    const auto failed = [&method](const WorkDone& work) {
      const WorkflowCounts counts = CountsOfMethod(work.workflows, method);
      return BadShare{counts.failed, counts.ended};
    };
    if (exceeds_all(HasRisen, failed)) {
      const BadShare now = failed(after), usual = failed(*before.front());
      return Worsening{"failed_workflows",
                       absl::StrCat(now.bad, " of ", now.all, " workflows of ", method,
                                    " have failed, but ", usual.bad, " of ", usual.all,
                                    " before; see `troupe actors workflows --status failed`")};
    }
  }
  const auto dead = [](const WorkDone& work) { return AmongAll(work.new_dead_letters, work); };
  if (!exceeds_all(HasGotCommoner, dead)) return std::nullopt;
  return Worsening{"dead_letters", absl::StrCat("more dead letters arise: ", in_words(dead),
                                                "; see `troupe dead-letters`")};
}

std::optional<Worsening> FindSlowerCalls(const WorkDone& before, const WorkDone& after) {
  constexpr uint64_t kCallsMin = 5;
  for (const auto& [method, calls] : after.calls) {
    const CallTotals usual = CountsOfMethod(before.calls, method);
    const std::optional<size_t> limit = LimitOfSlowness(usual);
    if (!limit || usual.Count() < kCallsMin) continue;
    const BadShare then{CountSlower(usual, *limit), usual.Count()};
    const BadShare now{CountSlower(calls, *limit), calls.Count()};
    if (now.bad < kCallsMin || 2 * now.bad < now.all || !IsBeyondChance(then, now)) continue;
    return Worsening{"slow_calls",
                     absl::StrCat(now.bad, " of ", now.all, " calls of ", method,
                                  " have taken more than ", Latencies::kLimits[*limit], " s, but ",
                                  then.bad, " of ", then.all, " before")};
  }
  return std::nullopt;
}

std::optional<Worsening> FindMoreFailedCalls(const WorkDone& before, const WorkDone& after) {
  for (const auto& [method, calls] : after.calls) {
    const CallTotals usual = CountsOfMethod(before.calls, method);
    if (!HasRisen({usual.failed, usual.Count()}, {calls.failed, calls.Count()})) continue;
    return Worsening{"failed_calls", absl::StrCat(calls.failed, " of ", calls.Count(), " calls of ",
                                                  method, " have failed, but ", usual.failed,
                                                  " of ", usual.Count(), " before")};
  }
  return std::nullopt;
}

}  // namespace troupe
