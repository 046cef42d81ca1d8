// LinesOfFile(): splits a file that has one entry in each line, as editors of all systems save it.
//
// Pure.
#pragma once

#include <string>
#include <string_view>
#include <vector>

namespace troupe {

struct FileLine {
  int number = 0;     // Counts from 1.
  std::string whole;  // Without the end of the line.
  std::string entry;  // What comes before the first #, without blanks around it. May be empty.
};

// Returns the lines that are not blank. Skips a byte order mark, and takes LF, CR LF and CR.
std::vector<FileLine> LinesOfFile(std::string_view text);

// Returns a text such as "line 3: ..." if a key may have so many parts that the parser of TOML
// would overflow its stack, and otherwise an empty text.
std::string WhyTooDeepForToml(std::string_view text);

}  // namespace troupe
