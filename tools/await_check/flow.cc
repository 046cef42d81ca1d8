#include "flow.h"

#include <algorithm>
#include <cctype>
#include <cstdint>
#include <cstdlib>
#include <map>
#include <optional>
#include <span>
#include <sstream>
#include <string>
#include <utility>
#include <vector>

#include "syntax.h"

namespace troupe::await_check {
namespace {

struct Edge {
  int target = 0;
  bool if_thrown = false;
  bool if_false = false;
};

struct Block {
  std::vector<const Instruction*> code;
  std::vector<Edge> edges;

  bool Mentions(std::string_view text) const {
    return std::ranges::any_of(
        code, [&](const Instruction* line) { return line->text.find(text) != text.npos; });
  }
  // Returns the `if` or `switch` that ends the block, or null.
  const Instruction* Branch() const {
    const auto found = std::ranges::find_if(code, [](const Instruction* line) {
      return line->text.starts_with("if (") || line->text.starts_with("switch (");
    });
    return found == code.end() ? nullptr : *found;
  }
};

struct Graph {
  std::map<int, Block> blocks;
  std::map<std::string, int> labels;  // From a name like "<L7>" to its block.
};

std::vector<std::string> WordsOf(std::string text) {
  std::ranges::replace_if(
      text, [](char c) { return std::string_view("();:,").find(c) != std::string_view::npos; },
      ' ');
  std::istringstream in(text);
  std::vector<std::string> words;
  for (std::string word; in >> word;) words.push_back(word);
  return words;
}

std::optional<uint32_t> NumberIn(const std::string& word) {
  if (word.find_first_not_of("-0123456789") != std::string::npos) return std::nullopt;
  return static_cast<uint32_t>(std::strtoll(word.c_str(), nullptr, 10));
}

// A block begins with ";; basic block 7", and ends with ";; succ: 8 (EH)" and ";; 9 (FALLTHRU)".
Graph ReadGraph(const std::vector<Instruction>& code) {
  Graph graph;
  int number = 0;
  bool lists_edges = false;
  for (const Instruction& line : code) {
    if (!line.text.starts_with(";;")) {
      graph.blocks[number].code.push_back(&line);
      if (line.text.starts_with("<L")) graph.labels[WordsOf(line.text).front()] = number;
      continue;
    }
    std::vector<std::string> words = WordsOf(line.text);
    if (words.size() > 2 && words[0] == "basic") {
      number = static_cast<int>(NumberIn(words[2]).value_or(0));
      lists_edges = false;
    }
    if (!words.empty() && words[0] == "succ") {
      words.erase(words.begin());
      lists_edges = true;
    }
    if (!lists_edges || words.empty()) continue;
    if (const auto target = NumberIn(words[0])) {
      graph.blocks[number].edges.push_back({static_cast<int>(*target),
                                            std::ranges::count(words, "EH") > 0,
                                            std::ranges::count(words, "FALSE_VALUE") > 0});
    }
  }
  return graph;
}

// All ways out of a scope may share its destructors. Each way then stores a number in a variable
// "finally_tmp.N", by which the code branches after the destructors. Without that number, the way
// to a co_return or `continue` would seem to lead to the statement after the scope, too.
struct WayOut {
  std::string variable;
  uint32_t number = 0;

