#include "statements.h"

#include <algorithm>
#include <initializer_list>
#include <span>

#include "syntax.h"

namespace troupe::await_check {
namespace {

using Tokens = std::span<const Token>;
using Texts = std::initializer_list<std::string_view>;

bool Is(const Token& token, Texts texts) { return std::ranges::count(texts, token.text) > 0; }

// Returns the index of the first token with one of the `texts`, or the number of tokens.
size_t Find(Tokens tokens, Texts texts) {
  return std::ranges::find_if(tokens, [&](const Token& t) { return Is(t, texts); }) -
         tokens.begin();
}
bool Has(Tokens tokens, Texts texts) { return Find(tokens, texts) < tokens.size(); }

// Tells braces with statements from those of an initializer.
bool IsBlock(const Token& token) {
  return token.text == "{" && !token.inside.empty() &&
         (Has(token.inside, {";", "if", "for", "while", "switch", "try"}) ||
          IsBlock(token.inside.front()));
}

// The body of a lambda is another function, so its co_await does not count.
bool Awaits(Tokens tokens) {
  return std::ranges::any_of(tokens, [](const Token& token) {
    return token.text == "co_await" || (!IsBlock(token) && Awaits(token.inside));
  });
}

// Returns whether `tokens` may call a function or follow a pointer.
bool Acts(Tokens tokens) {
  for (size_t i = 0; i < tokens.size(); ++i) {
    const bool follows_operand = i > 0 && (IsWord(tokens[i - 1]) || Is(tokens[i - 1], {"("}));
    if (Is(tokens[i], {"co_await", "{", "[", "->"})) return true;
    if (tokens[i].text == "*" && !follows_operand) return true;
    if (tokens[i].text == "(" && (follows_operand || Acts(tokens[i].inside))) return true;
  }
  return false;
}

bool Calls(Tokens tokens) {
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (i > 0 && tokens[i].text == "(" && IsWord(tokens[i - 1])) return true;
    if (!IsBlock(tokens[i]) && Calls(tokens[i].inside)) return true;
  }
  return false;
}

// Returns whether `body` has a `continue` that belongs to no inner loop.
bool Continues(Tokens body) {
  for (size_t i = 0; i < body.size(); ++i) {
    const bool is_loop =
        (i > 0 && body[i - 1].text == "do") || (i > 1 && Is(body[i - 2], {"for", "while"}));
    if (body[i].text == "continue" || (!is_loop && Continues(body[i].inside))) return true;
  }
  return false;
}

// Splits `tokens` at the `separators`, except between ? and its colon.
std::vector<Tokens> Split(Tokens tokens, Texts separators) {
  std::vector<Tokens> parts;
  size_t begin = 0;
  int open_conditions = 0;
  for (size_t i = 0; i < tokens.size(); ++i) {
    if (tokens[i].text == "?") {
      ++open_conditions;
    } else if (tokens[i].text == ":" && open_conditions > 0) {
      --open_conditions;
    } else if (open_conditions == 0 && Is(tokens[i], separators)) {
      parts.push_back(tokens.subspan(begin, i - begin));
      begin = i + 1;
    }
  }
  parts.push_back(tokens.subspan(begin));
  return parts;
}

class Checker {
 public:
  // Checks all statements in `tokens`, also those of nested blocks and lambdas.
  void Statements(Tokens tokens) {
    for (size_t begin = 0; begin < tokens.size();) {
      const Tokens rest = tokens.subspan(begin);
      const size_t head = ControlHead(rest);
      if (head == 0) Statement(rest.first(Find(rest, {";"})));
      begin += head > 0 ? head : Find(rest, {";"}) + 1;
    }
    Nested(tokens);
  }

  std::vector<Finding> findings;

 private:
  void Nested(Tokens tokens) {
    for (const Token& token : tokens)
      IsBlock(token) ? Statements(token.inside) : Nested(token.inside);
  }

