// CheckReport: what the check of a backup has found, and what it is checking now.
//
// A child process runs the user's code, and its parent watches it. The report lies in memory that
// both share, so the parent knows which item has crashed, and the next child goes on counting. A
// problem is printed at once, so that memory does not grow with their number.
//
// While a child lives, its parent may call only running().
#pragma once

#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>

#include "absl/time/time.h"
#include "kj/common.h"
#include "troupe/runtime/ids.h"

namespace troupe {

class CheckReport {
 public:
  // An item is a state, a workflow or the like. Each child meets the items in the same order.
  struct Position {
    ShardId shard = 0;
    uint64_t item = 0;  // From 1 on in each shard.
    friend auto operator<=>(const Position&, const Position&) = default;
  };

  CheckReport();
  ~CheckReport();
  KJ_DISALLOW_COPY(CheckReport);

  // ---- Items. `group` is a line of the summary, such as "workflows of Customer".
  void Begin(Position position, const std::string& group, std::string_view name,
             absl::Duration limit);
  enum class Verdict : uint8_t { kFits, kProblem, kNotChecked };
  void End(Verdict verdict, std::string_view why = {});
  Position last() const;  // Of the last item that has begun.

  struct Running {
    uint64_t number = 0;  // Differs for each item.
    absl::Duration limit;
  };
  std::optional<Running> running() const;  // Nothing between items.

  // ---- The whole check
  void AddProblem(std::string_view name, std::string_view why);
  // A child says that it has gone through the backup, or with an `error`, why it could not.
  void Finish(std::string_view error);
  std::optional<std::string> finished() const;
  uint64_t problems() const;
  uint64_t not_checked() const;
  void PrintGroups() const;

 private:
  struct Group;
  struct Shared;

  uint32_t FindGroup(const std::string& name);

  Shared* const shared_;
  std::map<std::string, uint32_t> groups_;  // Those that this process has looked up.
};

}  // namespace troupe
