#include "troupe/import/row_file.h"

#include <csv.h>
#include <fcntl.h>
#include <iconv.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <map>
#include <tuple>
#include <utility>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "kj/io.h"
#include "troupe/json/json_document.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr size_t kRowBytesMax = 8 << 20;  // No larger row fits into a call.
constexpr size_t kColumnsMax = 16384;     // As in a spreadsheet.
constexpr size_t kReadBytes = 64 << 10;
constexpr size_t kRowsAboveHeaderMax = 30;  // Titles and notes take fewer.
constexpr size_t kRowsThatShowWidth = 1000;
constexpr char kUsualSeparators[] = ",;\t|";
constexpr std::string_view kUtf8Mark = "\xef\xbb\xbf";

struct FileStart {
  std::string_view bytes;
  const char* meaning;
};
constexpr FileStart kByteOrderMarks[] = {{kUtf8Mark, ""},
                                         {{"\xff\xfe\0\0", 4}, "UTF-32LE"},
                                         {"\xff\xfe", "UTF-16LE"},
                                         {"\xfe\xff", "UTF-16BE"}};
constexpr FileStart kOtherFormats[] = {
    {"PK\x03\x04", "a workbook (.xlsx or .ods) or a zip file: save its sheet as CSV in UTF-8"},
    {"\xd0\xcf\x11\xe0", "a workbook (.xls): save its sheet as CSV in UTF-8"},
    {"\x1f\x8b", "compressed: unpack it with gunzip"}};

std::string_view WithoutBlanks(std::string_view text) {
  const auto stripped = absl::StripAsciiWhitespace({text.data(), text.size()});
  return {stripped.data(), stripped.size()};
}

bool HasNoText(const RowCell& cell) { return WithoutBlanks(cell.text).empty(); }

// Appends `value` as JSON. Returns false if UTF-8 cannot express one of its strings.
bool AppendJson(const JsonValue& value, std::string& out) {
  if (!value.is_list()) {
    out += value.is_null()     ? "null"
           : value.is_bool()   ? (value.is_true() ? "true" : "false")
           : value.is_string() ? QuotedJson(value.text())
                               : value.Spelling();
    return value.kind() != JsonValue::Kind::kHalfPair;
  }
  out += '[';
  const char* separator = "";
  for (const JsonValue& item : value.items()) {
    out += std::exchange(separator, ",");
    if (!AppendJson(item, out)) return false;
  }
  out += ']';
  return true;
}

}  // namespace

std::string FoldedColumnName(std::string_view name) {
  return absl::AsciiStrToLower(absl::StrReplaceAll({name.data(), name.size()}, {{" ", ""},
                                                                                {"\t", ""},
                                                                                {"\r", ""},
                                                                                {"\n", ""},
                                                                                {"\u00a0", ""},
                                                                                {"_", ""},
                                                                                {"-", ""},
                                                                                {".", ""}}));
}

// The lines of the file in UTF-8, which may end with LF, CR LF or CR. Offsets count from the first
// byte that has not been dropped.
class RowFile::Text {
 public:
  explicit Text(const RowFileOptions& options)
      : path_(options.path),
        encoding_(options.encoding),
        fd_(::open(path_.c_str(), O_RDONLY | O_CLOEXEC | O_NONBLOCK)) {
    if (fd_.get() < 0 || ::fstat(fd_, &opened_) != 0) FailToRead();
    if (!S_ISREG(opened_.st_mode))
      Refuse("is not a regular file, and an import must read its rows several times");
    ReadBytes();
    for (const FileStart& format : kOtherFormats) {
      if (unconverted_.starts_with(format.bytes)) Refuse(absl::StrCat("is ", format.meaning));
    }
    const auto* const mark = std::ranges::find_if(kByteOrderMarks, [this](const FileStart& start) {
      return unconverted_.starts_with(start.bytes);
    });
    if (mark != std::end(kByteOrderMarks)) {
      encoding_ = mark->meaning;
      mark_bytes_ = mark->bytes.size();
    }
    if (encoding_.empty() && unconverted_.find('\0') < 4)
      Refuse("has zero bytes, so it is no text in UTF-8: if it is UTF-16, add --encoding utf-16le");
    if (encoding_.empty()) return;
    iconv_t converter = ::iconv_open("UTF-8", encoding_.c_str());
    if (reinterpret_cast<intptr_t>(converter) == -1) {
      Refuse(absl::StrCat("cannot be converted from ", encoding_,
                          " on this machine: see `iconv --list`, or save it as UTF-8"));
    }
    converter_.reset(converter, ::iconv_close);
  }

