#include "workload.h"

#include <chrono>

#include "absl/strings/str_cat.h"

std::string Workload::Call::KeyText() const {
  return absl::StrCat(absl::Dec(static_cast<int>(key), absl::kZeroPad8));
}

double Workload::Now() {
  return std::chrono::duration<double>(std::chrono::steady_clock::now().time_since_epoch()).count();
}

std::optional<Workload::Call> Workload::Begin() {
  const double now = Now();
  if (begun_ == 0) until_ = now + options_.seconds;
  if (options_.each_key ? begun_ == options_.keys : now > until_) return std::nullopt;
  const int key =
      options_.each_key ? begun_ : std::uniform_int_distribution(0, options_.keys - 1)(random_);
  ++begun_;
  return Call{.key = static_cast<double>(key), .began = now};
}

void Workload::End(Call call, double value) {
  call.ended = Now();
  call.value = value;
  ended_.push_back(call);
}

void Workload::Write(std::FILE* file) const {
  for (const Call& call : ended_) std::fwrite(&call, sizeof call, 1, file);
}
