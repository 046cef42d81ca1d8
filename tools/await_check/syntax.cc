#include "syntax.h"

#include <algorithm>
#include <cctype>
#include <string>

namespace troupe::await_check {
namespace {

bool IsWordCharacter(char c) { return std::isalnum(static_cast<unsigned char>(c)) || c == '_'; }

// Returns the length of `text` up to and with the first `end` that has no backslash before it.
size_t LengthUpTo(char end, std::string_view text) {
  size_t i = 1;
  while (i < text.size() && text[i] != end && text[i] != '\n') i += text[i] == '\\' ? 2 : 1;
  return i + 1;
}

size_t LengthThrough(std::string_view end, std::string_view text) {
  return std::min(text.find(end, 2), text.size()) + end.size();
}

// Returns the length of the token or comment that `text` begins with. It may exceed `text`.
size_t LengthOfFirst(std::string_view text) {
  if (text[0] == '#' || text.starts_with("//")) return LengthUpTo('\n', text);
  if (text.starts_with("/*")) return LengthThrough("*/", text);
  if (text[0] == '"' || text[0] == '\'') return LengthUpTo(text[0], text);
  if (IsWordCharacter(text[0])) {
    const bool number = std::isdigit(static_cast<unsigned char>(text[0]));
    size_t i = 1;
    while (i < text.size() && (IsWordCharacter(text[i]) || (number && text[i] == '\''))) ++i;
    if (text[i - 1] != 'R' || !text.substr(i).starts_with('"')) return i;
    const std::string_view delimiter = text.substr(i + 1, text.find('(', i) - i - 1);
    return LengthThrough(")" + std::string(delimiter) + '"', text);
  }
  for (const std::string_view pair : {"&&", "||", "::", "->", "==", "!=", "<=", ">=", "<<"}) {
    if (text.starts_with(pair)) return 2;
  }
  return 1;
}

// If `tokens` ends with "name<arguments>", removes the arguments with their angle brackets. Their
// commas and && would otherwise look like operators.
void DropTemplateArguments(std::vector<Token>& tokens) {
  int depth = 0;
  for (size_t i = tokens.size(); i-- > 1;) {
    const std::string_view text = tokens[i].text;
    depth += (text == ">") - (text == "<");
    if (depth == 0) {
      if (i + 1 < tokens.size() && IsWord(tokens[i - 1])) tokens.resize(i);
      return;
    }
    const bool is_and = text == "&&" && tokens[i + 1].text != ">" && tokens[i + 1].text != ",";
    if (is_and || text == "||" || text == "?" || text == ";" || text == "co_await") return;
  }
}

}  // namespace

bool IsWord(const Token& token) { return IsWordCharacter(token.text[0]); }

std::vector<Token> Tokenize(std::string_view source) {
  std::vector<Token> open(1);
  const auto close = [&open] {
    Token closed = std::move(open.back());
    open.pop_back();
    open.back().inside.push_back(std::move(closed));
  };
  for (int line = 1; !source.empty();) {
    const std::string_view text = source.substr(0, LengthOfFirst(source));
    source.remove_prefix(text.size());
    if (text == "(" || text == "{" || text == "::") DropTemplateArguments(open.back().inside);
    if (text == "(" || text == "[" || text == "{") {
      open.push_back({text, line, {}});
    } else if (text == ")" || text == "]" || text == "}") {
      if (open.size() > 1) close();
    } else if (!std::isspace(static_cast<unsigned char>(text[0])) && text[0] != '#' &&
               !text.starts_with("//") && !text.starts_with("/*")) {
      open.back().inside.push_back({text == "and" ? "&&" : text == "or" ? "||" : text, line, {}});
    }
    line += static_cast<int>(std::ranges::count(text, '\n'));
  }
  while (open.size() > 1) close();
  return std::move(open.back().inside);
}

}  // namespace troupe::await_check
