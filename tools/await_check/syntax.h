// Splits C++ source text into tokens, and nests them by their brackets. Comments, the lines of the
// preprocessor and the arguments of templates are left out. It knows neither types nor macros.
#pragma once

#include <string_view>
#include <vector>

namespace troupe::await_check {

struct Token {
  std::string_view text;  // Points into the source. For a pair of brackets, the opening one.
  int line = 0;
  std::vector<Token> inside;  // What is between the brackets.
};

// Accepts any text, also one whose brackets do not match.
std::vector<Token> Tokenize(std::string_view source);

bool IsWord(const Token& token);  // A name, a keyword or a number.

}  // namespace troupe::await_check
