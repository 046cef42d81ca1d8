// TROUPE_INVARIANT: checks something on which troupe's protocols rely, in every build.
//
//   // A follower applies the batches of an epoch in order and without a gap (P3.3).
//   TROUPE_INVARIANT(seq == seq_ + 1, seq, seq_);
//
// If the condition is false, the process logs it with the values and aborts, so that a bug becomes
// a failover and not a wrong replica. KJ_ASSERT would not do, because it throws: a caller could
// catch the exception and go on, or take it for the error of an actor's method. No actor is blamed
// for the crash, even if its code has called the code that checks.
//
// Check only what this process has established itself. If a message, a caller or a damaged disk
// could make the condition false, it could stop every node of a cluster. Refuse such input instead.
//
// The condition must have no side effects. The values are evaluated only if it is false. Each is a
// number, an enum, a text, a time, a duration, or has a member ToString().
//
// Threads: any.
#pragma once

#include <initializer_list>
#include <string>
#include <type_traits>

#include "absl/strings/str_cat.h"
#include "absl/time/time.h"
#include "troupe/runtime/mutation.h"

#define TROUPE_INVARIANT(condition, ...)                                           \
  do {                                                                             \
    if (!(condition) && ::troupe::internal::InvariantsApply()) [[unlikely]] {      \
      ::troupe::internal::BreakInvariant(__FILE__, __LINE__, #condition,           \
                                         #__VA_ARGS__ __VA_OPT__(, ) __VA_ARGS__); \
    }                                                                              \
  } while (false)

namespace troupe {

// Returns true if the process is ending because of a broken invariant. Is safe in a signal handler.
bool AnInvariantIsBroken();

namespace internal {

// A mutation breaks a rule on purpose, and its test must get the chance to notice the consequences.
inline bool InvariantsApply() {
#ifdef TROUPE_MUTATIONS
  return active_mutation.load(std::memory_order_relaxed) == nullptr;
#else
  return true;
#endif
}

template <typename T>
std::string InvariantValue(const T& value) {
  if constexpr (requires { value.ToString(); }) {
    return value.ToString();
  } else if constexpr (std::is_same_v<T, absl::Time>) {
    return absl::FormatTime(value, absl::UTCTimeZone());
  } else if constexpr (std::is_same_v<T, absl::Duration>) {
    return absl::FormatDuration(value);
  } else if constexpr (std::is_enum_v<T>) {
    return absl::StrCat(static_cast<int64_t>(value));
  } else if constexpr (std::is_arithmetic_v<T>) {
    return absl::StrCat(+value);
  } else {
    return std::string(value);
  }
}

[[noreturn]] void AbortForInvariant(const char* file, int line, const char* condition,
                                    const char* names, std::initializer_list<std::string> values);

// Takes copies of the values, so that the code that checks can keep them in registers.
template <typename... Values>
[[noreturn, gnu::cold, gnu::noinline]] void BreakInvariant(const char* file, int line,
                                                           const char* condition, const char* names,
                                                           Values... values) noexcept {
  AbortForInvariant(file, line, condition, names, {InvariantValue(values)...});
}

}  // namespace internal

}  // namespace troupe
