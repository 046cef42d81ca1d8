// Histories: the workflows of one actor, as entries of a B+-tree in its rows.
//
// A workflow has a *record*, its *inputs* in the order in which they have arrived, and its *steps*
// in the order in which it has made them. It may have *waiters*, and in the end has an *outcome*.
// Further entries sort it by the time at which it is due and by its status, and count its id.
//
// Does no I/O. Not thread-safe. Throws FAILED if the rows are damaged. The structs named Head are
// the bytes as they are stored. Their times are nanoseconds of the wall clock.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "troupe/actors/rows.h"
#include "troupe/state_map/tree/page_tree.h"
#include "troupe/workflows/workflow.h"

namespace troupe::workflows {

using Status = schema::WorkflowInfo::Status;
inline constexpr int64_t kNever = INT64_MAX;
inline constexpr uint32_t kNoStep = UINT32_MAX;
// No step awaits the end of an inherited child. So its outcome names this step, plus the number of
// the input by which the workflow has got the child.
inline constexpr uint32_t kFirstInheritedStep = 1u << 31;

inline constexpr uint32_t kNothingHasLeft = 0;

// The index by status also lists the workflows that are `failing`, under this number.
inline constexpr Status kFailing{6};

// Each id stands for two of kIdBits bits, so that a query can pass over most actors that lack it.
// IdCondition() in the module `http` has the same numbers. They are stored.
inline constexpr uint32_t kIdBits = 24;
inline constexpr uint32_t kFirstIdLabel = 8;
inline constexpr uint32_t kLabelOfKnownIds = 1u << 7;  // Without it, an actor may have any id.

struct RecordHead {
  Id128 run;            // Random, so that a later workflow with this id has other keys and answers.
  uint64_t parent = 0;  // The lower half of the `run` of the workflow that has started it, or 0.
  uint64_t interface_id = 0;
  uint64_t checksum = 0;  // Of the method and the arguments of its first generation.
  int64_t started = 0;
  int64_t due = kNever;  // When it must go on, or be forgotten if it has ended.
  uint64_t build = 0;    // ProgramBuild() of the program that has first run this generation.
  uint32_t generation = 0;
  uint32_t inputs = 0;
  uint32_t heard = 0;  // For so many inputs, all steps that follow from them are stored.
  uint32_t steps = 0;
  uint32_t bytes = 0;
  uint16_t method_id = 0;
  Status status = Status::RUNNING;
  uint16_t failures = 0;  // In a row, while it is stuck.
  uint16_t sections = 0;  // How many of its steps are of the kind END.
  uint16_t signals = 0;   // How many of its inputs are signals. Once it has ended: unread ones.
  uint16_t waiters = 0;
  uint16_t failed_compensations = 0;
  bool cancelled = false;     // A cancellation is among its inputs.
  bool forced = false;        // An operator has told it to compensate.
  bool closed = false;        // Its function will receive no more signals.
  bool only_signals = false;  // See WorkflowInfo.
  bool warned = false;        // The log has said that its history is nearly full.
  bool failing = false;       // See WorkflowInfo.
};
// What the record keeps while a bug makes the workflow stuck (W13).
struct Stall {
  // When it may make the steps again whose bugs it has not caught. kNever once it has done so.
  int64_t repeat_at = 0;
  std::vector<uint32_t> repeated = {};  // The steps that it has made again since its last pause.
};
struct Record : RecordHead {
  std::string detail = {};
  std::string markers = {};            // The answers of Patched().
  std::vector<uint64_t> listens = {};  // The signals for which a compensation waits now.
  std::optional<Stall> stall = std::nullopt;

  bool ended() const { return status >= Status::COMPLETED; }
  bool ending() const { return !ended() && (closed || cancelled || forced); }
  std::string NameOfRun() const;  // For callers. It shows only half of `run`, which is in keys.
};

struct InputHead {
  enum class Kind : uint16_t {
    kStart,
    kValue,  // A call or an effect has ended with this value,
    kError,  // or with this error.
    kSignal,
    kCancel,
    kTime,    // It has only a time, at which waits have ended.
    kGiveUp,  // An operator no longer wants the workflow to wait for old calls.
    kVoid,    // It was the bug of a step that has been made again.
    kChild,   // The workflow has inherited this OtherWorkflow. These follow the start.
  };
  Kind kind = Kind::kStart;
  Effect effect = Effect::kUnknown;  // Of the step that has ended.
  uint32_t step = 0;
  int64_t at = 0;  // When it has arrived.
};
struct Input : InputHead {
  std::string value = {};
  std::string name = {};  // Of a signal. For the start, the metadata of its call.

