#include "workload.h"

#include <chrono>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "absl/time/clock.h"
#include "figures.h"

std::string KeyText(int number) { return absl::StrCat(absl::Dec(number, absl::kZeroPad8)); }

Workload::Workload(const WorkloadOptions& options)
    : options_(options), id_(absl::ToUnixMicros(absl::Now())) {}

double Workload::Now() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

std::optional<Workload::Call> Workload::Begin() {
  const double now = Now();
  if (begun_ == 0) began_ = now;
  if (options_.each_key ? begun_ == options_.keys : now > began_ + options_.seconds) {
    return std::nullopt;
  }
  const int key = options_.each_key ? begun_ : Below(options_.keys);
  ++begun_;
  return Call{.key = static_cast<double>(key), .began = now};
}

void Workload::End(Call call, double value) {
  call.ended = Now();
  call.value = value;
  ended_.push_back(call);
}

void Workload::Restart(double seconds) {
  options_.seconds = seconds;
  begun_ = 0;
  ended_.clear();
}

void Workload::Write(std::FILE* file) const {
  for (const Call& call : ended_) std::fwrite(&call, sizeof call, 1, file);
}

std::string Workload::Summary() const {
  std::vector<double> latencies;
  double sum = 0;
  for (const Call& call : ended_) {
    latencies.push_back(call.ended - call.began);
    sum += call.value;
  }
  return absl::StrFormat("%d %g %g %g %.0f", ended_.size(), ended_.back().ended - began_,
                         Median(latencies), Quantile(latencies, 0.99), sum);
}
