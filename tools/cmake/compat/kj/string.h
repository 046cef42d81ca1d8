// Replaces kj/string.h of Cap'n Proto 0.9 for newer compilers, which follow C++ proposal P2468. For
// a class with an operator!=, these compilers no longer try `b == a` where the code has `a == b`.
// Cap'n Proto 0.9 needs that, so this file defines the missing operators.
#pragma once
#pragma GCC system_header

#include_next <kj/string.h>

namespace kj {

inline bool operator==(const char* a, const StringPtr& b) { return b == StringPtr(a); }
inline bool operator!=(const char* a, const StringPtr& b) { return !(b == StringPtr(a)); }

}  // namespace kj
