// CallError: a kj::Exception as an ordinary C++ exception, and the value of an error that a schema
// declares ($Troupe.throws).
//
// Plain values. An exception that KJ itself throws must be destroyed on the thread that has thrown
// it. A CallError may go to another thread, as in a std::future.
#pragma once

#include <cstdint>
#include <exception>
#include <optional>
#include <string>
#include <string_view>

#include "kj/exception.h"

namespace troupe {

class CallError : public kj::Exception, public std::exception {
 public:
  explicit CallError(kj::Exception&& error) : kj::Exception(kj::mv(error)) {}
  const char* what() const noexcept override { return getDescription().cStr(); }
};

// Throws `error` as its generated class if it is a declared one, and else as a CallError.
[[noreturn]] void Throw(const kj::Exception& error);

namespace internal {

// A promise keeps only the kj::Exception of what was thrown. So the value of a declared error
// travels as a context of that exception, whose file name points to the start of this struct.
struct ErrorClass {
  char mark[16] = "declared error";
  uint64_t id = 0;                                // The id of the error's struct in the schema.
  void (*raise)(const kj::Exception&) = nullptr;  // Throws the generated class.
};

inline constexpr size_t kErrorValueBytesMax = 4 << 10;
struct ErrorValue {
  uint64_t id = 0;
  std::string message;  // The value, as a Cap'n Proto message.
};

// Adds `value` to `error`. `known` must live as long as the program. It is null where the generated
// class is not known, such as in the code that decodes an answer.
void AttachValue(kj::Exception& error, const ErrorValue& value, const ErrorClass* known = nullptr);
std::optional<ErrorValue> FindValue(const kj::Exception& error);
[[gnu::cold]] void ThrowIfDeclared(const kj::Exception& error);

// For `catch (...)` blocks, which cost nothing without an error, unlike
// kj::runCatchingExceptions(). These return or log the exception that is being handled.
[[gnu::cold]] kj::Exception CaughtException();
[[gnu::cold]] void LogCaughtException();

}  // namespace internal

}  // namespace troupe
