#include "troupe/actors/calls/values.h"

#include <limits>

#include "absl/strings/str_cat.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/runtime/error.h"
#include "troupe/runtime/fail.h"

namespace troupe::plain {
namespace {

constexpr size_t kItemBytesMax = 128 << 20;  // 16 times the largest state.
constexpr size_t kEmptyItemsMax = 1 << 14;   // Copying them takes less than a millisecond.
// Cap'n Proto reads 64 levels. The rest is for the message's root and the innermost values.
constexpr unsigned kLevelsMax = 56;

// What the outermost open Budget of this thread and those inside it have counted.
struct Spent {
  unsigned levels = 0;
  size_t item_bytes = 0;
  size_t empty_items = 0;
};
constinit thread_local Spent spent;

constexpr int64_t kSecondsMax = std::numeric_limits<int64_t>::max();
constexpr int64_t kSecondsMin = std::numeric_limits<int64_t>::min();

// Abseil's arithmetic saturates, so any numbers give a valid duration.
absl::Duration ReadSeconds(auto in) {
  if (in.getSeconds() == kSecondsMax) return absl::InfiniteDuration();
  if (in.getSeconds() == kSecondsMin) return -absl::InfiniteDuration();
  return absl::Seconds(in.getSeconds()) + absl::Nanoseconds(int64_t{in.getNanoseconds()});
}

void WriteSeconds(absl::Duration duration, auto out) {
  const int64_t seconds = absl::ToUnixSeconds(absl::UnixEpoch() + duration);  // Rounds down.
  out.setSeconds(seconds);
  if (seconds == kSecondsMax || seconds == kSecondsMin) return;
  const absl::Duration rest = duration - absl::Seconds(seconds);
  out.setNanoseconds(static_cast<uint32_t>(absl::ToInt64Nanoseconds(rest)));
}

}  // namespace

Budget::Budget(unsigned levels) : levels_(levels) {
  if (spent.levels == 0) spent = {};
  if (spent.levels + levels > kLevelsMax)
    Throw(Failed(absl::StrCat("a value is nested more than ", kLevelsMax, " levels deep")));
  spent.levels += levels;
}

Budget::~Budget() { spent.levels -= levels_; }

Uncounted::Uncounted()
    : levels_(spent.levels), item_bytes_(spent.item_bytes), empty_items_(spent.empty_items) {
  spent = {};
}

Uncounted::~Uncounted() { spent = {levels_, item_bytes_, empty_items_}; }

void Budget::CountItems(size_t items, size_t item_bytes) const {
  spent.item_bytes += items * item_bytes;
  if (spent.item_bytes > kItemBytesMax)
    Throw(Failed(absl::StrCat("the lists, maps and sets of a value would take more than ",
                              kItemBytesMax >> 20, " MiB of memory")));
}

void Budget::CountEmptyItems(size_t items) const {
  spent.empty_items += items;
  if (spent.empty_items > kEmptyItemsMax)
    Throw(Failed(absl::StrCat("a value has more than ", kEmptyItemsMax,
                              " items that are Void or structs without fields")));
}

bool Budget::IsEmpty(capnp::AnyStruct::Reader item) {
  return item.getDataSection().size() == 0 && item.getPointerSection().size() == 0;
}

absl::Time Time::Read(schema::Time::Reader in) { return absl::UnixEpoch() + ReadSeconds(in); }

void Time::Write(absl::Time time, schema::Time::Builder out) {
  WriteSeconds(time - absl::UnixEpoch(), out);
}

absl::Duration Duration::Read(schema::Duration::Reader in) { return ReadSeconds(in); }

void Duration::Write(absl::Duration duration, schema::Duration::Builder out) {
  WriteSeconds(duration, out);
}

void ThrowNotChosen(const char* member) {
  Throw(Failed(absl::StrCat(member, " is used, but its union holds another member")));
}

void ThrowUnknownMember(const char* type) {
  Throw(Failed(absl::StrCat(type, " cannot be written: its union has a member of a newer schema")));
}

std::string TextOfRoot(capnp::MessageBuilder& message, capnp::StructSchema schema) {
  return TextWithoutSecrets(message.getRoot<capnp::DynamicStruct>(schema).asReader());
}

}  // namespace troupe::plain
