// The code of those refusals of presence whose words are meant for the user.
#pragma once

#include "troupe/rpc/status.h"

namespace troupe::presence {

inline constexpr ErrorCode kSeatRefused{258};

}  // namespace troupe::presence