  // If `tokens` begins with something like `while (...)`, a label or a block, checks that, and
  // returns its number of tokens.
  size_t ControlHead(Tokens tokens) {
    if (Is(tokens[0], {"case", "default"})) return Find(tokens, {":"}) + 1;
    if (tokens[0].text == "do" && tokens.size() > 3 && Continues(tokens[1].inside) &&
        Awaits(tokens.subspan(3, 1))) {
      Report(tokens[3],
             "g++ skips a condition with co_await after `continue` in a do loop. Write "
             "`while (true)`, and leave it with `break`");
    }
    if (Is(tokens[0], {"{", "do", "else", "try"})) return 1;
    const size_t at = tokens.size() > 2 && tokens[1].text == "constexpr" ? 2 : 1;
    if (tokens.size() <= at || tokens[at].text != "(") return 0;
    // The second is a macro that stands for a loop or an `if`.
    if (!Is(tokens[0], {"if", "while", "for", "switch", "catch"}) &&
        !(tokens.size() > 2 && IsBlock(tokens[2]))) {
      return 0;
    }
    for (const Tokens part : Split(tokens[at].inside, {";"})) {
      const bool is_condition =
          tokens[0].text == "if" && part.end() == Tokens(tokens[at].inside).end();
      if (!is_condition || !ShortCircuit(part)) Statement(part);
    }
    return at + 1;
  }

  void Statement(Tokens tokens) {
    if (!Awaits(tokens)) return;
    if (tokens[0].text == "const") tokens = tokens.subspan(1);
    if (tokens.size() > 3 && tokens[2].text == "=" && IsWord(tokens[1])) {
      const Tokens value = tokens.subspan(3);
      if (tokens[0].text == "auto" && Conditional(value)) return;
      if (Is(tokens[0], {"auto", "bool"}) && ShortCircuit(value)) return;
    }
    Expression(tokens);
    Sequence(tokens);
  }

  // g++ turns `c ? co_await a : b` into an `if`, provided that it initializes a variable of the
  // same type. Returns whether `tokens` has this form, and then checks its parts.
  bool Conditional(Tokens tokens) {
    const size_t mark = Find(tokens, {"?"});
    if (mark == tokens.size() || Has(tokens, {",", "="})) return false;
    const std::vector<Tokens> arms = Split(tokens.subspan(mark + 1), {":"});
    if (arms.size() != 2 || !(Awaits(arms[0]) || Awaits(arms[1]))) return false;
    for (const Tokens part : {tokens.first(mark), arms[0], arms[1]}) Expression(part);
    return true;
  }

  // The same for `a && co_await b` and `a || co_await b`, as a whole condition or initializer.
  bool ShortCircuit(Tokens tokens) {
    if (Has(tokens, {"?", ",", "="}) || Has(tokens, {"&&"}) == Has(tokens, {"||"})) return false;
    const std::vector<Tokens> operands = Split(tokens, {"&&", "||"});
    if (!Awaits(operands.back()) || std::any_of(operands.begin() + 1, operands.end() - 1, Acts)) {
      return false;
    }
    for (const Tokens operand : operands) Expression(operand);
    return true;
  }

  // Checks a part of a statement that awaits.
  void Expression(Tokens tokens) {
    for (const Tokens part : Split(tokens, {",", "=", ":"})) {
      const size_t at = Find(part, {"?", "&&", "||"});
      if (at == part.size() || (at > 0 && part[at - 1].text == "auto")) continue;
      if (!Acts(part.subspan(at + 1))) continue;
      Report(part[at],
             "in a statement with co_await, g++ may run what follows `" +
                 std::string(part[at].text) +
                 "` whatever the condition is. Use `if`, or store the value in a variable first");
    }
    for (const Token& token : tokens) {
      if (IsBlock(token)) continue;
      Expression(token.inside);
      if (token.text == "{") Sequence(token.inside);
    }
  }

  // Checks expressions between commas that must run from left to right.
  void Sequence(Tokens tokens) {
    bool has_called = false;
    for (const Tokens part : Split(tokens, {","})) {
      if (!Awaits(part)) {
        has_called |= Calls(part);
      } else if (has_called) {
        return Report(part[0],
                      "g++ runs this co_await before the calls to its left. Store its "
                      "result, or theirs, in a variable first");
      }
    }
  }

  void Report(const Token& at, std::string message) {
    findings.push_back({at.line, std::move(message)});
  }
};

}  // namespace

std::vector<Finding> CheckStatements(std::string_view source) {
  Checker checker;
  checker.Statements(Tokenize(source));
  return std::move(checker.findings);
}

}  // namespace troupe::await_check