  friend auto operator<=>(const WayOut&, const WayOut&) = default;
};

// Updates `way` by the assignments of `block`. Returns it with the values that are computed from
// it, as in "D.1 = (unsigned int) finally_tmp.3;" and "D.2 = D.1 + 4294967295;".
std::map<std::string, uint32_t> RunAssignments(const Block& block, WayOut& way) {
  std::map<std::string, uint32_t> values{{way.variable, way.number}};
  for (const Instruction* line : block.code) {
    const std::vector<std::string> words = WordsOf(line->text);
    if (words.size() < 3 || words[1] != "=") continue;
    const std::optional<uint32_t> number = NumberIn(words.back());
    if (number && words[0].starts_with("finally_tmp.")) {
      way = {words[0], *number};
      values[way.variable] = way.number;
    } else if (values.contains(words.back())) {
      values[words[0]] = values[words.back()];
    } else if (number && words.size() == 5 && values.contains(words[2])) {
      values[words[0]] = values[words[2]] + (words[3] == "+" ? *number : -*number);
    }
  }
  return values;
}

// `words` are those of "switch (x) <default: <L1> [INV], case 2 ... 3: <L2> [INV]>". Returns the
// label for `value`, and the default one if there is no value.
std::string LabelFor(const std::vector<std::string>& words, std::optional<uint32_t> value) {
  const auto label_after = [&](auto word) {
    word = std::find_if(word, words.end(), [](const auto& w) { return w.starts_with("<L"); });
    return word == words.end() ? "" : word->substr(0, word->find('>') + 1);
  };
  for (auto word = words.begin(); value && words.end() - word > 3; ++word) {
    if (*word != "case") continue;
    const auto last = NumberIn(word[2] == "..." ? word[3] : word[1]);
    if (NumberIn(word[1]) <= value && value <= last) return label_after(word);
  }
  return label_after(words.begin());
}

// `words` are those of "if (x <= 2)".
bool Holds(const std::vector<std::string>& words, uint32_t value) {
  const std::optional<uint32_t> limit = NumberIn(words.back());
  if (words[2] == "==") return value == limit;
  if (words[2] == "!=") return value != limit;
  if (words[2] == "<=") return value <= limit;
  return value > limit;
}

// Returns the tokens in the braces of the switch statement that begins at `place`, if one does.
std::optional<std::vector<Token>> SwitchAt(const Location& place, std::string_view source) {
  for (int line = 1; line < place.line; ++line) source.remove_prefix(source.find('\n') + 1);
  source.remove_prefix(std::min(source.size(), static_cast<size_t>(std::max(place.column - 1, 0))));
  if (!source.starts_with("switch")) return std::nullopt;
  std::vector<Token> tokens = Tokenize(source);
  if (tokens.size() < 3 || tokens[0].text != "switch" || tokens[2].text != "{") return std::nullopt;
  return std::move(tokens[2].inside);
}

// Returns whether `statements`, which follow a label, leave their switch without doing anything.
// The compiler merges such a case with the default.
bool OnlyLeaves(std::span<const Token> statements) {
  if (statements.empty() || statements[0].text == "break") return true;
  const std::vector<Token>& block = statements[0].inside;
  if (statements[0].text == "{" && !block.empty()) return block[0].text == "break";
  return (statements[0].text == "{" || statements[0].text == ";") &&
         OnlyLeaves(statements.subspan(1));
}

// The dump has no types. So a switch counts as one over an enum if its labels are names.
bool UsesItsDefault(std::span<const Token> body) {
  for (size_t i = 0; i + 1 < body.size(); ++i) {
    if (body[i].text == "default") return true;
    if (body[i].text != "case") continue;
    const auto first = static_cast<unsigned char>(body[i + 1].text[0]);
    if (std::isdigit(first) != 0 || first == '\'' || first == '-') return true;
    while (i < body.size() && body[i].text != ":") ++i;
    if (i < body.size() && OnlyLeaves(body.subspan(i + 1))) return true;
  }
  return false;
}

class Search {
 public:
  Search(const Coroutine& coroutine, std::string_view source, const std::set<int>& incomplete)
      : graph_(ReadGraph(coroutine.code)),
        file_(coroutine.file),
        source_(source),
        incomplete_switches_(incomplete) {}

  // Each co_await also has an edge for a result that is ready. So the search need not follow the
  // code that suspends and resumes.
  bool ReachesTheEnd() {
    for (const auto& [number, block] : graph_.blocks) {
      if (block.Mentions("::initial_suspend (")) Add(number, {});
    }
    while (!open_.empty()) {
      auto [number, way] = std::move(open_.back());
      open_.pop_back();
      const Block& block = graph_.blocks[number];
      const bool has_outcome =
          block.Mentions("::return_value") || block.Mentions("::unhandled_exception (");
      if (!has_outcome && block.Mentions("::final_suspend (")) return true;
      const auto values = RunAssignments(block, way);
      for (const Edge& edge : block.edges) {
        if (edge.if_thrown) {
          Add(edge.target, {});
        } else if (!has_outcome && MayTake(edge, block, values)) {
          Add(edge.target, way);
        }
      }
    }
    return false;
  }

 private:
  void Add(int block, const WayOut& way) {
    if (seen_.emplace(block, way).second) open_.emplace_back(block, way);
  }

  bool MayTake(const Edge& edge, const Block& block,
               const std::map<std::string, uint32_t>& values) {
    const Instruction* const branch = block.Branch();
    if (branch == nullptr) return true;
    const std::vector<std::string> words = WordsOf(branch->text);
    const bool is_switch = words[0] == "switch";
    if (const auto known = values.find(words[1]); known != values.end()) {
      if (is_switch) return edge.target == graph_.labels[LabelFor(words, known->second)];
      return edge.if_false != Holds(words, known->second);
    }
    // The compiler turns a switch with only one range of cases into an `if`.
    const bool is_default =
        is_switch ? edge.target == graph_.labels[LabelFor(words, std::nullopt)] : edge.if_false;
    return !is_default || !CoversAnEnum(*branch);
  }

  bool CoversAnEnum(const Instruction& branch) const {
    if (branch.locations.empty() || branch.locations[0].file != file_) return false;
    const Location& place = branch.locations[0];
    if (incomplete_switches_.contains(place.line)) return false;
    if (const auto body = SwitchAt(place, source_)) return !UsesItsDefault(*body);
    // A macro has made the statement. Its labels have a location, but a default that the compiler
    // has added has none.
    const auto cases = std::ranges::count(WordsOf(branch.text), "case");
    return cases > 0 && std::ssize(branch.locations) == cases + 1;
  }

  Graph graph_;
  std::string file_;
  std::string_view source_;
  const std::set<int>& incomplete_switches_;
  std::set<std::pair<int, WayOut>> seen_;
  std::vector<std::pair<int, WayOut>> open_;
};

}  // namespace

bool CanEndWithoutResult(const Coroutine& coroutine, std::string_view source,
                         const std::set<int>& incomplete_switches) {
  const bool is_void = std::ranges::any_of(coroutine.code, [](const Instruction& line) {
    return line.text.find("::return_void (") != std::string::npos;
  });
  return !is_void && Search(coroutine, source, incomplete_switches).ReachesTheEnd();
}

}  // namespace troupe::await_check
