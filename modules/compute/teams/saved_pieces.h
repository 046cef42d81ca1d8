// The bytes that a rank saves for a step: the number of its pieces, the size of each piece, and
// then the pieces. A piece is one argument of Rank::Save().
#pragma once

#include <initializer_list>

#include "absl/status/status.h"
#include "troupe/compute/blob.h"
#include "troupe/compute/rank_data.h"

namespace troupe {

SharedBytes JoinPieces(std::initializer_list<Input> data);
// Errors: InvalidArgument if the targets do not fit the pieces, DataLoss if the bytes do not come
// from JoinPieces().
absl::Status SplitPieces(const SharedBytes& saved, std::initializer_list<RestoreTarget> data);

}  // namespace troupe
