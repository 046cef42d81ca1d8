#include "import_request.h"

#include <algorithm>
#include <set>

#include "absl/strings/match.h"
#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/runtime/flags.h"

namespace troupe {
namespace {

// Splits "eu-{id}" into "eu-", "id" and "". A text without braces is one column.
bool ReadKeyPattern(const std::string& pattern, std::vector<std::string>& parts) {
  if (pattern.find_first_of("{}") == pattern.npos) {
    parts = {"", pattern, ""};
    return !pattern.empty();
  }
  parts = {""};
  for (const char letter : pattern) {
    const bool is_in_column = parts.size() % 2 == 0;
    if (letter != '{' && letter != '}') {
      parts.back() += letter;
    } else if (is_in_column == (letter == '}')) {
      parts.emplace_back();
    } else {
      return false;
    }
  }
  return parts.size() % 2 == 1;
}

Flags::Parse AddingPairTo(RowCallOptions::Pairs& pairs) {
  return [&pairs](const std::string& value) {
    pairs.push_back(absl::StrSplit(value, absl::MaxSplits('=', 1)));
    return !pairs.back().first.empty() && absl::StrContains(value, '=');
  };
}

Flags::Parse AddingColumnTo(std::set<std::string>& columns) {
  return [&columns](const std::string& value) {
    columns.insert(FoldedColumnName(value));
    return true;
  };
}

void AddColumnFlags(Flags& flags, RowCallOptions& options) {
  flags.Add({"key", "COLUMN", "key", "a column, or a pattern with columns in braces",
             "The column with each actor's key, or a pattern such as '{shop}/{id}'."},
            [&options](const std::string& value) { return ReadKeyPattern(value, options.key); });
  flags.Add({"map", "COLUMN=PARAMETER", "", "COLUMN=PARAMETER",
             "Takes a parameter from a column of another name. This and the next four flags may be "
             "repeated."},
            AddingPairTo(options.mapped));
  flags.Add({"ignore", "COLUMN", "", "a column", "Leaves a column out."},
            AddingColumnTo(options.ignored));
  flags.Add({"default", "PARAMETER=VALUE", "", "PARAMETER=VALUE",
             "The value where a cell is empty or its column is missing. Without VALUE, that of the "
             "schema."},
            AddingPairTo(options.defaults));
  flags.Add({"pad", "COLUMN=DIGITS", "", "COLUMN=DIGITS, with at most 64 digits",
             "Puts back the leading zeros that a spreadsheet has dropped."},
            [&options](const std::string& value) {
              const size_t equals = value.rfind('=');
              size_t& digits = options.padded[FoldedColumnName(value.substr(0, equals))];
              return equals != value.npos && absl::SimpleAtoi(value.substr(equals + 1), &digits) &&
                     digits <= 64;
            });
  flags.Add({"as-is", "COLUMN", "", "a column",
             "Takes the texts of a column as they are, even if a spreadsheet seems to have spoilt "
             "them."},
            AddingColumnTo(options.as_is));
}

void AddSpellingFlags(Flags& flags, RowFileOptions& file, RowCallOptions& options) {
  flags.Text("encoding", "NAME", file.encoding,
             "The encoding, such as windows-1252, of a file that is not UTF-8 and has no byte "
             "order mark.");
  flags.Add({"separator", "CHARACTER", "", "one character, or tab",
             "What separates the cells, unless it is a comma, a semicolon, a tab or |."},
            [&file](const std::string& value) {
              file.separator = value == "tab" ? '\t' : value[0];
              return value == "tab" || (value.size() == 1 && value.find_first_of("\"\r\n") != 0);
            });
  flags.Add({"decimal", "MARK", "", "point or comma",
             "What the fractions of numbers begin with. By default, each column shows it."},
            [&options](const std::string& value) {
              options.decimals = value == "point" ? Convention::kAmerican : Convention::kEuropean;
              return value == "point" || value == "comma";
            });
  flags.Add({"dates", "ORDER", "", "day-first, month-first, or a format such as %d.%m.%y",
             "How dates are written. By default, each column shows it."},
            [&options](const std::string& value) {
              options.dates = value == "day-first" ? Convention::kEuropean : Convention::kAmerican;
              options.time_format = absl::StrContains(value, '%') ? value : "";
              return value == "day-first" || value == "month-first" || !options.time_format.empty();
            });
  flags.Add({"duration-unit", "UNIT", "", "ms, s, m or h",
             "The unit of durations that are only numbers."},
            [&options](const std::string& value) {
              return std::ranges::all_of(value, absl::ascii_isalpha) &&
                     absl::ParseDuration("1" + value, &options.duration_unit.emplace());
            });
  flags.Add({"time-zone", "ZONE", "", "a zone such as UTC or Europe/Berlin",
             "The zone of dates and times that have no offset."},
            [&options](const std::string& value) {
              return absl::LoadTimeZone(value, &options.zone.emplace());
            });
}

void AddRunFlags(Flags& flags, ImportRequest& request) {
  RowSenderOptions& sending = request.sending;
  flags.Switch("dry-run", request.is_dry,
               "Checks all rows against the schema, but calls and writes nothing.");
  flags.Switch("show-calls", request.shows_calls,
               "A dry run that also prints the actor and the parameters of each row.");
  flags.Number("calls", sending.calls, {1, kRowCallsMax},
               "How many rows are under way at the same time.");
  flags.Switch("any-order", sending.is_unordered,
               "Lets the rows of one actor run in any order, which is faster for few actors.");
  flags.Add({"timeout", "TIME", "5m", "a time from 1s to 5m", "How long a row is tried."},
            [&sending](const std::string& value) {
              return absl::ParseDuration(value, &sending.timeout) &&
                     sending.timeout >= absl::Seconds(1) && sending.timeout <= kDeadlineMax;
            });
  flags.Add({"token", "TOKEN", "", "a token", "A token of the cluster's permissions."},
            [&sending](const std::string& value) {
              sending.token = value;
              return std::ranges::all_of(value, absl::ascii_isprint);
            });
  flags.Text("dir", "DIR", request.directory,
             "Where the record and the rejected rows are kept. By default, beside the file.");
  flags.Add({"resend", "LINES", "", "lines such as 17,20-31, or all",
             "Of the rows whose outcome is unknown, sends these again."},
            [&request](const std::string& value) { return request.resend.Read(value); });
  flags.Add({"assume-ran", "LINES", "", "lines such as 17,20-31, or all",
             "Of the rows whose outcome is unknown, counts these as imported."},
            [&request](const std::string& value) { return request.assume_ran.Read(value); });
  flags.Text("again", "NAME", request.again,
             "Gives up an earlier import, whose name its refusal tells, and imports all rows.");
  flags.Switch("trust-record", request.trusts_record,
               "Goes on after a restore or a loss, as if the cluster had all rows that were "
               "imported.");
}

}  // namespace

bool ChosenLines::Read(const std::string& text) {
  is_all = text == "all";
  if (is_all) return true;
  for (const absl::string_view range : absl::StrSplit(text, ',')) {
    const size_t dash = range.find('-');
    auto& [first, last] = ranges.emplace_back();
    if (!absl::SimpleAtoi(range.substr(0, dash), &first) ||
        !absl::SimpleAtoi(dash == range.npos ? range : range.substr(dash + 1), &last))
      return false;
  }
  return true;
}

int ChosenLines::WeightOf(uint64_t line) const {
  const auto has = [line](const auto& one) { return one.first <= line && line <= one.second; };
  return std::ranges::any_of(ranges, has) ? 2 : static_cast<int>(is_all);
}

absl::Status ReadImportRequest(const std::vector<std::string>& arguments, ImportRequest& request) {
  std::vector<std::string> words;
  Flags flags;
  AddClusterFlags(flags, request.cluster);
  AddColumnFlags(flags, request.calls);
  AddSpellingFlags(flags, request.file, request.calls);
  AddRunFlags(flags, request);
  flags.Words("import: expected FILE TYPE METHOD, got", [&words](const std::string& word) {
    words.push_back(word);
    return words.size() <= 3;
  });
  if (absl::Status read = flags.Read(arguments); !read.ok()) return read;
  if (words.size() < 3) return absl::InvalidArgumentError("import: expected FILE TYPE METHOD");
  const size_t slash = words[1].find('/');
  if (slash != words[1].npos) {
    if (request.calls.key != RowCallOptions().key || absl::StrContains(words[1], '{')) {
      return absl::InvalidArgumentError(
          "import: TYPE/KEY is one actor; for a key from each row, give TYPE and --key");
    }
    request.calls.key = {words[1].substr(slash + 1)};
  }
  request.file.path = words[0];
  request.sending.type = words[1].substr(0, slash);
  request.sending.method = words[2];
  request.is_dry |= request.shows_calls;
  return absl::OkStatus();
}

}  // namespace troupe
