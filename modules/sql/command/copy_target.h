// CopyTarget: where an ArchiveFollower keeps its tables, or prints their changes.
//
// For one thread. All functions block. Errors: UNIMPLEMENTED if trying again would not help, and
// otherwise FAILED. Rules: modules/sql/README.md S6 to S9.
#pragma once

#include <cstdint>
#include <memory>
#include <string>
#include <vector>

#include "absl/functional/function_ref.h"
#include "mirror_table.h"

namespace troupe {

enum class RowChange : uint8_t { kPut, kDelete };
// A deletion comes with the former row. No step deletes a row that it has put.
using TakeRowChange = absl::FunctionRef<void(const MirrorTable&, const SqlRow&, RowChange)>;

// A *place* is a text that names the point and the choice of types which a target shows.
struct CopyStep {
  std::string from;  // Empty if the target has no place yet.
  std::string to;
  absl::Time at;
  std::string lacks;
  std::vector<const MirrorTable*> tables;  // With that of the errors.
  // The rows are all that the tables shall have, and the columns may have changed.
  bool is_whole = false;
  absl::FunctionRef<void(TakeRowChange)> read_rows;
};

class CopyTarget {
 public:
  struct Place {
    std::string reached = {};
    // Where a step was going that has been interrupted, and cannot be taken back. No place if that
    // step was whole.
    std::string interrupted = {};
  };
  virtual ~CopyTarget() = default;

  virtual Place ReadPlace() = 0;  // Called first, and after each error.
  // Returns false, and changes nothing, unless the target is at `step.from`.
  virtual bool Write(const CopyStep& step) = 0;

  virtual bool wants_each_point() const { return false; }  // Also while it catches up.
  virtual size_t key_bytes_max() const { return SIZE_MAX; }
};

// Makes the file if need be, so that only its owner may read it.
std::unique_ptr<CopyTarget> CopyIntoSqlite(const std::string& path);
// Writes lines of JSON to `fd`. `state_file` may be empty. Write() also throws OutputClosed.
std::unique_ptr<CopyTarget> CopyIntoLines(int fd, const std::string& state_file);

}  // namespace troupe