  void Rewind() {
    read_ = mark_bytes_;
    unconverted_.clear();
    text_.clear();
    start_ = 0;
    line_ = 1;
    if (converter_ != nullptr) ::iconv(converter_.get(), nullptr, nullptr, nullptr, nullptr);
  }

  // Returns the offset behind the line that begins at `from`. That is `from` at the end of the
  // file.
  size_t EndOfLine(size_t from) {
    for (size_t at = from;;) {
      const std::string_view rest = Part(0, SIZE_MAX);
      while (at < rest.size() && rest[at] != '\n' && rest[at] != '\r') ++at;
      if (at + 1 < rest.size()) return at + (rest[at] == '\r' && rest[at + 1] == '\n' ? 2 : 1);
      if (at - from > kRowBytesMax) {
        Refuse(absl::StrCat("has a line of more than ", kRowBytesMax, " bytes, at or after line ",
                            line_));
      }
      if (!Fill()) return text_.size() - start_;
    }
  }
  std::string_view Part(size_t from, size_t to) const {
    return std::string_view(text_).substr(start_ + from, to - from);
  }
  // Moves the text before `end`, which has so many lines, into `row`.
  void Take(size_t end, uint64_t lines, FileRow& row) {
    row.line = std::exchange(line_, line_ + lines);
    row.whole = Part(0, end);
    start_ += end;
  }

  [[noreturn]] void Refuse(const std::string& why) const { Throw(Failed(path_ + " " + why)); }
  bool is_plain_utf8() const { return mark_bytes_ == 0 && encoding_.empty(); }
  uint64_t bytes() const { return static_cast<uint64_t>(opened_.st_size); }
  uint64_t bytes_read() const { return read_; }

 private:
  [[noreturn]] void FailToRead() const {
    Refuse(absl::StrCat("cannot be read: ", std::strerror(errno)));
  }

  bool ReadBytes() {
    const size_t had = unconverted_.size();
    unconverted_.resize(had + kReadBytes);
    const ssize_t got = ::pread(fd_, &unconverted_[had], kReadBytes, static_cast<off_t>(read_));
    struct stat now = {};
    if (got < 0 || ::fstat(fd_, &now) != 0) FailToRead();
    const auto version = [](const struct stat& of) {
      return std::tuple(of.st_size, of.st_mtim.tv_sec, of.st_mtim.tv_nsec);
    };
    if (version(now) != version(opened_))
      Refuse("has changed while it was read: run the command again when the file is complete");
    unconverted_.resize(had + static_cast<size_t>(got));
    read_ += static_cast<size_t>(got);
    return got > 0;
  }

  bool Fill() {
    text_.erase(0, std::exchange(start_, 0));
    const bool has_more = ReadBytes();
    if (converter_ == nullptr) {
      text_ += unconverted_;
      unconverted_.clear();
      return has_more;
    }
    std::string converted(4 * unconverted_.size(), '\0');
    char *in = unconverted_.data(), *out = converted.data();
    size_t in_left = unconverted_.size(), out_left = converted.size();
    const bool is_wrong =
        ::iconv(converter_.get(), &in, &in_left, &out, &out_left) == SIZE_MAX && errno == EILSEQ;
    text_.append(converted.data(), out);
    unconverted_.erase(0, unconverted_.size() - in_left);
    if (is_wrong || (!has_more && in_left > 0)) {
      Refuse(absl::StrCat("is not valid ", encoding_, " in line ",
                          line_ + static_cast<uint64_t>(std::ranges::count(text_, '\n'))));
    }
    return has_more;
  }

  const std::string path_;
  std::string encoding_;
  const kj::AutoCloseFd fd_;
  struct stat opened_ = {};
  std::shared_ptr<void> converter_;  // Null for UTF-8.
  size_t mark_bytes_ = 0;
  uint64_t read_ = 0;
  std::string unconverted_;
  std::string text_;
  size_t start_ = 0;   // In `text_`.
  uint64_t line_ = 1;  // The number of the line at `start_`.
};

