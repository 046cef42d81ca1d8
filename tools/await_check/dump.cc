#include "dump.h"

#include <algorithm>
#include <cstdlib>
#include <map>
#include <set>
#include <string_view>

namespace troupe::await_check {
namespace {

// A location is "[file:line:column] ". Newer compilers may add " discrim 2" to the column.
Instruction ParseInstruction(std::string_view line) {
  Instruction out;
  line.remove_prefix(std::min(line.find_first_not_of(' '), line.size()));
  for (size_t end; (end = line.find("] ")) != line.npos; line.remove_prefix(end + 2)) {
    const size_t begin = line.rfind('[', end);
    const size_t column = line.rfind(':', end);
    const size_t row = column == line.npos || column == 0 ? line.npos : line.rfind(':', column - 1);
    if (begin == line.npos || row == line.npos || row < begin) {
      out.text += line.substr(0, end + 2);
      continue;
    }
    out.text += line.substr(0, begin);
    out.locations.push_back({std::string(line.substr(begin + 1, row - begin - 1)),
                             std::atoi(&line[row + 1]), std::atoi(&line[column + 1])});
  }
  out.text += line;
  return out;
}

// Returns the temporary object of the frame that `text` ends with, after `before`. Empty if none.
std::string TemporaryAfter(std::string_view before, std::string_view text) {
  const size_t at = text.find(before);
  if (at == text.npos || !text.ends_with(';')) return "";
  text = text.substr(at + before.size(), text.size() - at - before.size() - 1);
  constexpr std::string_view kPrefix = "frame_ptr->D.";
  const bool whole = text.find_first_not_of("0123456789_", kPrefix.size()) == text.npos;
  return text.starts_with(kPrefix) && whole ? std::string(text) : "";
}

// Returns the temporary objects that have a destructor, with the name of their class. The dump has
// "_7 = &frame_ptr->D.1_2;", and then "Name::~Name (_7);".
//
// An empty CallMetadata is left out. It is a null pointer, so no harm comes from destroying it
// twice, and every `co_await context().Get<T>(key).Method()` has one in its CallOptions.
std::map<std::string, std::string> DestroyedTemporaries(const std::vector<Instruction>& code) {
  std::map<std::string, std::string> addressed, destroyed;
  std::set<std::string> harmless;
  for (const auto& [text, locations] : code) {
    if (auto object = TemporaryAfter(" = &", text); !object.empty()) {
      addressed[text.substr(0, text.find(' '))] = std::move(object);
    }
    const size_t argument = text.rfind(" (");
    if (argument == text.npos || !text.ends_with(");")) continue;
    const auto object = addressed.find(text.substr(argument + 2, text.size() - argument - 4));
    if (object == addressed.end()) continue;
    if (text.starts_with("troupe::CallMetadata::CallMetadata (")) harmless.insert(object->second);
    const size_t name = text.rfind("::~", argument);
    if (name == text.npos || harmless.contains(object->second)) continue;
    const std::string type = text.substr(name + 3, argument - name - 3);
    destroyed[object->second] = type == "basic_string" ? "string" : type;
  }
  return destroyed;
}

// Most instructions have the location of the function's name or of its last brace. Returns the line
// of the first other location from `index` on, which belongs to the co_await that follows.
int LineOfStatement(const std::vector<Instruction>& code, size_t index, const Location& name,
                    const Location& brace) {
  const auto line_of = [&](const Instruction& instruction) {
    for (const Location& at : instruction.locations) {
      const auto is = [&](const Location& of) {
        return at.line == of.line && at.column == of.column;
      };
      if (at.file == name.file && !is(name) && !is(brace)) return at.line;
    }
    return 0;
  };
  // If the copy comes after the wait, then that co_await is the nearer one.
  for (size_t i = index; i < code.size(); ++i) {
    if (code[i].text.find("::~") != std::string::npos) break;
    if (const int line = line_of(code[i])) return line;
  }
  for (size_t i = index; i-- > 0;) {
    if (const int line = line_of(code[i])) return line;
  }
  return name.line;
}

// `code` is the function that resumes a coroutine: its variables, and then its instructions.
void AddCoroutine(const std::vector<Instruction>& code, std::vector<Coroutine>& out) {
  const Location *name = nullptr, *brace = nullptr;
  bool is_task = false;
  for (const auto& [text, locations] : code) {
    is_task |= text.find("troupe::internal::TaskFrameBase::") != text.npos;
    if (locations.empty()) continue;
    if (text.find("_Coro_promise [value-expr") != text.npos) name = &locations.front();
    if (brace == nullptr && text.find("[value-expr") == text.npos) brace = &locations.front();
  }
  if (!is_task || brace == nullptr) return;
  // From g++ 13 on, variables have no location.
  const int first_line = name == nullptr ? 0 : name->line;
  if (name == nullptr) name = brace;

  Coroutine& coroutine =
      out.emplace_back(Coroutine{name->file, {name->line}, brace->line, {}, code});
  for (const Instruction& instruction : code) {
    for (const Location& at : instruction.locations) {
      if (at.file == name->file && at.line > first_line) coroutine.lines.insert(at.line);
    }
  }
  const auto destroyed = DestroyedTemporaries(code);
  for (size_t i = 0; i < code.size(); ++i) {
    const auto copied = destroyed.find(TemporaryAfter(" = ", code[i].text));
    if (copied == destroyed.end()) continue;
    coroutine.findings.push_back(
        {LineOfStatement(code, i, *name, *brace),
         "g++ 12 would destroy a `" + copied->second +
             "` twice, which a statement with co_await puts into a lambda's capture, into a struct "
             "(also a default argument `= {}`) or through `?:`. Give co_await a statement of its "
             "own: `auto task = F([text] {...}); auto result = co_await task;`"});
  }
}

}  // namespace

std::vector<Coroutine> ReadCoroutines(std::istream& dump) {
  std::vector<Coroutine> out;
  std::vector<Instruction> code;
  bool resumes = false;
  for (std::string line; std::getline(dump, line);) {
    if (line.starts_with(";; Function ")) {
      resumes = line.find(".actor, funcdef_no") != line.npos;
    } else if (resumes && line == "}") {
      AddCoroutine(code, out);
    } else if (line == "{") {
      code.clear();  // The pass has printed the blocks that it has removed.
    } else if (resumes && !line.empty()) {
      code.push_back(ParseInstruction(line));
    }
  }
  return out;
}

}  // namespace troupe::await_check
