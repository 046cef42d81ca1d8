#include "row_calls.h"

#include <algorithm>

#include "absl/strings/str_join.h"
#include "troupe/actors/names/actor_id.h"
#include "troupe/actors/schemas/secrets.h"
#include "troupe/actors/schemas/value_form.h"
#include "troupe/actors/troupe.capnp.h"
#include "troupe/json/json_document.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"
#include "troupe/runtime/shell_word.h"

namespace troupe {
namespace {

// A struct may contain itself. Fields beyond these limits get no columns of their own.
constexpr int kParamDepthMax = 4;
constexpr size_t kParamsMax = 16384;

constexpr size_t kShownCellBytesMax = 60;

absl::Status BadCell(const std::string& why) { return absl::InvalidArgumentError(why); }

std::string ShownCell(const std::string& text) {
  return QuotedJson(text.size() > kShownCellBytesMax ? text.substr(0, kShownCellBytesMax) + "..."
                                                     : text);
}

// `troupe sql --csv` puts an apostrophe before a text that a spreadsheet would take for a formula.
// Other programs write ="007" to keep leading zeros.
std::string WithoutFormulaGuard(const std::string& text) {
  if (text.size() >= 3 && text.starts_with("=\"") && text.find('"', 2) == text.size() - 1)
    return text.substr(2, text.size() - 3);
  if (!text.starts_with('\'')) return text;
  const size_t first = text.find_first_not_of(" \t\r\n\v\f", 1);
  return first != text.npos && absl::StrContains("=+-@", text[first]) ? text.substr(1) : text;
}

// Returns why a cell of CSV seems to stand for a text that is lost, or null.
const char* WhyNoRealText(const std::string& text) {
  constexpr std::array<const char*, 7> kErrors = {"#N/A",  "#REF!",  "#VALUE!", "#DIV/0!",
                                                  "#NUM!", "#NAME?", "#NULL!"};
  if (std::ranges::count(kErrors, text) > 0) return "is a spreadsheet's error";
  if (text == kHiddenSecret) return "stands for a secret that was not exported";
  if (text.find('\0') != text.npos) return "has a zero byte";
  if (text.find("E+") != text.npos && (SpelledNumber::Read(text, Convention::kAmerican) ||
                                       SpelledNumber::Read(text, Convention::kEuropean)))
    return "is what a spreadsheet makes of many digits, so format the column as text there";
  return nullptr;
}

// Returns why a key in CSV seems to differ from that of the intended actor, or null.
const char* WhyNoRealKey(const std::string& text) {
  if (PlainSpelling(text).size() != text.size() &&
      (absl::ascii_isspace(text.front()) || absl::ascii_isspace(text.back()) ||
       text.starts_with("\u00a0") || text.ends_with("\u00a0")))
    return "begins or ends with a blank";
  if (text.size() > 2 && text.ends_with(".0") && HasOnlyDigits(text.substr(0, text.size() - 2)))
    return "is a whole number that was written with a point";
  return nullptr;
}

bool NamesTotal(const std::string& text) {
  constexpr std::array<const char*, 7> kWords = {"total", "totals", "subtotal", "grandtotal",
                                                 "sum",   "summe",  "gesamt"};
  return std::ranges::count(kWords, FoldedColumnName(absl::StrReplaceAll(text, {{":", ""}}))) > 0;
}

// Returns the meaning of a cell by the `chosen` convention. Without one, it is the cell's only
// meaning, or else that by the `usual` convention of its column.
template <typename Read>
auto MeaningOfCell(Read read, std::optional<Convention> chosen, std::optional<Convention> usual) {
  if (chosen) return read(*chosen);
  auto american = read(Convention::kAmerican), european = read(Convention::kEuropean);
  if (!american || !european || *american == *european) return american ? american : european;
  return usual ? read(*usual) : std::nullopt;
}

// Checks a cell for a list, a map, a struct or a Void. It must not contain a `hidden` secret.
absl::StatusOr<std::string> AsJson(capnp::Type type, const std::string& text,
                                   const std::string& hidden) {
  if (type.isVoid() && ReadSpelledTruth(text) == true)
    return "null";  // It chooses a union's member.
  if (!hidden.empty() && absl::StrContains(text, hidden))
    return BadCell("expected the secret, which was not exported");
  if (JsonDocument(text).ok()) return text;
  return BadCell(R"(expected JSON, such as ["a", "b"] or {"a": 1})");
}

std::string AdviceToKeep(const std::string& column) {
  return "; if it is meant so, add --as-is " + QuoteForShell(column);
}

}  // namespace

// ---- The parameters

RowCalls::RowCalls(capnp::StructSchema params, const ClusterState& map, RowCallOptions options)
    : map_(map), options_(std::move(options)) {
  root_.type = params;
  AddFields(root_, 0);
  for (Param& param : root_.fields) AddNames(param, 0);
  // The fields of a method's only struct need not be named after it.
  const auto has_fields = [](const Param& param) { return !param.fields.empty(); };
  if (std::ranges::count_if(root_.fields, has_fields) == 1) {
    Param& only = *std::ranges::find_if(root_.fields, has_fields);
    const auto whole_paths = by_folded_;
    for (Param& field : only.fields) AddNames(field, only.path.size() + 1);
    for (const auto& [name, param] : whole_paths) by_folded_[name] = param;
  }
  for (const auto& [column, param] : options_.mapped) ParamOfFlag("--map", param);
  for (const auto& [name, value] : options_.defaults) {
    Param& param = ParamOfFlag("--default", name);
    param.is_optional |= value.empty();
    if (value.empty()) continue;
    const auto json =
        JsonOf(param, {name, name, &param, false, true}, {RowCell::Kind::kText, value});
    if (!json.ok()) Throw(Failed(absl::StrCat("--default ", name, ": ", json.status().message())));
    param.fallback = *json;
  }
}

void RowCalls::AddFields(Param& parent, int depth) {
  const auto fields = parent.type.asStruct().getFields();
  params_ += fields.size();
  parent.fields.reserve(fields.size());
  for (const auto field : fields) {
    const auto proto = field.getProto();
    const std::string name = proto.getName().cStr();
    Param& param = parent.fields.emplace_back(
        Param{name, depth == 0 ? name : parent.path + "." + name, field.getType()});
    capnp::Type& type = param.type;
    param.is_secret = parent.is_secret || IsSecret(field);
    param.is_optional = FormOf(type) == ValueForm::kOptional || type.isVoid() ||
                        (proto.isSlot() && proto.getSlot().getHadExplicitDefault()) ||
                        proto.getDiscriminantValue() != capnp::schema::Field::NO_DISCRIMINANT;
    if (FormOf(type) == ValueForm::kOptional) type = InnerOf(type.asStruct()).getType();
    type = Unboxed(type);
    const ValueForm form = FormOf(type);
    const bool is_ref = type.isInterface() ||
                        (type.isStruct() &&
                         type.asStruct().getProto().getId() == capnp::typeId<schema::ActorRef>());
    const std::pair<bool, Kind> kinds[] = {
        {type.isText() || type.isData(), Kind::kText},
        {type.which() >= capnp::schema::Type::INT8 && type.which() <= capnp::schema::Type::UINT64,
         Kind::kInteger},
        {type.isFloat32() || type.isFloat64(), Kind::kFloat},
        {type.isBool(), Kind::kBool},
        {type.isEnum(), Kind::kEnum},
        {form == ValueForm::kTime, Kind::kTime},
        {form == ValueForm::kDuration, Kind::kDuration},
        {is_ref, Kind::kRef},
        {true, Kind::kJson}};
    param.kind = std::ranges::find(kinds, true, &std::pair<bool, Kind>::first)->second;
    if (type.isEnum()) {
      for (const auto enumerant : type.asEnum().getEnumerants()) {
        const char* const word = enumerant.getProto().getName().cStr();
        param.enumerants.emplace(FoldedColumnName(word), word);
      }
    }
    if (type.isStruct() && form == ValueForm::kPlain && !is_ref && depth < kParamDepthMax &&
        params_ < kParamsMax)
      AddFields(param, depth + 1);
  }
}

void RowCalls::AddNames(Param& param, size_t skipped_bytes) {
  const std::string name = param.path.substr(skipped_bytes);
  by_path_.emplace(name, &param);
  const auto [entry, is_new] = by_folded_.emplace(FoldedColumnName(name), &param);
  if (!is_new) entry->second = nullptr;
  for (Param& field : param.fields) AddNames(field, skipped_bytes);
}

RowCalls::Param* RowCalls::FindParam(std::string_view name) const {
  if (const auto exact = by_path_.find(name); exact != by_path_.end()) return exact->second;
  const auto folded = by_folded_.find(FoldedColumnName(name));
  return folded == by_folded_.end() ? nullptr : folded->second;
}

RowCalls::Param& RowCalls::ParamOfFlag(const char* flag, const std::string& name) const {
  Param* const param = FindParam(name);
  if (param == nullptr)
    Throw(Failed(absl::StrCat(flag, ": the method has no parameter ", name, NearestParam(name))));
  return *param;
}

std::string RowCalls::NearestParam(std::string_view name) const {
  std::vector<std::string> names;
  names.reserve(by_path_.size());
  for (const auto& [path, param] : by_path_) names.push_back(path);
  if (names.empty()) return "";
  return " (the nearest is " +
         NearestWord(FoldedColumnName(name.substr(0, kShownCellBytesMax)), names) + ")";
}

// ---- The columns

bool RowCalls::IsColumn(std::string_view name) const {
  const std::string folded = FoldedColumnName(name);
  const auto is_it = [&folded](const std::string& other) {
    return FoldedColumnName(other) == folded;
  };
  for (size_t i = 1; i < options_.key.size(); i += 2) {
    if (is_it(options_.key[i])) return true;
  }
  return by_folded_.contains(folded) || options_.ignored.contains(folded) ||
         std::ranges::any_of(options_.mapped, is_it, &RowCallOptions::Pairs::value_type::first);
}

void RowCalls::Unbind(Param& param) {
  param.column.reset();
  for (Param& field : param.fields) Unbind(field);
}

// Runs again whenever JSON Lines show a new name.
void RowCalls::Bind(const std::vector<std::string>& names) {
  Unbind(root_);
  columns_.reserve(names.size());
  while (columns_.size() < names.size()) {
    const std::string& name = names[columns_.size()];
    Column& column = columns_.emplace_back(Column{name, FoldedColumnName(name)});
    column.is_as_is = !is_csv_ || options_.as_is.contains(column.folded);
  }
  BindKey();
  // A column of the key also fills the parameter with its name, unless another column does.
  for (const bool is_key : {false, true}) {
    for (size_t i = 0; i < columns_.size(); ++i) {
      if (columns_[i].is_key == is_key) BindColumn(i);
    }
  }
  MarkGiven(root_);
}

void RowCalls::BindKey() {
  key_columns_.clear();
  for (Column& column : columns_) column.is_key = false;
  for (size_t i = 1; i < options_.key.size(); i += 2) {
    auto column = std::ranges::find(columns_, options_.key[i], &Column::name);
    if (column == columns_.end())
      column = std::ranges::find(columns_, FoldedColumnName(options_.key[i]), &Column::folded);
    if (column == columns_.end()) return;
    column->is_key = true;
    key_columns_.push_back(static_cast<size_t>(column - columns_.begin()));
  }
}

void RowCalls::BindColumn(size_t index) {
  Column& column = columns_[index];
  column.param = nullptr;
  if ((is_csv_ && column.name.empty()) || options_.ignored.contains(column.folded) ||
      column.folded == FoldedColumnName(RowFile::kReasonColumn))
    return;
  const auto mapped = std::ranges::find_if(options_.mapped, [&column](const auto& pair) {
    return FoldedColumnName(pair.first) == column.folded;
  });
  Param* const param = FindParam(mapped == options_.mapped.end() ? column.name : mapped->second);
  if (param == nullptr) {
    if (column.is_key) column.complaint.clear();
    if (!column.is_key && column.complaint.empty())
      column.complaint = ShownCell(column.name) + NearestParam(column.name);
    return;
  }
  if (param->column && column.is_key && columns_[*param->column].name != column.name) return;
  if (param->column) {
    Throw(Failed(absl::StrCat("the columns ", ShownCell(columns_[*param->column].name), " and ",
                              ShownCell(column.name), " both stand for ", param->path,
                              ": rename or remove one")));
  }
  param->column = index;
  column.param = param;
}

bool RowCalls::MarkGiven(Param& param) {
  bool has_given_field = false;
  for (Param& field : param.fields) has_given_field |= MarkGiven(field);
  if (has_given_field && param.column) {
    Throw(Failed(absl::StrCat("there are columns both for all of ", param.path,
                              " and for its fields: leave some out with --ignore")));
  }
  param.is_given = has_given_field || param.column || !param.fallback.empty();
  return param.is_given;
}

void RowCalls::RequireKnownColumns() const {
  std::vector<std::string> names, unknown;
  std::string flags;
  for (const Column& column : columns_) {
    if (!column.name.empty()) names.push_back(ShownCell(column.name));
    if (column.complaint.empty()) continue;
    unknown.push_back(column.complaint);
    flags += " --ignore " + QuoteForShell(column.name);
  }
  if (key_columns_.size() < options_.key.size() / 2) {
    Throw(Failed(absl::StrCat("the file has no column ",
                              ShownCell(options_.key[2 * key_columns_.size() + 1]),
                              " for the actors' keys: name one with --key COLUMN. Its columns are ",
                              absl::StrJoin(names, ", "))));
  }
  if (unknown.empty()) return;
  Throw(Failed(absl::StrCat("the method has no parameter for the column ",
                            absl::StrJoin(unknown, ", nor for "),
                            ": add --map COLUMN=PARAMETER, or", flags)));
}

void RowCalls::ListMissing(const Param& parent, std::vector<std::string>& missing) {
  for (const Param& param : parent.fields) {
    if (!param.is_given && !param.is_optional) missing.push_back(param.path);
    if (param.is_given && !param.column) ListMissing(param, missing);
  }
}

void RowCalls::RequireAllParams() const {
  std::vector<std::string> missing, named;
  ListMissing(root_, missing);
  if (!missing.empty()) {
    Throw(Failed(absl::StrCat("the file has no column for ", absl::StrJoin(missing, ", "),
                              ": add --map COLUMN=PARAMETER or --default PARAMETER=VALUE, or for "
                              "empty values --default ",
                              absl::StrJoin(missing, "= --default "), "=")));
  }
  named.assign(options_.as_is.begin(), options_.as_is.end());
  for (const auto& [column, parameter] : options_.mapped) named.push_back(column);
  for (const auto& [column, width] : options_.padded) named.push_back(column);
  for (const std::string& name : named) {
    if (is_csv_ && std::ranges::count(columns_, FoldedColumnName(name), &Column::folded) == 0)
      Throw(Failed("a flag names the column " + ShownCell(name) + ", which the file lacks"));
  }
}

// ---- The survey

uint64_t RowCalls::Survey(RowFile& file, Progress& progress) {
  is_csv_ = file.is_csv();
  if (is_csv_) {
    Bind(file.columns());
    RequireKnownColumns();
    RequireAllParams();
  }
  uint64_t rows = 0, first_not_utf8 = 0;
  bool has_utf8_letters = false;
  for (FileRow row; file.Next(row); ++rows) {
    if (rows % 1024 == 0)
      progress.Set(absl::StrCat(rows, " rows"), file.bytes_read(), file.bytes());
    last_line_ = row.line;
    if (file.columns().size() != columns_.size()) {
      // A name that only later objects of JSON have makes only these bad.
      const bool is_first = columns_.empty();
      Bind(file.columns());
      if (is_first && key_columns_.size() == options_.key.size() / 2) RequireKnownColumns();
    }
    if (row.fault.empty()) {
      has_utf8_letters = has_utf8_letters || !std::ranges::all_of(row.whole, absl::ascii_isascii);
      SurveyRow(row);
    } else if (first_not_utf8 == 0 && !IsUtf8(row.whole)) {
      first_not_utf8 = row.line;
    }
  }
  if (first_not_utf8 != 0 && !has_utf8_letters) {
    Throw(Failed(absl::StrCat("the file is not UTF-8, as line ", first_not_utf8,
                              " shows: name its encoding, which for Excel in western countries is "
                              "--encoding windows-1252")));
  }
  if (columns_.empty()) return rows;  // No line is a JSON object, so each is a bad row.
  if (key_columns_.size() < options_.key.size() / 2) RequireKnownColumns();
  RequireAllParams();
  for (const Column& column : columns_) RequireOneMeaning(column);
  return rows;
}

void RowCalls::SurveyRow(const FileRow& row) {
  for (size_t i = 0; i < row.cells.size(); ++i) {
    if (row.cells[i].kind == RowCell::Kind::kText && !row.cells[i].text.empty())
      SurveyCell(columns_[i], row.cells[i], row.line);
  }
}

void RowCalls::SurveyCell(Column& column, const RowCell& cell, uint64_t line) const {
  if (column.may_have_lost_zeros) {
    column.may_have_lost_zeros = HasOnlyDigits(cell.text) && cell.text[0] != '0';
    ++column.cells_by_width[cell.text.size()];
  }
  const Kind kind = column.param == nullptr ? Kind::kText : column.param->kind;
  const bool is_number = kind == Kind::kInteger || kind == Kind::kFloat || kind == Kind::kDuration;
  if (is_number ? options_.decimals || HasOnlyDigits(cell.text) : kind != Kind::kTime) return;
  const std::string text = PlainSpelling(WithoutFormulaGuard(cell.text));
  const std::string shown = column.param->is_secret ? kHiddenSecret : text;
  const auto see = [&](Sighting& first) {
    if (first.line == 0) first = {line, shown};
  };
  const auto compare = [&](const auto& american, const auto& european) {
    if (american.has_value() != european.has_value()) see(column.proofs.at(american ? 0 : 1));
    if (american && european && *american != *european) see(column.ambiguous);
  };
  if (is_number) {
    return compare(SpelledNumber::Read(text, Convention::kAmerican),
                   SpelledNumber::Read(text, Convention::kEuropean));
  }
  if (ParseSpan(ValueForm::kTime, text)) return;
  const auto american = ReadTime(text, Convention::kAmerican);
  const auto european = ReadTime(text, Convention::kEuropean);
  if (!options_.dates) compare(american, european);
  const auto& either = american ? american : european;
  if (either && !either->has_offset) see(column.without_offset);
}

std::optional<Convention> RowCalls::Column::convention() const {
  if ((proofs[0].line == 0) == (proofs[1].line == 0)) return std::nullopt;
  return proofs[0].line != 0 ? Convention::kAmerican : Convention::kEuropean;
}

// Postcodes and the like have one width, but a spreadsheet leaves some of them a little shorter.
// Numbers that count up have far more widths.
size_t RowCalls::Column::WidthIfZerosAreLost() const {
  if (!may_have_lost_zeros || cells_by_width.size() < 2) return 0;
  uint64_t all = 0;
  for (const auto& [width, cells] : cells_by_width) all += cells;
  const auto& [widest, cells] = *cells_by_width.rbegin();
  return widest >= 4 && cells_by_width.begin()->first + 2 >= widest && 3 * cells >= 2 * all ? widest
                                                                                            : 0;
}

void RowCalls::RequireOneMeaning(const Column& column) const {
  const auto shown = [](const Sighting& cell) {
    return absl::StrCat(ShownCell(cell.text), " in line ", cell.line);
  };
  const auto refuse = [&column](const std::string& why) {
    Throw(Failed(absl::StrCat("column ", ShownCell(column.name), ": ", why)));
  };
  const Kind kind = column.param == nullptr ? Kind::kJson : column.param->kind;
  if (column.ambiguous.line != 0 && !column.convention()) {
    refuse(absl::StrCat(shown(column.ambiguous), " has two meanings, and ",
                        column.proofs[0].line == 0
                            ? "no other cell decides"
                            : shown(column.proofs[0]) + " contradicts " + shown(column.proofs[1]),
                        kind == Kind::kTime
                            ? ": add --dates day-first or --dates month-first"
                            : ": add --decimal point or --decimal comma, for the mark that "
                              "fractions begin with"));
  }
  if (column.without_offset.line != 0 && !options_.zone) {
    refuse(shown(column.without_offset) +
           " has no offset from UTC: add --time-zone, such as UTC or Europe/Berlin");
  }
  const size_t width = column.WidthIfZerosAreLost();
  if (width > 0 && (column.is_key || kind == Kind::kText) && !column.is_as_is &&
      !options_.padded.contains(column.folded)) {
    refuse(absl::StrCat("most cells have ", width,
                        " digits and some fewer, as if a spreadsheet had dropped leading zeros: "
                        "add --pad ",
                        QuoteForShell(absl::StrCat(column.name, "=", width)),
                        AdviceToKeep(column.name)));
  }
}

std::vector<std::string> RowCalls::Judgements() const {
  constexpr std::array<const char*, 2> kDates = {"the month first", "the day first"};
  constexpr std::array<const char*, 2> kDecimals = {"a decimal point", "a decimal comma"};
  std::vector<std::string> out;
  for (const Column& column : columns_) {
    if (column.ambiguous.line == 0 || column.param == nullptr) continue;
    const size_t which = column.convention() == Convention::kAmerican ? 0 : 1;
    const Sighting& proof = column.proofs.at(which);
    out.push_back(absl::StrCat("column ", ShownCell(column.name), " is read with ",
                               (column.param->kind == Kind::kTime ? kDates : kDecimals).at(which),
                               ", like ", ShownCell(proof.text), " in line ", proof.line));
  }
  return out;
}

// ---- Rows

absl::StatusOr<RowCall> RowCalls::Convert(const FileRow& row) const {
  if (absl::Status valid = CheckRow(row); !valid.ok()) return valid;
  auto key = KeyOf(row);
  if (!key.ok()) return key.status();
  RowCall call{*std::move(key), ""};
  if (absl::Status added = AppendFields(root_, row, call.json); !added.ok()) return added;
  return call;
}

absl::Status RowCalls::CheckRow(const FileRow& row) const {
  if (!row.fault.empty()) return BadCell(row.fault);
  if (columns_.empty()) return BadCell("it has no value");
  bool is_first = true;
  for (size_t i = 0; i < columns_.size(); ++i) {
    const Column& column = columns_[i];
    if (row.cells[i].kind == RowCell::Kind::kNothing) continue;
    if (!column.complaint.empty())
      return BadCell("the method has no parameter for the column " + column.complaint);
    const bool is_label = std::exchange(is_first, false) || column.is_key;
    if (row.line == last_line_ && is_label && !column.is_as_is && NamesTotal(row.cells[i].text))
      return BadCell("this last row seems to be a total" + AdviceToKeep(column.name));
  }
  return absl::OkStatus();
}

absl::StatusOr<std::string> RowCalls::KeyOf(const FileRow& row) const {
  std::string key = options_.key[0];
  for (size_t i = 0; i < key_columns_.size(); ++i) {
    const Column& column = columns_[key_columns_[i]];
    const RowCell& cell = row.cells[key_columns_[i]];
    const auto bad = [&column](absl::string_view why) {
      return BadCell(absl::StrCat("column ", ShownCell(column.name), ": ", why));
    };
    if (cell.text.empty()) return bad("it is empty, but the actor's key needs it");
    if (cell.kind == RowCell::Kind::kJson) return bad("expected a string or a number for the key");
    if (const char* why = column.is_as_is ? nullptr : WhyNoRealKey(cell.text))
      return bad(absl::StrCat(ShownCell(cell.text), " ", why, AdviceToKeep(column.name)));
    const auto text = TextOf(column, cell);
    if (!text.ok()) return bad(text.status().message());
    absl::StrAppend(&key, *text, options_.key[2 * i + 2]);
  }
  if (key.size() > kKeyBytesMax)
    return BadCell(absl::StrCat("the key of an actor has at most ", kKeyBytesMax, " bytes"));
  if (key.empty() || key[0] == '\0' || key == "." || key == "..")
    return BadCell("an import cannot use the key " + ShownCell(key));
  return key;
}

// Only a text can be empty, so "" in any other cell means nothing.
bool RowCalls::HasValue(const Param& param, const FileRow& row) const {
  if (!param.column) {
    return param.is_given && std::ranges::any_of(param.fields, [&](const Param& field) {
             return HasValue(field, row);
           });
  }
  const RowCell& cell = row.cells[*param.column];
  return param.kind == Kind::kText ? cell.kind != RowCell::Kind::kNothing
                                   : !absl::StripAsciiWhitespace(cell.text).empty();
}

absl::Status RowCalls::AppendFields(const Param& parent, const FileRow& row,
                                    std::string& out) const {
  out += '{';
  for (const Param& param : parent.fields) {
    if (!param.is_given) continue;
    const bool has_value = HasValue(param, row);
    const bool may_be_left_out = param.is_optional || param.kind == Kind::kText ||
                                 (param.kind == Kind::kJson && param.column);
    if (!has_value && param.fallback.empty() && may_be_left_out) continue;
    absl::StrAppend(&out, out.back() == '{' ? "\"" : ",\"", param.name, "\":");
    if (!has_value && !param.fallback.empty()) {
      out += param.fallback;
    } else if (!param.column) {
      if (absl::Status added = AppendFields(param, row, out); !added.ok()) return added;
    } else {
      const Column& column = columns_[*param.column];
      const auto json = has_value
                            ? JsonOf(param, column, row.cells[*param.column])
                            : BadCell(absl::StrCat("it is empty: fill it in, or add --default ",
                                                   param.path, "=VALUE"));
      if (!json.ok())
        return BadCell(
            absl::StrCat("column ", ShownCell(column.name), ": ", json.status().message()));
      out += *json;
    }
  }
  out += '}';
  return absl::OkStatus();
}

// ---- Cells

absl::StatusOr<std::string> RowCalls::TextOf(const Column& column, const RowCell& cell) const {
  if (const char* why = column.is_as_is ? nullptr : WhyNoRealText(cell.text)) {
    const bool is_secret = column.param != nullptr && column.param->is_secret;
    return BadCell(
        absl::StrCat(is_secret ? "it" : ShownCell(cell.text), " ", why, AdviceToKeep(column.name)));
  }
  std::string text = column.is_as_is ? cell.text : WithoutFormulaGuard(cell.text);
  const auto padded = options_.padded.find(column.folded);
  if (padded != options_.padded.end() && !text.empty() && text.size() < padded->second &&
      HasOnlyDigits(text))
    text.insert(0, padded->second - text.size(), '0');
  return text;
}

// The reader of JSON checks the rest, such as ranges and the fields within a list.
absl::StatusOr<std::string> RowCalls::JsonOf(const Param& param, const Column& column,
                                             const RowCell& cell) const {
  if (param.kind == Kind::kText && cell.kind != RowCell::Kind::kJson) {
    auto text = TextOf(column, cell);
    return text.ok() ? QuotedJson(*text) : text;
  }
  const bool is_spelled = cell.kind == RowCell::Kind::kText ||
                          (cell.kind == RowCell::Kind::kNumber && param.kind == Kind::kBool);
  if (!is_spelled) return cell.text;
  const std::string text = PlainSpelling(WithoutFormulaGuard(cell.text));
  absl::StatusOr<std::string> json;
  switch (param.kind) {
    case Kind::kInteger:
    case Kind::kFloat:
      json = NumberOf(param.kind, column, text);
      break;
    case Kind::kBool:
      if (const auto truth = ReadSpelledTruth(text)) return *truth ? "true" : "false";
      json = BadCell("expected true or false, yes or no, 1 or 0");
      break;
    case Kind::kEnum:
      if (const auto named = param.enumerants.find(FoldedColumnName(text));
          named != param.enumerants.end())
        return QuotedJson(named->second);
      json = BadCell("expected one of " +
                     absl::StrJoin(param.enumerants, ", ",
                                   [](std::string* out, const auto& one) { *out += one.second; }));
      break;
    case Kind::kTime:
      json = TimeOf(column, text);
      break;
    case Kind::kDuration:
      json = DurationOf(column, text);
      break;
    case Kind::kRef: {
      auto name = TextOf(column, cell);
      return name.ok() ? QuotedJson(RefOf(param, *name)) : name;
    }
    default:
      json = AsJson(param.type, cell.text, column.is_as_is ? "" : QuotedJson(kHiddenSecret));
  }
  if (json.ok() || param.is_secret) return json;
  return BadCell(absl::StrCat(json.status().message(), ", got ", ShownCell(cell.text)));
}

absl::StatusOr<std::string> RowCalls::NumberOf(Kind kind, const Column& column,
                                               std::string text) const {
  if (kind == Kind::kFloat && (text == "NaN" || text == "Infinity" || text == "-Infinity"))
    return QuotedJson(text);
  // `troupe sql` marks the integers that SQLite has no room for.
  if (kind == Kind::kInteger && text.size() >= 20 && text.ends_with('u')) text.pop_back();
  const auto read = [&text](Convention convention) {
    return SpelledNumber::Read(text, convention);
  };
  const auto number = HasOnlyDigits(text)
                          ? read(Convention::kAmerican)
                          : MeaningOfCell(read, options_.decimals, column.convention());
  if (!number) {
    return BadCell(!options_.decimals                           ? "expected a number"
                   : options_.decimals == Convention::kAmerican ? "expected a number like 1,234.5"
                                                                : "expected a number like 1.234,5");
  }
  if (kind == Kind::kFloat) return number->ToJson();
  if (auto integer = number->ToInteger()) return *std::move(integer);
  return BadCell(number->is_rounded()
                     ? "expected all digits of a whole number, which a spreadsheet saves only if "
                       "it shows them"
                     : "expected a whole number");
}

std::optional<SpelledTime> RowCalls::ReadTime(const std::string& text,
                                              Convention convention) const {
  return options_.time_format.empty() ? SpelledTime::Read(text, convention)
                                      : SpelledTime::ReadAs(text, options_.time_format);
}

absl::StatusOr<std::string> RowCalls::TimeOf(const Column& column, const std::string& text) const {
  if (ParseSpan(ValueForm::kTime, text)) return QuotedJson(text);
  const auto read = MeaningOfCell([&](Convention convention) { return ReadTime(text, convention); },
                                  options_.dates, column.convention());
  if (!read && SpelledNumber::Read(text, Convention::kAmerican)) {
    return BadCell(
        "expected a date, so let the spreadsheet show dates, or for seconds since 1970 "
        "add --dates %s");
  }
  if (!read) {
    return BadCell(
        "expected a date that exists, such as 2030-01-31 12:00, or another that a "
        "format such as --dates %d.%m.%y describes");
  }
  absl::Time time = read->time;
  if (!read->has_offset) {
    if (!options_.zone) return BadCell("expected a time with its offset, or --time-zone");
    const absl::CivilSecond civil = absl::ToCivilSecond(time, absl::UTCTimeZone());
    const absl::TimeZone::TimeInfo there = options_.zone->At(civil);
    if (there.kind != absl::TimeZone::TimeInfo::UNIQUE)
      return BadCell(
          "expected an offset, because a change of the clocks skips or repeats this time");
    time = there.pre + (time - absl::FromCivil(civil, absl::UTCTimeZone()));
  }
  return QuotedJson(FormatSpan(ValueForm::kTime, time - absl::UnixEpoch()));
}

absl::StatusOr<std::string> RowCalls::DurationOf(const Column& column,
                                                 const std::string& text) const {
  const auto number = NumberOf(Kind::kFloat, column, text);
  double count = 0;
  if (!number.ok() || !absl::SimpleAtod(*number, &count))
    return QuotedJson(DurationWithUnits(text));
  if (!options_.duration_unit)
    return BadCell("expected a unit, or a flag such as --duration-unit s");
  return QuotedJson(FormatSpan(ValueForm::kDuration, count * *options_.duration_unit));
}

// If the schema names the type of a ref, its key is enough.
std::string RowCalls::RefOf(const Param& param, const std::string& text) const {
  const HostedType* const type = param.type.isInterface()
                                     ? map_.FindType(param.type.asInterface().getProto().getId())
                                     : nullptr;
  return type == nullptr || text.find('/') != text.npos ? text : type->name + "/" + text;
}

}  // namespace troupe
