// RowCalls: turns each row of a file into the key of an actor, and the parameters of a method in
// JSON.
//
// A cell such as 1.234 or 03/04/2027 has two meanings. So Survey() first reads the whole file, and
// lets the other cells of each column decide.
//
// Errors: What concerns all rows throws FAILED, and the message names the flag that helps. A bad
// row only gets a Status.
#pragma once

#include <array>
#include <cstdint>
#include <map>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "capnp/schema.h"
#include "progress.h"
#include "spellings.h"
#include "troupe/import/row_file.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

struct RowCallOptions {
  using Pairs = std::vector<std::pair<std::string, std::string>>;

  // The parts of the key. Those with an odd index name columns, and the others stand for
  // themselves.
  std::vector<std::string> key = {"", "key", ""};
  Pairs mapped;    // A column, and its parameter.
  Pairs defaults;  // A parameter, and its cell if that is missing or empty.
  // These have the folded names of columns.
  std::set<std::string> ignored, as_is;
  std::map<std::string, size_t> padded;

  std::optional<Convention> decimals, dates;
  std::string time_format;
  std::optional<absl::TimeZone> zone;
  std::optional<absl::Duration> duration_unit;
};

struct RowCall {
  std::string key;
  std::string json;
};

class RowCalls {
 public:
  // `map` has the names of the types to which refs lead, and outlives this object.
  RowCalls(capnp::StructSchema params, const ClusterState& map, RowCallOptions options);

  bool IsColumn(std::string_view name) const;  // True if a column with this name would be used.
  // Reads all rows, and returns their number. Call it once, before Convert().
  uint64_t Survey(RowFile& file, Progress& progress);
  std::vector<std::string> Judgements() const;  // Says how ambiguous cells are read.
  absl::StatusOr<RowCall> Convert(const FileRow& row) const;

 private:
  enum class Kind : uint8_t {
    kText,
    kInteger,
    kFloat,
    kBool,
    kEnum,
    kTime,
    kDuration,
    kRef,
    kJson
  };

  // A parameter, or a field at any depth within one.
  struct Param {
    std::string name, path;
    capnp::Type type = {};  // Without its optional and its box.
    Kind kind = Kind::kJson;
    bool is_optional = false;  // Leaving it out means something.
    bool is_secret = false;
    std::vector<Param> fields = {};
    std::map<std::string, std::string> enumerants = {};  // By their folded names.
    std::string fallback = {};                           // JSON, from --default.
    std::optional<size_t> column = {};
    bool is_given = false;  // It or one of its fields has a column or a fallback.
  };

  struct Sighting {
    uint64_t line = 0;  // 0 if there was none.
    std::string text;
  };
  struct Column {
    std::optional<Convention> convention() const;  // That which its cells prove.
    size_t WidthIfZerosAreLost() const;            // 0 if they do not seem so.

    std::string name, folded;
    const Param* param = nullptr;
    bool is_key = false;
    bool is_as_is = false;
    std::string complaint = {};  // Why nothing may be in this column.

    // What the survey has found.
    std::array<Sighting, 2> proofs = {};  // For each Convention, a cell that fits no other.
    Sighting ambiguous = {}, without_offset = {};
    bool may_have_lost_zeros = true;
    std::map<size_t, uint64_t> cells_by_width = {};
  };

  void AddFields(Param& parent, int depth);
  void AddNames(Param& param, size_t skipped_bytes);
  Param* FindParam(std::string_view name) const;
  Param& ParamOfFlag(const char* flag, const std::string& name) const;
  std::string NearestParam(std::string_view name) const;

  void Bind(const std::vector<std::string>& names);
  void BindKey();
  void BindColumn(size_t index);
  static void Unbind(Param& param);
  static bool MarkGiven(Param& param);
  void RequireKnownColumns() const;
  void RequireAllParams() const;
  static void ListMissing(const Param& parent, std::vector<std::string>& missing);

  void SurveyRow(const FileRow& row);
  void SurveyCell(Column& column, const RowCell& cell, uint64_t line) const;
  void RequireOneMeaning(const Column& column) const;

  absl::Status CheckRow(const FileRow& row) const;
  bool HasValue(const Param& param, const FileRow& row) const;
  absl::Status AppendFields(const Param& parent, const FileRow& row, std::string& out) const;
  absl::StatusOr<std::string> KeyOf(const FileRow& row) const;
  absl::StatusOr<std::string> TextOf(const Column& column, const RowCell& cell) const;
  absl::StatusOr<std::string> JsonOf(const Param& param, const Column& column,
                                     const RowCell& cell) const;
  absl::StatusOr<std::string> NumberOf(Kind kind, const Column& column, std::string text) const;
  absl::StatusOr<std::string> TimeOf(const Column& column, const std::string& text) const;
  absl::StatusOr<std::string> DurationOf(const Column& column, const std::string& text) const;
  std::string RefOf(const Param& param, const std::string& text) const;
  std::optional<SpelledTime> ReadTime(const std::string& text, Convention convention) const;

  const ClusterState& map_;
  const RowCallOptions options_;
  Param root_;
  size_t params_ = 0;
  std::map<std::string, Param*, std::less<>> by_path_;
  std::map<std::string, Param*> by_folded_;  // Null if several have the name.
  std::vector<Column> columns_;
  std::vector<size_t> key_columns_;
  bool is_csv_ = true;
  uint64_t last_line_ = 0;  // Of the last row.
};

}  // namespace troupe
