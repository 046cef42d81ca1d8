#include "troupe/runtime/flags.h"

#include <algorithm>
#include <cstdio>
#include <type_traits>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr size_t kHelpColumn = 27;
constexpr size_t kHelpWidth = 100;

// Returns how many single-letter edits turn one word into the other.
size_t EditDistance(std::string_view a, std::string_view b) {
  std::vector<size_t> row(b.size() + 1);
  for (size_t j = 0; j <= b.size(); ++j) row[j] = j;
  for (size_t i = 1; i <= a.size(); ++i) {
    size_t diagonal = std::exchange(row[0], i);
    for (size_t j = 1; j <= b.size(); ++j) {
      const size_t replaced = diagonal + (a[i - 1] == b[j - 1] ? 0 : 1);
      diagonal = row[j];
      row[j] = std::min({row[j] + 1, row[j - 1] + 1, replaced});
    }
  }
  return row.back();
}

// Appends `text`, split into lines that begin at kHelpColumn. The first of these lines continues
// the last line of `out`.
void AppendWrapped(std::string& out, const std::string& text) {
  size_t column = kHelpColumn;
  size_t begin = 0;
  while (begin < text.size()) {
    const size_t end = std::min(text.find(' ', begin), text.size());
    if (column > kHelpColumn && column + 1 + end - begin > kHelpWidth) {
      absl::StrAppend(&out, "\n", std::string(kHelpColumn, ' '));
      column = kHelpColumn;
    } else if (column > kHelpColumn) {
      out += ' ';
      ++column;
    }
    out += text.substr(begin, end - begin);
    column += end - begin;
    begin = end + 1;
  }
  out += '\n';
}

void AppendHelp(std::string& out, const std::string& left, const std::string& right) {
  std::string line = absl::StrCat("  ", left);
  if (line.size() + 2 > kHelpColumn) absl::StrAppend(&line, "\n");
  const size_t used = line.back() == '\n' ? 0 : line.size();
  absl::StrAppend(&out, line, std::string(kHelpColumn - used, ' '));
  AppendWrapped(out, right);
}

// An argument of the form --name or --name=value.
struct FlagArgument {
  std::string name;
  std::optional<std::string> value;
};

std::optional<FlagArgument> AsFlag(const std::string& argument) {
  if (!argument.starts_with("--") || argument.size() == 2) return std::nullopt;
  const size_t equals = argument.find('=');
  if (equals == argument.npos) return FlagArgument{argument.substr(2), std::nullopt};
  return FlagArgument{argument.substr(2, equals - 2), argument.substr(equals + 1)};
}

template <typename T>
void AddNumber(Flags& flags, std::string name, T& number, Flags::Range<T> range, std::string help) {
  std::string expected =
      absl::StrCat(std::is_integral_v<T> ? "a whole number from " : "a number from ", range.least);
  if (range.most != Flags::Range<T>().most) absl::StrAppend(&expected, " to ", range.most);
  flags.Add({std::move(name), "N", absl::StrCat(number), std::move(expected), std::move(help)},
            [&number, range](const std::string& text) {
              T value = 0;
              bool valid;
              if constexpr (std::is_integral_v<T>) {
                valid = absl::SimpleAtoi(text, &value);
              } else {
                valid = absl::SimpleAtod(text, &value);
              }
              if (!valid || !(value >= range.least && value <= range.most)) return false;
              number = value;
              return true;
            });
}

}  // namespace

void Flags::Add(Flag flag, Parse parse) {
  auto take = [parse = std::move(parse), name = flag.name,
               expected = flag.expected](const std::string& value) {
    if (parse(value)) return absl::OkStatus();
    return absl::InvalidArgumentError(
        absl::StrCat("--", name, ": expected ", expected, ", got \"", value, "\""));
  };
  rows_.push_back({std::move(flag), std::move(take)});
}

void Flags::Add(Flag flag, Take take) { rows_.push_back({std::move(flag), std::move(take)}); }

void Flags::Number(std::string name, int& number, Range<int> range, std::string help) {
  AddNumber(*this, std::move(name), number, range, std::move(help));
}

void Flags::Number(std::string name, uint64_t& number, Range<uint64_t> range, std::string help) {
  AddNumber(*this, std::move(name), number, range, std::move(help));
}

void Flags::Number(std::string name, double& number, Range<double> range, std::string help) {
  AddNumber(*this, std::move(name), number, range, std::move(help));
}

