// Histories: the workflows of one actor, as entries of a B+-tree in its rows.
//
// A workflow has a record, its *inputs* in the order in which they have arrived, and its *steps* in
// the order in which it has made them. A further entry sorts it by the time at which it is due.
//
// Does no I/O. Not thread-safe. Throws FAILED if the rows are damaged. The structs named Head are
// the bytes as they are stored. Their times are nanoseconds of the wall clock.
#pragma once

#include <optional>
#include <string>

#include "troupe/actors/actor_part.h"
#include "troupe/state_map/tree/page_tree.h"
#include "troupe/workflows/workflow.h"

namespace troupe::workflows {

using Status = schema::WorkflowInfo::Status;
inline constexpr int64_t kNever = INT64_MAX;

struct RecordHead {
  Id128 run;  // Random, so that a later workflow with the same id has other keys and answers.
  uint64_t interface_id = 0;
  uint64_t checksum = 0;  // Of the method and its arguments.
  int64_t started = 0;
  int64_t due = kNever;  // When it must go on, or be forgotten if it has ended.
  uint32_t inputs = 0;
  uint32_t heard = 0;  // For so many inputs, all steps that follow from them are stored.
  uint32_t steps = 0;
  uint32_t bytes = 0;
  uint16_t method_id = 0;
  Status status = Status::RUNNING;
  uint16_t failures = 0;  // In a row, while it is stuck.
  uint16_t cancelled = false;
};
struct Record : RecordHead {
  std::string detail = {};
  bool ended() const { return status >= Status::COMPLETED; }
};

struct InputHead {
  enum class Kind : uint32_t { kStart, kValue, kError, kSignal, kCancel };
  Kind kind = Kind::kStart;
  uint32_t step = 0;  // Which has ended with this value or error.
};
struct Input : InputHead {
  std::string value = {};
  std::string name = {};  // Of a signal. For the start, the metadata of its call.

  static Input Value(uint32_t step, std::string value);  // An error if it is too large.
  static Input Error(uint32_t step, const kj::Exception& error);
};

struct StepHead {
  enum class Kind : uint32_t { kRecorded, kCall, kWait, kEffect, kPatch };
  Kind kind = Kind::kRecorded;
  uint32_t heard = 0;     // How many inputs came before it.
  uint64_t checksum = 0;  // Of all that must be the same in a replay.
  int64_t began = 0;
  int64_t due = kNever;  // The end of a wait, or the next attempt of an effect.
  uint64_t failures = 0;

  bool Repeats(const StepHead& other) const {
    return kind == other.kind && heard == other.heard && checksum == other.checksum;
  }
};
struct Step : StepHead {
  std::string name = {};   // For people.
  std::string value = {};  // The last error if it has failures, else the result of a kRecorded.
};

kj::Exception TooLarge(const std::string& what, size_t bytes, ErrorCode code = ErrorCode::kNone);
std::string EncodeError(const kj::Exception& error);
kj::Exception DecodeError(const std::string& bytes);
std::string Describe(const Step& step);

class Histories {
 public:
  explicit Histories(ActorAccess& actor);

  std::optional<Record> Find(const std::string& id) const;
  std::optional<std::string> IdAfter(const std::string& id) const;
  struct Due {
    int64_t at = kNever;
    std::string id = {};
  };
  Due FirstDue() const;
  Input ReadInput(const std::string& id, uint32_t number) const;
  Step ReadStep(const std::string& id, uint32_t number) const;

  void RequireRoom() const;  // Throws OVERLOADED while too many changes wait for the replicas.
  void Write(const std::string& id, const Record& record);
  void Write(const std::string& id, uint32_t number, const Step& step);
  // Appends an input, and writes `record`, which is then due by `now`.
  void Add(const std::string& id, Record record, const Input& input, absl::Time now);
  void EraseHistory(const std::string& id, Record& record);  // Write or erase the record next.
  void Erase(const std::string& id);
  void EraseAll();

 private:
  template <typename Work>
  auto OnTree(Work work) const;

  const Rows rows_;
  // A turn uses the tree many times, so it stays open while Rows::writes() is `tree_writes_`.
  mutable std::optional<PageTree> tree_;
  mutable uint64_t tree_writes_ = 0;
};

}  // namespace troupe::workflows
