// Error: the one class of errors, in methods, workflows, clients and tests.
//
//   if (state_.seats == 0) throw troupe::Error("sold out");   // In a method.
//
//   try {
//     co_await theatre.Book();                                // Or theatre.Book().Wait().
//   } catch (const troupe::Error& error) {
//     reason = error.what();                                  // "sold out"
//   }
//
// Whatever troupe throws at your code is an Error, and the errors that a schema declares derive
// from it (declared_error.h). If a method throws any other std::exception, its caller gets an Error
// with the same what(), which is_bug(). docs/errors.md lists the errors of troupe itself.
//
// A plain value, which may go to another thread.
#pragma once

#include <cstdint>
#include <exception>
#include <optional>
#include <source_location>
#include <string>
#include <string_view>

#include "kj/exception.h"

namespace troupe {

// Tells the caller what it can do about an error.
enum class ErrorKind : uint8_t {
  kFailed,         // Report it: the method has thrown, or the call is wrong.
  kOverloaded,     // Try again later: something is full, or a deadline has passed.
  kDisconnected,   // Try again: a connection or a process has ended.
  kUnimplemented,  // Give up: the other side does not have this type or method.
};

// Identifies the errors of troupe that code has to tell apart. The words of a message may change,
// but these numbers do not: they are on the wire and on disks. Modules use numbers from 256 on.
enum class ErrorCode : uint16_t {
  kNone = 0,               // Any other error, and every error of a called method.
  kStateLost = 1,          // No replica of the actor's shard is left.
  kResultGone = 2,         // The call has run, but its answer is no longer kept.
  kFailedAfterEffect = 3,  // The method met a temporary error after it had changed something else.
  kTurnLimit = 4,          // The method has not ended in time, and has had no effect.
  kRetryMismatch = 5,      // The call's id was used before, with other arguments.
  kArrivedLate = 6,        // The deadline had passed when the call reached the actor's node.
  kNotAllowed = 7,         // The permissions forbid the call.
  kNeedsToken = 8,         // Like kNotAllowed, but the caller has not said who it is.
  kNoSuchModule = 9,       // The program of the called actor lacks a module that the call needs.
  kMemoryFull =
      10,      // A turn was undone or put off, because a replica has no memory for its changes.
  kBusy = 11,  // The call did not run, because its worker has more work than it can do.
  kCallCycle = 12,  // The call would have waited for a method that waits for it.
  kCongested = 13,  // A method was undone, because too many calls wait for an actor that it tells.
  kEnded = 14,      // An operator or an erasure has ended the call. Its effects so far stay.
  kOverStorageQuota = 15,  // The caller has stored more than its share. The call had no effect.
  kHeld = 16,  // The call did not run, because the cluster is restored, but not released yet.
  kIndexIncomplete = 17,  // The index does not have all actors yet.
  kStateChanged = 18,     // A patch was made for another version of the state, and had no effect.
};

// The base class kj::Exception lets an Error pass through Cap'n Proto's promises unchanged. Its
// members are not part of troupe's API.
class Error : public kj::Exception, public std::exception {
 public:
  // An error of the application. Logs and the fuzzer show the place `at`, but callers do not get
  // it.
  explicit Error(std::string_view message,
                 std::source_location at = std::source_location::current())
      : Error(ErrorKind::kFailed, message, at) {}
  // With another kind than kFailed, troupe takes the error as temporary. For example, it retries a
  // one-way call that has ended so (docs/guide/failure.md).
  Error(ErrorKind kind, std::string_view message,
        std::source_location at = std::source_location::current());
  explicit Error(kj::Exception&& error) : kj::Exception(kj::mv(error)) {}

  // Returns the message and nothing else. It is the same in every process that sees this error, so
  // a method or workflow may store it or pass it on.
  const char* what() const noexcept override;
  ErrorKind kind() const { return static_cast<ErrorKind>(getType()); }
  // An error keeps its code when a method passes it on to its own caller.
  ErrorCode code() const;
  // Returns true if a method ran and failed with an error of its own. Returns false if troupe made
  // the error, even if the method got it from a nested call and only passed it on. After false, the
  // code or the message tells whether the method ran (docs/errors.md).
  bool from_callee() const;
  // Returns true if the error was thrown as something else than an Error, such as a
  // std::out_of_range. Nobody has meant it as an outcome, so do not take it for a "no".
  bool is_bug() const;
};

// Throws `error` as its generated class if it is a declared one, and else as an Error.
[[noreturn, gnu::cold]] void Throw(const kj::Exception& error);

namespace internal {

// Returns the description of `error` without the prefixes that KJ and Cap'n Proto RPC add.
std::string_view MessageOf(const kj::Exception& error);

// Throws an error of troupe with the kind kFailed. For headers, which cannot include fail.h.
[[noreturn, gnu::cold]] void ThrowFailed(std::string_view message);

// A promise keeps only the kj::Exception of what was thrown. So the value of a declared error
// travels as a context of that exception, whose file name points to the start of this struct.
struct ErrorClass {
  char mark[16] = "declared error";
  uint64_t id = 0;                                // The id of the error's struct in the schema.
  void (*raise)(const kj::Exception&) = nullptr;  // Throws the generated class.
  bool is_cancellation = false;                   // It is no outcome, so even Settled() throws it.
};
bool IsCancellation(const kj::Exception& error);

inline constexpr size_t kErrorValueBytesMax = 4 << 10;
struct ErrorValue {
  uint64_t id = 0;
  std::string message;  // The value, as a Cap'n Proto message.
};

// Adds `value` to `error`. `known` must live as long as the program. It is null where the generated
// class is not known, such as in the code that decodes an answer.
void AttachValue(kj::Exception& error, const ErrorValue& value, const ErrorClass* known = nullptr);
std::optional<ErrorValue> FindValue(const kj::Exception& error);

// For `catch (...)` blocks, which cost nothing without an error, unlike
// kj::runCatchingExceptions(). These return or log the exception that is being handled.
[[gnu::cold]] kj::Exception CaughtException();
[[gnu::cold]] void LogCaughtException();

}  // namespace internal

}  // namespace troupe