  // Returns an error if `value` is too large.
  static Input Value(uint32_t step, std::string value, Effect effect = Effect::kTaken);
  static Input Error(uint32_t step, const kj::Exception& error, Effect effect);
  static Input ErrorOfCall(uint32_t step, const kj::Exception& error);
  // `type` is the id of the struct with the parameters, and `message` has them.
  static Input Signal(uint64_t type, std::string_view name, std::string_view message);
  uint64_t signal_type() const;
  std::string_view signal_message() const;
};

struct StepHead {
  using Kind = schema::WorkflowStep::Kind;
  using Outcome = schema::WorkflowStep::Outcome;
  Kind kind = Kind::STEP;
  Outcome outcome = Outcome::OPEN;  // Only of a wait. An input has that of a call or an effect.
  uint32_t heard = 0;               // How many inputs came before it.
  uint64_t checksum = 0;  // Of all that must be the same in a replay. Of a RECEIVE: the signal.
  int64_t began = 0;
  int64_t due = kNever;  // The limit of a wait, or the next attempt of an effect.
  uint32_t failures = 0;
  // RECEIVE: the input that it has read. NOTE: the step that it undoes, or kNoStep. WITHDRAW: the
  // NOTE. END of the function: the Status with which the workflow ends. EFFECT: kNothingHasLeft
  // while its first attempt waits for a place.
  uint32_t link = kNoStep;

  bool is_wait() const { return kind == Kind::SLEEP || kind == Kind::RECEIVE; }
  bool Repeats(const StepHead& other) const {
    return kind == other.kind && heard == other.heard && checksum == other.checksum;
  }
};
struct Step : StepHead {
  std::string name = {};  // For people.
  // The last error if it has failures. Otherwise the result of a STEP, the time at which a wait has
  // ended, the kind and the arguments of a NOTE, or the OtherWorkflow that it concerns.
  std::string value = {};
  std::string details = {};  // See StepDetails.
};

// A workflow that another one starts, awaits or cancels.
struct OtherWorkflow {
  ActorId actor;
  uint64_t result_interface = 0;  // See LongPollInterfaceOf().
  std::string id;

  std::string Encode() const;
  static OtherWorkflow Decode(std::string_view bytes);
};

// A workflow that awaits the end of this one. `note` is that of its call.
struct Waiter {
  ActorId actor;
  std::string note;
};

kj::Exception TooLarge(const std::string& what, size_t bytes, ErrorCode code = ErrorCode::kNone);
std::string EncodeError(const kj::Exception& error);
kj::Exception DecodeError(const std::string& bytes);
Effect EffectOfFailedCall(const kj::Exception& error);
bool MayCallAgain(const kj::Exception& error);  // True if the call has changed nothing at all.
std::string Describe(const Step& step);
Undo UndoOfNote(const Step& note);
std::string KeyOfEffect(const Record& record, uint32_t number, const Step& effect);
Payload PayloadOf(std::string_view message);  // Also takes the empty value of empty results.

class Histories {
 public:
  explicit Histories(Rows rows) : rows_(rows) {}  // They need MapPage::IsWellFormed as their check.

  std::optional<Record> Find(const std::string& id) const;
  std::optional<std::string> IdAfter(const std::string& id,
                                     std::optional<Status> status = std::nullopt) const;
  uint32_t Statuses() const;  // Bit N is set if a workflow has the Status N.
  uint32_t IdLabels() const;
  struct Due {
    int64_t at = kNever;
    std::string id = {};
  };
  Due FirstDue() const;
  Input ReadInput(const std::string& id, uint32_t number) const;
  Step ReadStep(const std::string& id, uint32_t number) const;
  // Returns the numbers of the signals that no step has read. Reads the whole history.
  std::vector<uint32_t> UnreadSignals(const std::string& id, const Record& record) const;
  // Of a workflow that has ended. Its time is that of the end, or 0 if 1.0.0-rc.1 has written it.
  Input ReadOutcome(const std::string& id) const;

  void RequireRoom() const;  // Throws OVERLOADED while too many changes wait for the replicas.
  // Lets IdLabels() tell the ids apart, unless there are workflows already that it does not know.
  void CountIds();
  void Write(const std::string& id, const Record& record);
  void Write(const std::string& id, uint32_t number, const Step& step);
  // Appends an input that has arrived `now`, and writes `record`, which is then due.
  void Add(const std::string& id, Record& record, Input input, absl::Time now);
  void MakeVoid(const std::string& id, Record& record, uint32_t input);  // Also writes `record`.
  void WriteOutcome(const std::string& id, const Input& outcome);
  // After these three, write or erase the record.
  void AddWaiter(const std::string& id, Record& record, const Waiter& waiter);
  std::vector<Waiter> TakeWaiters(const std::string& id, Record& record);
  void EraseHistory(const std::string& id, Record& record);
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
