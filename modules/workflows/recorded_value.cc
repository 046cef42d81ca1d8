#include "troupe/workflows/recorded_value.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/varint.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/fail.h"

namespace troupe::recorded {
namespace {

[[noreturn]] void ThrowCut() { Throw(Failed("a value in the history of a workflow is damaged")); }

}  // namespace

std::vector<capnp::Schema>& Schemas() {
  static std::vector<capnp::Schema> schemas;
  return schemas;
}

void PutNumber(uint64_t number, std::string& out) {
  char bytes[kVarintBytesMax];
  out.append(bytes, PutVarint(bytes, number));
}

uint64_t TakeNumber(std::string_view& in) {
  VarintReader reader(in);
  const uint64_t number = reader.Number();
  if (!reader.ok()) ThrowCut();
  in = reader.rest();
  return number;
}

// As a bug, it makes the workflow stuck, instead of letting it fail and compensate.
void ThrowNarrowed(uint64_t number) {
  Throw(AsBug(Failed(absl::StrCat("its history has the number ", static_cast<int64_t>(number),
                                  ", which is too large or small for the type that its code now "
                                  "uses: run the earlier code, or use a wider type"))));
}

void PutText(std::string_view text, std::string& out) {
  PutNumber(text.size(), out);
  out += text;
}

std::string_view TakeText(std::string_view& in) {
  const uint64_t size = TakeNumber(in);
  if (size > in.size()) ThrowCut();
  const std::string_view text = in.substr(0, size);
  in.remove_prefix(size);
  return text;
}

// Whole seconds, and the nanoseconds beyond them. The extreme seconds stand for the infinities.
void PutDuration(absl::Duration duration, std::string& out) {
  const int64_t seconds = absl::ToInt64Seconds(absl::Floor(duration, absl::Seconds(1)));
  PutNumber(static_cast<uint64_t>(seconds), out);
  if (seconds == INT64_MAX || seconds == INT64_MIN) return;
  PutNumber(static_cast<uint64_t>(absl::ToInt64Nanoseconds(duration - absl::Seconds(seconds))),
            out);
}

absl::Duration TakeDuration(std::string_view& in) {
  const auto seconds = static_cast<int64_t>(TakeNumber(in));
  if (seconds == INT64_MAX) return absl::InfiniteDuration();
  if (seconds == INT64_MIN) return -absl::InfiniteDuration();
  return absl::Seconds(seconds) + absl::Nanoseconds(static_cast<int64_t>(TakeNumber(in)));
}

}  // namespace troupe::recorded
