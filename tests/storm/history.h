// History: records which calls clients made to actors, when, and what the answers were.
//
// Not thread-safe. The program that runs the clients records the history, for a simulated or a real
// cluster. linearizability.h checks whether the history is correct.
//
// The text form is JSON, one operation per line, in the order of invocation:
//   {"client":"c1","object":"k3","call":"add","args":["1"],"invoked":1000,"returned":2500,
//    "outcome":"ok","result":"5"}
// client: who made the call, for people who read the history. A client may have several open calls.
// object: the called actor. The calls to each actor are checked separately.
// call, args, result: the method, arguments and answer, as the model defines them
// (linearizability.h). Each is a text of at most 64 KiB.
// invoked, returned: when the call began and when it was answered, in nanoseconds of a clock that
// all clients share. "returned" is absent if the outcome is "unknown".
// outcome: "ok" if the call was answered; "refused" if it certainly had no effect; "unknown" if it
// may have taken effect once, at any time after it was invoked. After a timeout or the end of the
// client, the outcome is "unknown".
// FromJsonLines() skips other members of the JSON object. If a line is wrong, it returns
// InvalidArgument with the number of the line.
#pragma once

#include <cstddef>
#include <cstdint>
#include <map>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"

namespace troupe::sim {

enum class Outcome : uint8_t { kOk, kRefused, kUnknown };

struct Operation {
  std::string client;
  std::string object;
  std::string call;
  std::vector<std::string> arguments;
  int64_t invoked = 0;
  int64_t returned = 0;  // Has no meaning if the outcome is unknown.
  Outcome outcome = Outcome::kUnknown;
  std::string result;
  friend bool operator==(const Operation&, const Operation&) = default;
};
// Describes the operation for people, for example as `c1 add(1) = 5 [1.0us, 2.5us]`.
std::string Describe(const Operation& operation);

class History {
 public:
  using Number = size_t;  // Identifies an operation of this history.

  // Invoke() records the start of a call, Return() its answer, and Refuse() that it had no effect.
  // In virtual time, several events may have the same time. So these functions record each event at
  // least 1 ns after the one before, to keep the order of the events.
  Number Invoke(absl::Time now, std::string client, std::string object, std::string call,
                std::vector<std::string> arguments);
  void Return(absl::Time now, Number number, std::string result);
  void Refuse(absl::Time now, Number number);
  // An operation for which neither Return() nor Refuse() is called has an unknown outcome.

  const std::vector<Operation>& operations() const { return operations_; }
  size_t size() const { return operations_.size(); }
  std::map<std::string, std::vector<Operation>> ByObject() const;

  std::string ToJsonLines() const;
  static absl::StatusOr<History> FromJsonLines(std::string_view text);

 private:
  int64_t Moment(absl::Time now);

  std::vector<Operation> operations_;
  int64_t last_ = 0;
};

}  // namespace troupe::sim
