#include "result_printer.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <charconv>
#include <cmath>
#include <cwchar>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "troupe/json/json_document.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"
#include "troupe/sql/columns.h"

namespace troupe {
namespace {

constexpr size_t kMeasuredRowsMax = 1000;
constexpr size_t kMeasuredBytesMax = 1 << 20;
constexpr size_t kPaddedWidthMax = 80;  // A longer text shifts only the rest of its own row.
constexpr int64_t kExactInJavaScript = int64_t{1} << 53;

void RequireWritten(const std::ostream& out) {
  if (out) return;
  if (errno == EPIPE) throw OutputClosed();
  Throw(Failed("cannot write the result"));
}

void PrintLine(std::string& line, std::ostream& out) {
  RequireWritten(out << line << '\n');
  line.clear();
}

// ---- A table

struct TableCell {
  explicit TableCell(const SqlValue& value)
      : text(Printable(PlainTextOf(value))),
        is_number(std::holds_alternative<int64_t>(value) || std::holds_alternative<double>(value)) {
    for (std::string_view rest = text; !rest.empty();) {
      const Utf8Character character = Utf8Character::FirstOf(rest);
      width += static_cast<size_t>(std::abs(::wcwidth(static_cast<wchar_t>(character.code))));
      rest.remove_prefix(character.bytes);
    }
  }

  std::string text;
  bool is_number;
  size_t width = 0;
};
using TableRow = std::vector<TableCell>;

TableRow CellsOf(const SqlStatement& statement) {
  TableRow row;
  for (int i = 0; i < statement.columns(); ++i) row.emplace_back(statement.ValueOf(i));
  return row;
}

void PrintCells(const TableRow& row, const std::vector<size_t>& widths, std::ostream& out) {
  std::string line;
  for (size_t i = 0; i < row.size(); ++i) {
    const std::string padding(widths[i] - std::min(widths[i], row[i].width), ' ');
    absl::StrAppend(&line, row[i].is_number ? padding + row[i].text : row[i].text + padding, "  ");
  }
  absl::StripTrailingAsciiWhitespace(&line);
  PrintLine(line, out);
}

void PrintAsTable(SqlStatement& statement, bool has_row, std::ostream& out) {
  std::vector<TableRow> rows(1);
  for (int i = 0; i < statement.columns(); ++i) rows[0].emplace_back(statement.NameOf(i));
  for (size_t bytes = 0; has_row && rows.size() <= kMeasuredRowsMax && bytes < kMeasuredBytesMax;
       has_row = statement.Next()) {
    for (const TableCell& cell : rows.emplace_back(CellsOf(statement))) bytes += cell.text.size();
  }
  std::vector<size_t> widths(rows[0].size());
  for (const TableRow& row : rows) {
    for (size_t i = 0; i < row.size(); ++i) {
      widths[i] = std::max(widths[i], std::min(row[i].width, kPaddedWidthMax));
      rows[0][i].is_number |= row[i].is_number;
    }
  }
  TableRow rule;
  for (const size_t width : widths) rule.emplace_back(std::string(width, '-'));
  rows.insert(rows.begin() + 1, std::move(rule));
  for (const TableRow& row : rows) PrintCells(row, widths, out);
  for (; has_row; has_row = statement.Next()) PrintCells(CellsOf(statement), widths, out);
}

// ---- CSV

// Each text is quoted, so that an empty one differs from NULL.
void AddCsvField(const SqlValue& value, bool is_first, std::string& line) {
  if (!is_first) line += ',';
  const auto* const text = std::get_if<std::string>(&value);
  if (text == nullptr) return (void)line.append(PlainTextOf(value));
  const absl::string_view start = absl::StripLeadingAsciiWhitespace(*text);
  const bool is_formula = !start.empty() && std::string_view("=+-@").find(start[0]) != text->npos;
  absl::StrAppend(&line, is_formula ? "\"'" : "\"", absl::StrReplaceAll(*text, {{"\"", "\"\""}}),
                  "\"");
}

void PrintAsCsv(SqlStatement& statement, bool has_row, std::ostream& out) {
  std::string line;
  for (int i = 0; i < statement.columns(); ++i) AddCsvField(statement.NameOf(i), i == 0, line);
  for (PrintLine(line, out); has_row; has_row = statement.Next()) {
    for (int i = 0; i < statement.columns(); ++i) AddCsvField(statement.ValueOf(i), i == 0, line);
    PrintLine(line, out);
  }
}

// ---- JSON

void PrintAsJson(SqlStatement& statement, bool has_row, std::ostream& out) {
  std::vector<std::string> members;
  members.reserve(static_cast<size_t>(statement.columns()));
  SqlNames names;
  for (int i = 0; i < statement.columns(); ++i)
    members.push_back((i == 0 ? "{" : ",") + QuotedJson(names.Take(statement.NameOf(i))) + ":");
  for (std::string line; has_row; has_row = statement.Next()) {
    for (int i = 0; const std::string& member : members) {
      absl::StrAppend(&line, member,
                      JsonOfValue(statement.ValueOf(i), statement.DeclaredTypeOf(i)));
      ++i;
    }
    PrintLine(line += '}', out);
  }
}

}  // namespace

std::string PlainTextOf(const SqlValue& value) {
  if (const auto* text = std::get_if<std::string>(&value)) return *text;
  if (const auto* number = std::get_if<int64_t>(&value)) return std::to_string(*number);
  const auto* const real = std::get_if<double>(&value);
  if (real == nullptr) return "";
  if (std::isinf(*real)) return *real > 0 ? "Infinity" : "-Infinity";
  std::array<char, 32> digits{};
  const bool is_usual = *real == 0 || (std::abs(*real) >= 1e-6 && std::abs(*real) < 1e21);
  const auto format = is_usual ? std::chars_format::fixed : std::chars_format::scientific;
  return {digits.data(), std::to_chars(digits.begin(), digits.end(), *real, format).ptr};
}

std::string JsonOfValue(const SqlValue& value, std::string_view declared_type) {
  if (std::holds_alternative<std::monostate>(value)) return "null";
  std::string text = PlainTextOf(value);
  if (const auto* number = std::get_if<int64_t>(&value)) {
    if (declared_type == kBooleanColumn && (*number == 0 || *number == 1))
      return *number == 1 ? "true" : "false";
    if (*number >= -kExactInJavaScript && *number <= kExactInJavaScript) return text;
  } else if (const auto* real = std::get_if<double>(&value)) {
    if (std::isfinite(*real)) return text;
  } else if (declared_type == kJsonColumn && (text.starts_with('{') || text.starts_with('['))) {
    // A union of several selects has the declared types of the first.
    if (JsonDocument(text).ok()) return text;
  }
  return QuotedJson(text);
}

void PrintResult(SqlStatement& statement, ResultFormat format, std::ostream& out) {
  const bool has_row = statement.Next();
  if (statement.columns() == 0) return;
  if (format == ResultFormat::kTable) PrintAsTable(statement, has_row, out);
  if (format == ResultFormat::kCsv) PrintAsCsv(statement, has_row, out);
  if (format == ResultFormat::kJson) PrintAsJson(statement, has_row, out);
  RequireWritten(out.flush());
}

}  // namespace troupe
