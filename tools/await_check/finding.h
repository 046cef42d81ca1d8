// Finding: a statement that g++ gets wrong, and what to write instead.
#pragma once

#include <compare>
#include <string>

namespace troupe::await_check {

struct Finding {
  int line = 0;
  std::string message;

  friend auto operator<=>(const Finding&, const Finding&) = default;
};

}  // namespace troupe::await_check