// Gives libcsv one line at a time, and so knows the lines of each record.
class RowFile::Csv {
 public:
  Csv() {
    ::csv_init(&parser_, kStrict);
    ::csv_set_blk_size(&parser_, kReadBytes);
  }
  ~Csv() { ::csv_free(&parser_); }
  Csv(const Csv&) = delete;
  Csv& operator=(const Csv&) = delete;

  void set_separator(char separator) {
    ::csv_set_delim(&parser_, static_cast<unsigned char>(separator));
  }
  char separator() { return static_cast<char>(::csv_get_delim(&parser_)); }
  void Rewind() { reread_bytes_ = 0; }

  // Returns false at the end of the file. A quote that is not closed properly would swallow the
  // next rows, so only the line with that quote becomes a record, which has a fault.
  bool Read(Text& text, FileRow& row) {
    const size_t first_end = text.EndOfLine(0);
    if (first_end == 0) return false;
    row_ = &row;
    row.cells.clear();
    row.fault.clear();
    is_complete_ = false;
    size_t end = first_end;
    uint64_t lines = 1;
    for (bool is_valid = Parse(text.Part(0, end)); is_valid && !is_complete_; ++lines) {
      const size_t from = std::exchange(end, text.EndOfLine(end));
      if (from == end) is_complete_ = ::csv_fini(&parser_, OnCell, OnEnd, this) == 0;
      if (from == end) break;
      is_valid = end <= kRowBytesMax && Parse(text.Part(from, end));
    }
    text.Take(is_complete_ ? end : first_end, is_complete_ ? lines : 1, row);
    if (is_complete_) return true;
    row.fault = "a quote is not closed, or text follows its end: within quotes, write \" as \"\"";
    ::csv_set_opts(&parser_, 0);
    ::csv_fini(&parser_, nullptr, nullptr, nullptr);
    ::csv_set_opts(&parser_, kStrict);
    // Each line of a file could open a quote that lasts to its end.
    reread_bytes_ += end - first_end;
    if (reread_bytes_ > 8 * (kRowBytesMax + text.bytes_read()))
      text.Refuse(absl::StrCat("has too many quotes that are not closed, as in line ", row.line));
    return true;
  }

 private:
  static constexpr unsigned char kLenient = CSV_REPALL_NL | CSV_EMPTY_IS_NULL;
  static constexpr unsigned char kStrict = kLenient | CSV_STRICT | CSV_STRICT_FINI;

  bool Parse(std::string_view line) {
    while (true) {
      line.remove_prefix(::csv_parse(&parser_, line.data(), line.size(), OnCell, OnEnd, this));
      if (line.empty()) return true;
      if (parser_.quoted != 0 || line.front() != '"') return false;
      // A quote within a cell that has not begun with one, as in `5" disk`, means itself.
      ::csv_set_opts(&parser_, kLenient);
      ::csv_parse(&parser_, line.data(), 1, OnCell, OnEnd, this);
      ::csv_set_opts(&parser_, kStrict);
      line.remove_prefix(1);
    }
  }
  static void OnCell(void* text, size_t bytes, void* self) {
    std::vector<RowCell>& cells = static_cast<Csv*>(self)->row_->cells;
    if (cells.size() > kColumnsMax) return;
    cells.push_back(text == nullptr
                        ? RowCell{}
                        : RowCell{RowCell::Kind::kText, {static_cast<const char*>(text), bytes}});
  }
  static void OnEnd(int, void* self) { static_cast<Csv*>(self)->is_complete_ = true; }

  csv_parser parser_ = {};
  FileRow* row_ = nullptr;
  bool is_complete_ = false;
  uint64_t reread_bytes_ = 0;
};

RowFile::RowFile(RowFileOptions options, const std::function<bool(std::string_view)>& is_column)
    : options_(std::move(options)), text_(std::make_unique<Text>(options_)) {
  if (!LooksLikeJsonLines()) {
    csv_ = std::make_unique<Csv>();
    FindHeader(is_column);
    ReadHeader();
  }
  Rewind();
}

RowFile::~RowFile() = default;

uint64_t RowFile::bytes() const { return text_->bytes(); }
uint64_t RowFile::bytes_read() const { return text_->bytes_read(); }

void RowFile::Rewind() {
  text_->Rewind();
  if (!is_csv()) return;
  csv_->Rewind();
  FileRow row;
  while (row.line < header_line_ && NextRecord(row)) continue;
}

