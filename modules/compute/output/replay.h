// Checks that a replay repeats itself.
//
// A dead epoch's directory has the bytes that were written after its last step, and the next epoch
// must write the same ones. If it does not, the checkpoint lacks something: a variable, a buffer,
// or a message. Only files that were seen to grow, and never to change otherwise, can be compared,
// because nobody knows at which moment a file that is rewritten should have which bytes.
//
// The functions block, and throw a std::exception.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

#include "troupe/compute/output/epoch_dir.h"
#include "troupe/compute/output/listing.h"

namespace troupe {

// Removes the files of earlier epochs, except those that have more than at the `restored` step.
void SetDeadFilesAside(const EpochDir& dir, const Listing& restored);
// Removes those that the epoch has repeated, rewritten or removed since the listing `before`.
void ForgetRepeatedFiles(const EpochDir& dir, const Listing& before, const Listing& now);

struct ReplayDifference {
  std::string name;
  uint64_t offset = 0;
  std::filesystem::path dead_file;
};
// For an epoch that has finished. The differences from the oldest epoch come first.
std::vector<ReplayDifference> ReplayDifferences(const EpochDir& dir,
                                                const std::vector<std::string>& may_differ);

}  // namespace troupe
