#include "sql_session.h"

#include <editline/readline.h>

#include <algorithm>
#include <atomic>
#include <csignal>
#include <cstdlib>
#include <memory>
#include <utility>
#include <vector>

#include "absl/strings/ascii.h"
#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_split.h"
#include "operator_command.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr std::string_view kByteOrderMark = "\xef\xbb\xbf";
constexpr const char* kDotCommands =
    R"(.tables           lists the tables
.schema [TABLE]   shows the columns of one table, or of all
.mode FORMAT      prints results as table, csv or json
.quit             ends the prompt, as Ctrl-D does
A statement ends with a semicolon. Ctrl-C stops it.
)";

std::atomic<Mirror*> mirror_at_prompt = nullptr;
std::atomic<bool> has_pressed_ctrl_c = false;

void OnCtrlC(int) {
  has_pressed_ctrl_c = true;
  if (Mirror* const mirror = mirror_at_prompt) mirror->Interrupt();
}

// A comment before a line with a dot does not make that a part of a statement.
bool HasOnlyComments(const std::string& sql) { return IsCompleteSql(";" + sql); }

std::string_view WithoutLeadingComments(std::string_view sql) {
  for (;;) {
    sql.remove_prefix(std::min(sql.find_first_not_of(" \t\r\n;"), sql.size()));
    if (!sql.starts_with("--") && !sql.starts_with("/*")) return sql;
    const std::string_view end = sql[0] == '-' ? "\n" : "*/";
    const size_t at = sql.find(end, 2);
    sql.remove_prefix(at == sql.npos ? sql.size() : at + end.size());
  }
}

}  // namespace

void SqlSession::Run(std::string_view text) {
  if (text.starts_with(kByteOrderMark)) text.remove_prefix(kByteOrderMark.size());
  const absl::string_view all = absl::StripTrailingAsciiWhitespace({text.data(), text.size()});
  try {
    for (const absl::string_view line : absl::StrSplit(all, '\n')) {
      if (!has_quit_) TakeLine({line.data(), line.size()});
    }
    RunPending();
  } catch (const kj::Exception& error) {
    if (!absl::StrContains(all, '\n')) throw;
    Throw(Failed(absl::StrCat("line ", running_line_, ": ", Words(error))));
  }
}

void SqlSession::RunPrompt() {
  out_ << "The tables show " << SqlTextOf(mirror_.info().made_at)
       << " UTC. Type .tables to list them, or .help." << std::endl;
  mirror_at_prompt = &mirror_;
  KJ_DEFER(mirror_at_prompt = nullptr);
  struct sigaction action = {};
  action.sa_handler = OnCtrlC;  // Without SA_RESTART, so that it also ends readline().
  ::sigaction(SIGINT, &action, nullptr);
  while (!has_quit_) {
    has_pressed_ctrl_c = false;
    const std::unique_ptr<char, void (*)(void*)> line(
        ::readline(pending_.empty() ? "sql> " : "...> "), std::free);
    if (line == nullptr) {
      out_ << std::endl;
      has_quit_ = !has_pressed_ctrl_c;
      pending_.clear();
      continue;
    }
    if (*line != '\0') ::add_history(line.get());
    try {
      TakeLine(line.get());
    } catch (const kj::Exception& error) {
      PrintError(Words(error));
    }
  }
}

void SqlSession::TakeLine(std::string_view line) {
  running_line_ = ++lines_;
  const absl::string_view words = absl::StripAsciiWhitespace({line.data(), line.size()});
  if (absl::StartsWith(words, ".") && HasOnlyComments(pending_)) {
    pending_.clear();
    return RunDotCommand({words.data(), words.size()});
  }
  if (words.empty() && pending_.empty()) return;
  pending_.append(line).append("\n");
  if (line.find(';') != line.npos && IsCompleteSql(pending_)) RunPending();
}

void SqlSession::RunPending() {
  const std::string text = std::exchange(pending_, {});
  running_line_ = lines_ + 1 - static_cast<size_t>(std::ranges::count(text, '\n'));
  const char* counted = text.data();
  for (std::string_view sql = text; !(sql = WithoutLeadingComments(sql)).empty();) {
    running_line_ += static_cast<size_t>(std::count(counted, sql.data(), '\n'));
    counted = sql.data();
    if (auto statement = mirror_.Prepare(sql)) PrintResult(*statement, format_, out_);
  }
}

void SqlSession::RunDotCommand(std::string_view line) {
  std::vector<std::string> words =
      absl::StrSplit(std::string(line), absl::ByAnyChar(" \t;"), absl::SkipEmpty());
  words.emplace_back();
  const std::string& name = words[0];
  if (name == ".quit" || name == ".exit") {
    has_quit_ = true;
  } else if (name == ".help") {
    out_ << kDotCommands;
  } else if (name == ".tables") {
    for (const MirrorTable& table : mirror_.tables()) out_ << table.name << '\n';
  } else if (name == ".schema") {
    PrintSchema(words[1]);
  } else if (name != ".mode") {
    Throw(Failed(absl::StrCat("there is no command ", name, "; .help lists all")));
  } else if (words[1] == "table" || words[1] == "csv" || words[1] == "json") {
    using enum ResultFormat;
    format_ = words[1] == "table" ? kTable : words[1] == "csv" ? kCsv : kJson;
  } else {
    Throw(Failed(absl::StrCat(".mode: expected table, csv or json, got \"", words[1], "\"")));
  }
  out_.flush();
}

void SqlSession::PrintSchema(const std::string& only) {
  bool is_known = only.empty();
  for (const MirrorTable& table : mirror_.tables()) {
    if (!only.empty() && !absl::EqualsIgnoreCase(only, table.name)) continue;
    is_known = true;
    out_ << table.name << '\n';
    for (const SqlColumn& column : table.columns) {
      const std::string_view type = column.declared_type();
      out_ << "  " << column.name << (type.empty() ? "" : " ") << type << '\n';
    }
  }
  if (!is_known) Throw(Failed(absl::StrCat("no such table: ", only, "; .tables lists all")));
}

}  // namespace troupe
