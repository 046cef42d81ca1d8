// QuoteForShell(): writes text as one word of a command, such as one that a message suggests.
//
// Pure.
#pragma once

#include <string>
#include <string_view>

namespace troupe {

// A POSIX shell reads the result as `word`. A word that needs no quotes gets none.
std::string QuoteForShell(std::string_view word);

}  // namespace troupe