void Flags::Text(std::string name, std::string placeholder, std::string& text, std::string help) {
  Add({std::move(name), std::move(placeholder), text, "", std::move(help)},
      [&text](const std::string& value) {
        text = value;
        return true;
      });
}

void Flags::Switch(std::string name, bool& on, std::string help) {
  Add({std::move(name), "", "", "true or false", std::move(help)}, [&on](const std::string& value) {
    on = value == "true";
    return on || value == "false";
  });
}

void Flags::Words(std::string complaint, Parse parse) {
  word_complaint_ = std::move(complaint);
  parse_word_ = std::move(parse);
}

absl::Status Flags::Read(const std::vector<std::string>& arguments) const {
  for (size_t i = 0; i < arguments.size(); ++i) {
    const std::string& argument = arguments[i];
    if (argument == "--help") return absl::CancelledError(Help());
    const std::optional<FlagArgument> given = AsFlag(argument);
    if (!given) {
      if (parse_word_(argument)) continue;
      return absl::InvalidArgumentError(absl::StrCat(word_complaint_, " \"", argument, "\""));
    }
    const std::string& name = given->name;
    const Row* const row = Find(name);
    if (row == nullptr) {
      std::vector<std::string> known;
      for (const Row& other : rows_) known.push_back(other.flag.name);
      return absl::InvalidArgumentError(absl::StrCat(
          "unknown flag --", name, "; the nearest known is --", NearestWord(name, known)));
    }
    std::string value;
    if (given->value) {
      value = *given->value;
    } else if (row->flag.placeholder.empty()) {
      value = "true";
    } else if (i + 1 < arguments.size()) {
      value = arguments[++i];
    } else {
      const std::string& expected = row->flag.expected;
      return absl::InvalidArgumentError(absl::StrCat("--", name, ": expected ",
                                                     expected.empty() ? "a value" : expected,
                                                     " after it, got nothing"));
    }
    if (absl::Status taken = row->take(value); !taken.ok()) return taken;
  }
  return absl::OkStatus();
}

size_t Flags::CountArguments(const std::string& argument) const {
  const std::optional<FlagArgument> given = AsFlag(argument);
  const Row* const row = given ? Find(given->name) : nullptr;
  if (row == nullptr) return 0;
  return given->value || row->flag.placeholder.empty() ? 1 : 2;
}

const Flags::Row* Flags::Find(const std::string& name) const {
  const auto row =
      std::ranges::find_if(rows_, [&](const Row& known) { return known.flag.name == name; });
  return row == rows_.end() ? nullptr : &*row;
}

std::string Flags::Help() const {
  std::string out;
  for (const auto& [flag, take] : rows_) {
    const bool takes_value = !flag.placeholder.empty();
    std::string right = flag.help;
    if (takes_value && !flag.expected.empty()) {
      absl::StrAppend(&right, " Expects ", flag.expected, ".");
    }
    if (!flag.fallback.empty()) absl::StrAppend(&right, " [", flag.fallback, "]");
    AppendHelp(out, absl::StrCat("--", flag.name, takes_value ? " " : "", flag.placeholder), right);
  }
  AppendHelp(out, "--help", "Prints this, then exits.");
  return out;
}

bool AsksForHelp(const std::vector<std::string>& arguments) {
  return std::any_of(arguments.begin(), arguments.end(), [](const std::string& argument) {
    return argument == "--help" || argument == "-h";
  });
}

std::optional<int> ReadCommandLine(const std::string& program, const std::string& help,
                                   const Flags& flags, int argc, char** argv) {
  const std::vector<std::string> arguments(argv + std::min(argc, 1), argv + argc);
  if (AsksForHelp(arguments)) {
    std::fputs(help.c_str(), stdout);
    return 0;
  }
  const absl::Status read = flags.Read(arguments);
  if (read.ok()) return std::nullopt;
  std::fprintf(stderr, "%s: %s; --help tells more\n", program.c_str(),
               std::string(read.message()).c_str());
  return 2;
}

std::string NearestWord(std::string_view name, const std::vector<std::string>& known) {
  // Prefers words that begin with `name`. Among these, or if there are none, prefers the word that
  // needs the fewest edits.
  const auto distance = [name](const std::string& word) {
    return std::pair(!word.starts_with(name), EditDistance(name, word));
  };
  return *std::min_element(known.begin(), known.end(),
                           [&](const auto& a, const auto& b) { return distance(a) < distance(b); });
}

}  // namespace troupe
