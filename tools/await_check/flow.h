// Finds out whether a coroutine with a result can reach its end without co_return.
//
// clang reports that by itself, but g++ does not. This check follows the edges of the compiler's
// control flow graph, which has none after a throw, a [[noreturn]] call or an endless loop. Like
// clang, it takes a switch over all values of an enum to have no other way out.
#pragma once

#include <set>
#include <string_view>

#include "dump.h"

namespace troupe::await_check {

// `source` is the text of the coroutine's file. `incomplete_switches` are the lines of that file in
// which the compiler has warned that a switch lacks a value of its enum.
bool CanEndWithoutResult(const Coroutine& coroutine, std::string_view source,
                         const std::set<int>& incomplete_switches);

}  // namespace troupe::await_check