bool RowFile::Next(FileRow& row) {
  if (!(is_csv() ? NextRecord(row) : NextObject(row))) return false;
  if (!IsUtf8(row.whole)) {
    row.fault = "it is not UTF-8: name the file's encoding, such as --encoding windows-1252";
  } else if (row.fault.empty()) {
    is_csv() ? CheckShape(row) : ReadObject(row);
  }
  return true;
}

// ---- CSV

// Reads the next record that has any text.
bool RowFile::NextRecord(FileRow& row) {
  while (csv_->Read(*text_, row)) {
    if (!row.fault.empty() || !std::ranges::all_of(row.cells, HasNoText)) return true;
  }
  return false;
}

std::string RowFile::SeparatorsToTry() {
  if (options_.separator != 0) return {options_.separator};
  text_->Rewind();
  std::string_view first = text_->Part(0, text_->EndOfLine(0));
  if (first.starts_with('"')) first.remove_prefix(1);
  return first.starts_with("sep=") && first.size() > 4 ? std::string{first[4]} : kUsualSeparators;
}

void RowFile::FindHeader(const std::function<bool(std::string_view)>& is_column) {
  // If no name is known, the widest row is the header, about whose names the user is then told.
  std::pair<ptrdiff_t, ptrdiff_t> best;
  char best_separator = ',';
  for (const char separator : SeparatorsToTry()) {
    csv_->set_separator(separator);
    text_->Rewind();
    csv_->Rewind();
    FileRow row;
    for (size_t above = 0; above <= kRowsAboveHeaderMax && NextRecord(row);) {
      if (row.line == 1 && row.whole.find("sep=") <= 1) continue;
      const auto known = std::ranges::count_if(
          row.cells, [&is_column](const RowCell& cell) { return is_column(cell.text); });
      const auto filled = std::ssize(row.cells) - std::ranges::count_if(row.cells, HasNoText);
      // A later row that is only wider is data, unless the best one so far is a single cell.
      const std::pair fit(known, known == 0 ? filled : std::min<ptrdiff_t>(filled, 2));
      if (row.fault.empty() && fit > best)
        std::tie(best, best_separator, header_line_, title_rows_) =
            std::tuple(fit, separator, row.line, above);
      ++above;
    }
  }
  if (header_line_ == 0) text_->Refuse("has no header: expected a line that names the columns");
  csv_->set_separator(best_separator);
}

void RowFile::ReadHeader() {
  text_->Rewind();
  csv_->Rewind();
  FileRow row;
  while (row.line < header_line_ && NextRecord(row)) continue;
  if (!IsUtf8(row.whole))
    text_->Refuse("is not UTF-8: name its encoding, such as --encoding windows-1252");
  if (row.cells.size() > kColumnsMax)
    text_->Refuse(absl::StrCat("has more than ", kColumnsMax, " columns"));
  line_end_ = row.whole.ends_with("\r\n") ? "\r\n" : row.whole.ends_with('\r') ? "\r" : "\n";
  columns_.reserve(row.cells.size());
  for (const RowCell& cell : row.cells) columns_.emplace_back(WithoutBlanks(cell.text));
  if (std::ranges::count(columns_, kReasonColumn) > 0) return;

  // The rows may have more separators at their ends than the header, or fewer. A row that differs
  // from most others has lost a cell, or has a separator in a value.
  size_t named = columns_.size();
  while (columns_[named - 1].empty()) --named;
  std::map<size_t, size_t> rows_by_width = {{columns_.size(), 0}};
  for (size_t i = 0; i < kRowsThatShowWidth && NextRecord(row); ++i) {
    if (row.cells.size() >= named &&
        std::all_of(row.cells.begin() + static_cast<ptrdiff_t>(named), row.cells.end(), HasNoText))
      ++rows_by_width[row.cells.size()];
  }
  size_t usual = columns_.size();
  for (const auto& [width, rows] : rows_by_width) {
    if (rows > rows_by_width.at(usual)) usual = width;
  }
  columns_.resize(usual);
}

