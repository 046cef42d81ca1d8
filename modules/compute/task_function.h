// Preview: the module compute may change its API in a later release.
//
// TaskFunction: the function that runs one task of a bag (bag.h). TaskContext: what it may use.
//
//   uint64_t CountPrimes(Range range) { ... }
//   troupe::Program().Tasks("count", CountPrimes)
//
// The function takes one input and returns one result. Before the input, it may take a
// TaskContext&. A task may run more than once, so it must do no harm if it runs again.
//
// Threads: several threads call the function at the same time. Each has its own TaskContext.
#pragma once

#include <cstdint>
#include <cstring>
#include <functional>
#include <map>
#include <ranges>
#include <string>
#include <string_view>
#include <type_traits>
#include <utility>

#include "troupe/compute/blobs.h"
#include "troupe/compute/rank_data.h"
#include "troupe/runtime/blocking_thread.h"

namespace troupe {

class TaskContext {
 public:
  virtual const std::string& bag() const = 0;     // The name of the bag.
  virtual uint64_t number() const = 0;            // The number of the task in its bag.
  virtual const std::string& common() const = 0;  // BagOptions::common.
  virtual const std::string& worker() const = 0;  // The name of the node or volunteer.
  // Returns true once nobody needs the result any more, for example because the task was
  // cancelled, or a second copy of it has finished. The function may then return any result.
  virtual bool stopped() const = 0;

  virtual Blobs& blobs() = 0;
  virtual BlockingThread& thread() = 0;

  // Waits for a Task or a kj::Promise, such as blobs().Get(blob). Returns its value or throws its
  // error. Throws ThreadStopped if the worker ends. A `catch (...)` must throw that again.
  template <typename Waitable>
  auto Wait(Waitable waitable) {
    return thread().Wait(kj::mv(waitable));
  }
  void Sleep(absl::Duration time);

 protected:
  ~TaskContext() = default;
};

using TaskFunction = std::function<std::string(TaskContext&, std::string_view input)>;
using TaskFunctions = std::map<std::string, TaskFunction, std::less<>>;  // By name.

// Inputs and results travel as bytes. They may be plain objects, such as numbers and structs of
// numbers, or a std::string or std::vector of plain objects.
template <PlainData Value>
std::string ToBytes(const Value& value) {
  const auto bytes = std::as_bytes(ElementsOf(value));
  return std::string(reinterpret_cast<const char*>(bytes.data()), bytes.size());
}

namespace internal {
[[noreturn]] void ThrowWrongSize(size_t bytes, size_t element_bytes);
}  // namespace internal

// Throws FAILED if the number of bytes does not fit the type.
template <PlainData Value>
Value FromBytes(std::string_view bytes) {
  if constexpr (std::is_same_v<Value, std::string_view>) {
    return bytes;
  } else {
    Value value{};
    constexpr size_t kElementBytes = sizeof(ElementOf<Value>);
    if constexpr (requires { value.resize(1); }) value.resize(bytes.size() / kElementBytes);
    const auto into = std::as_writable_bytes(ElementsOf(value));
    if (into.size() != bytes.size()) internal::ThrowWrongSize(bytes.size(), kElementBytes);
    if (!bytes.empty()) std::memcpy(into.data(), bytes.data(), bytes.size());
    return value;
  }
}

namespace internal {
template <typename Result, typename In>
TaskFunction OnBytes(std::function<Result(TaskContext&, In)> typed) {
  return [typed = std::move(typed)](TaskContext& task, std::string_view input) -> std::string {
    auto result = typed(task, FromBytes<std::remove_cvref_t<In>>(input));
    if constexpr (std::is_same_v<Result, std::string>) {
      return result;
    } else {
      return ToBytes(result);
    }
  };
}
template <typename Result, typename In>
TaskFunction OnBytes(std::function<Result(In)> typed) {
  return OnBytes(std::function<Result(TaskContext&, In)>(
      [typed = std::move(typed)](TaskContext&, In input) { return typed(std::move(input)); }));
}
}  // namespace internal

// Makes a TaskFunction from a function or lambda `Result(Input)` or `Result(TaskContext&, Input)`.
template <typename Function>
TaskFunction AsTaskFunction(Function function) {
  return internal::OnBytes(std::function(std::move(function)));
}

}  // namespace troupe
