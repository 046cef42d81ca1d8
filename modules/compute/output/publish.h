// Puts the files of the epoch that has finished into the output directory itself.
#pragma once

#include "troupe/compute/output/epoch_dir.h"

namespace troupe {

// Replaces files of the same names, and leaves all others alone. Removes nothing of the run, so
// another node can do the same again. Blocks, and throws a std::exception. If a replay has not
// repeated itself, it throws after all files and both versions of those that differ are in place.
void PublishOutput(const EpochDir& dir);

}  // namespace troupe
