// The mutations of the rules for indexes (tests/mutations/README.md).
#pragma once

#include "troupe/runtime/mutation.h"

namespace troupe {

// An index sees the changes of a transaction before they are final.
inline constexpr Mutation kIndexSeesTentative{"index_sees_tentative", "I2"};
// A change of an actor overtakes the older entry that the filling has not sent yet.
inline constexpr Mutation kChangeOvertakesFilling{"change_overtakes_filling", "I4"};
// A shard says that it has filled an index before its entries have arrived.
inline constexpr Mutation kFilledWithoutReceipts{"filled_without_receipts", "I4"};

}  // namespace troupe
