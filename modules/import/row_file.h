// RowFile: reads a CSV or JSON Lines file row by row, as people and spreadsheets save it.
//
// It finds the separator and the header by itself, and keeps one row in memory. It blocks.
// Errors: A malformed row is returned with its `fault`, and the rows after it are still read. All
// else that is wrong with the file throws FAILED.
// Source: RFC 4180, and jsonlines.org. The parser of CSV is libcsv.
#pragma once

#include <cstddef>
#include <cstdint>
#include <functional>
#include <memory>
#include <string>
#include <string_view>
#include <vector>

#include "absl/container/flat_hash_map.h"

namespace troupe {

// Returns a name in lower case, and without blanks, `_`, `-` and `.`.
std::string FoldedColumnName(std::string_view name);

struct RowCell {
  enum class Kind : uint8_t {
    kNothing,  // In CSV, not even quotes. In JSON, null or no member.
    kText,     // Of CSV, or a string of JSON.
    kNumber,   // Of JSON.
    kJson,     // A bool, a list or an object of JSON.
  };
  Kind kind = Kind::kNothing;
  std::string text;
};

struct FileRow {
  uint64_t line = 0;           // Where the row begins, from 1 on.
  std::vector<RowCell> cells;  // One for each column, unless there is a fault.
  std::string whole;           // As the file has it, with the end of its line.
  std::string fault;           // Why the row cannot be read, or empty.
};

struct RowFileOptions {
  std::string path;
  std::string encoding;  // As iconv names it. Empty: UTF-8. A byte order mark overrides it.
  char separator = 0;    // 0: whichever fits the header.
};

class RowFile {
 public:
  // The column in which a file of rejected rows has the reasons.
  static constexpr char kReasonColumn[] = "import error";

  // The header is that row among the first ones which has the most cells that `is_column` accepts.
  RowFile(RowFileOptions options, const std::function<bool(std::string_view)>& is_column);
  ~RowFile();
  RowFile(const RowFile&) = delete;
  RowFile& operator=(const RowFile&) = delete;

  bool Next(FileRow& row);  // Skips empty rows. Returns false at the end.
  void Rewind();

  bool is_csv() const { return csv_ != nullptr; }
  // In JSON Lines, these are the names of the members that have been read so far. A column of CSV
  // may have no name, and is then empty in each row without a fault.
  const std::vector<std::string>& columns() const { return columns_; }
  uint64_t header_line() const { return header_line_; }
  uint64_t title_rows() const { return title_rows_; }  // Above the header, but not empty.
  uint64_t bytes() const;
  uint64_t bytes_read() const;

  // A file of rejected rows has the same format as this one, in UTF-8. These return its text.
  std::string HeadOfRejected() const;
  std::string Rejected(const FileRow& row, std::string_view reason) const;

 private:
  class Text;
  class Csv;

  bool LooksLikeJsonLines();
  void FindHeader(const std::function<bool(std::string_view)>& is_column);
  std::string SeparatorsToTry();
  void ReadHeader();
  bool NextRecord(FileRow& row);
  void CheckShape(FileRow& row) const;
  bool NextObject(FileRow& row);
  void ReadObject(FileRow& row);

  const RowFileOptions options_;
  std::unique_ptr<Text> text_;
  std::unique_ptr<Csv> csv_;
  std::vector<std::string> columns_;
  absl::flat_hash_map<std::string, size_t> members_;  // The indexes of the columns of JSON Lines.
  uint64_t header_line_ = 0;
  uint64_t title_rows_ = 0;
  std::string line_end_ = "\n";  // That of the header.
};

}  // namespace troupe