void RowFile::CheckShape(FileRow& row) const {
  if (row.cells.size() != columns_.size()) {
    row.fault = absl::StrCat("expected ", columns_.size(), " cells, got ", row.cells.size(),
                             row.cells.size() > columns_.size()
                                 ? ": a value that contains the separator needs quotes"
                                 : "");
    return;
  }
  if (std::ranges::equal(row.cells, columns_, {}, &RowCell::text))
    row.fault = "it repeats the header";
  for (size_t i = 0; i < columns_.size(); ++i) {
    std::string& text = row.cells[i].text;
    if (columns_[i].empty() && !HasNoText(row.cells[i]))
      row.fault = absl::StrCat("cell ", i + 1, " has a value, but its column has no name");
    // Whatever has changed the ends of the file's lines has changed those within cells, too.
    if (line_end_ != "\n" && text.find('\r') != text.npos)
      absl::StrReplaceAll({{line_end_, "\n"}}, &text);
  }
}

// ---- JSON Lines

// Reads the next line that is neither blank nor a comment.
bool RowFile::NextObject(FileRow& row) {
  row.fault.clear();
  for (size_t end = text_->EndOfLine(0); end > 0; end = text_->EndOfLine(0)) {
    text_->Take(end, 1, row);
    const std::string_view line = WithoutBlanks(row.whole);
    if (!line.empty() && !line.starts_with("//")) return true;
  }
  return false;
}

bool RowFile::LooksLikeJsonLines() {
  text_->Rewind();
  FileRow row;
  if (!NextObject(row)) text_->Refuse("is empty");
  const std::string_view line = WithoutBlanks(row.whole);
  const std::string& path = options_.path;
  const bool is_named_so =
      absl::EndsWithIgnoreCase(path, "json") || absl::EndsWithIgnoreCase(path, ".jsonl");
  if (line == "[" || line.starts_with("[{") || (is_named_so && line.starts_with('[')))
    text_->Refuse("is one JSON list, but each row needs a line: convert it with jq -c '.[]'");
  if (line == "{")
    text_->Refuse("has objects of several lines, but each row needs one: convert it with jq -c .");
  return is_named_so || line.starts_with('{');
}

void RowFile::ReadObject(FileRow& row) {
  const JsonDocument document(row.whole);
  if (!document.root().is_object()) {
    row.fault =
        document.ok() ? "expected a JSON object" : "this is not valid JSON: " + document.error();
    return;
  }
  row.cells.assign(columns_.size(), {});
  for (const auto [name, value] : document.root().members()) {
    if (value.is_null()) continue;
    const absl::string_view key(name.text().data(), name.text().size());
    if (!members_.contains(key) && columns_.size() == kColumnsMax)
      text_->Refuse(absl::StrCat("has more than ", kColumnsMax, " columns"));
    const auto [member, is_new] = members_.try_emplace(key, columns_.size());
    if (is_new) columns_.emplace_back(name.text());
    row.cells.resize(columns_.size());
    RowCell& cell = row.cells[member->second];
    if (cell.kind != RowCell::Kind::kNothing)
      row.fault = "it has " + QuotedJson(name.text()) + " twice";
    cell.kind = value.is_string()   ? RowCell::Kind::kText
                : value.is_number() ? RowCell::Kind::kNumber
                                    : RowCell::Kind::kJson;
    if (value.is_string()) {
      cell.text = value.text();
    } else if (!AppendJson(value, cell.text)) {
      row.fault = QuotedJson(name.text()) + " has a string with half of a surrogate pair";
    }
  }
}

// ---- Rejected rows

namespace {

std::string QuotedForCsv(std::string_view text) {
  std::string out(::csv_write(nullptr, 0, text.data(), text.size()), '\0');
  ::csv_write(out.data(), out.size(), text.data(), text.size());
  return out;
}

}  // namespace

// The reason comes first, because a rejected row may have any number of cells.
std::string RowFile::HeadOfRejected() const {
  std::string head(text_->is_plain_utf8() ? "" : kUtf8Mark);
  if (!is_csv()) return head;
  if (!absl::StrContains(kUsualSeparators, csv_->separator()))
    absl::StrAppend(&head, "sep=", std::string{csv_->separator()}, line_end_);
  head += kReasonColumn;
  for (const std::string& name : columns_) (head += csv_->separator()) += QuotedForCsv(name);
  return head + line_end_;
}

std::string RowFile::Rejected(const FileRow& row, std::string_view reason) const {
  const std::string why = absl::StrCat("line ", row.line, ": ", Printable(reason));
  const bool has_end = row.whole.ends_with('\n') || row.whole.ends_with('\r');
  return absl::StrCat(is_csv() ? QuotedForCsv(why) + csv_->separator() : "// " + why + "\n",
                      row.whole, has_end ? "" : line_end_);
}

}  // namespace troupe
