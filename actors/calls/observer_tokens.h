// The limits for the tokens that a client shows with the secret of its observers (docs/protocol.md
// P6.14). A node keeps these tokens for each link, and may try them all for one call.
#pragma once

#include <cstddef>

namespace troupe {

inline constexpr size_t kObserverTokensMax = 256;
inline constexpr size_t kObserverTokenBytesMax = 32 << 10;  // Of all tokens together.

}  // namespace troupe
