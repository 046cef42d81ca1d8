#include "troupe/ops/status/call_rates.h"

namespace troupe {
namespace {

constexpr absl::Duration kRateWindow = absl::Seconds(2);

// Returns a quantile: the time within which the given share of the calls was answered. Assumes that
// the calls between two limits of the histogram are spread evenly.
absl::Duration Quantile(const CallTotals& calls, double share) {
  double left = share * static_cast<double>(calls.Count());
  double lower = 0;
  for (size_t i = 0; i < CallTotals::kLimits.size(); ++i) {
    const auto count = static_cast<double>(calls.took[i]);
    const double upper = CallTotals::kLimits[i];
    if (count > 0 && left <= count) return absl::Seconds(lower + (upper - lower) * left / count);
    left -= count;
    lower = upper;
  }
  return calls.Count() == 0 ? absl::ZeroDuration() : absl::Seconds(lower);
}

}  // namespace

void CallRates::OnAnswer(absl::Time now, const NodeAnswer& answer) {
  auto& samples = samples_[answer.node];
  // After a restart, the node counts from 0 again.
  if (!samples.empty() && samples.back().boot != answer.boot) samples.clear();
  samples.push_back({now, answer.boot, answer.call_figures});
  while (samples.size() > 2 && samples[1].at <= now - kRateWindow) samples.pop_front();
}

void CallRates::Sum::Add(const CallTotals& first, const CallTotals& last, absl::Duration time) {
  const double seconds = absl::ToDoubleSeconds(time);
  calls.unanswered += last.unanswered;
  if (seconds <= 0) return;
  const auto per_second = [seconds](uint64_t from, uint64_t to) {
    return static_cast<double>(to - from) / seconds;
  };
  for (size_t i = 0; i < calls.took.size(); ++i) calls.took[i] += last.took[i] - first.took[i];
  calls_rate += per_second(first.Count(), last.Count());
  failed_rate += per_second(first.failed, last.failed);
  refused_rate += per_second(first.refused, last.refused);
}

CallRate CallRates::RateOf(const Sum& sum) {
  return {sum.calls_rate,       sum.failed_rate,          sum.refused_rate,
          sum.calls.unanswered, Quantile(sum.calls, 0.5), Quantile(sum.calls, 0.99)};
}

void CallRates::AddTo(const std::deque<Sample>& samples,
                      const std::function<Sum&(uint64_t type)>& sum_for) {
  const Sample &first = samples.front(), &last = samples.back();
  for (const auto& [type, calls] : last.calls) {
    const auto before = first.calls.find(type);
    if (before != first.calls.end()) sum_for(type).Add(before->second, calls, last.at - first.at);
  }
}

CallRate CallRates::OfNode(const std::string& node) const {
  Sum sum;
  const auto found = samples_.find(node);
  if (found != samples_.end()) AddTo(found->second, [&](uint64_t) -> Sum& { return sum; });
  return RateOf(sum);
}

std::map<uint64_t, CallRate> CallRates::ByType() const {
  std::map<uint64_t, Sum> sums;
  for (const auto& [node, samples] : samples_) {
    AddTo(samples, [&](uint64_t type) -> Sum& { return sums[type]; });
  }
  std::map<uint64_t, CallRate> out;
  for (const auto& [type, sum] : sums) out[type] = RateOf(sum);
  return out;
}

CallRate CallRates::OfAll() const {
  Sum sum;
  for (const auto& [node, samples] : samples_) {
    AddTo(samples, [&](uint64_t) -> Sum& { return sum; });
  }
  return RateOf(sum);
}

}  // namespace troupe
