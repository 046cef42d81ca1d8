// PrintResult(): runs a statement, and prints its rows as they come.
//
// Errors: those of the statement, and FAILED if the output cannot be written.
#pragma once

#include <cstdint>
#include <ostream>
#include <string>
#include <string_view>

#include "troupe/sql/database.h"

namespace troupe {

enum class ResultFormat : uint8_t {
  kTable,  // For people. The first thousand rows decide how wide the columns are.
  kCsv,    // As in RFC 4180. A text that a spreadsheet would run as a formula gets a ' before it.
  kJson,   // One object in each line.
};

// A number gets the fewest digits that read back exactly. NULL is empty.
std::string PlainTextOf(const SqlValue& value);
// Numbers are written as in all of troupe's JSON (json_message.h).
std::string JsonOfValue(const SqlValue& value, std::string_view declared_type);

struct OutputClosed {};  // Thrown if the reader of a pipe has gone, as `head` does.

// Prints nothing for a statement without columns, such as `create index`.
void PrintResult(SqlStatement& statement, ResultFormat format, std::ostream& out);

}  // namespace troupe
