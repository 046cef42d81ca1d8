// SqlSession: runs what a user of `troupe sql` gives it, as one text or at a prompt. That is SQL,
// and lines that begin with a dot, such as `.tables`.
#pragma once

#include <ostream>
#include <string>
#include <string_view>

#include "mirror.h"
#include "result_printer.h"

namespace troupe {

class SqlSession {
 public:
  // `mirror` and `out` outlive this object.
  SqlSession(Mirror& mirror, ResultFormat format, std::ostream& out)
      : mirror_(mirror), format_(format), out_(out) {}

  // The last statement needs no semicolon. Stops at the first error, and throws it, with the number
  // of its line if the text has several.
  void Run(std::string_view text);
  // Reads from the terminal until its user quits. Prints errors, and goes on.
  void RunPrompt();

 private:
  void TakeLine(std::string_view line);
  void RunPending();
  void RunDotCommand(std::string_view line);
  void PrintSchema(const std::string& only);

  Mirror& mirror_;
  ResultFormat format_;
  std::ostream& out_;
  std::string pending_;      // The lines of a statement that has not ended yet.
  size_t lines_ = 0;         // How many have been taken.
  size_t running_line_ = 0;  // Where the statement or command begins that ran last.
  bool has_quit_ = false;
};

}  // namespace troupe
