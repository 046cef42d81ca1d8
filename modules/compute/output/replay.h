// Checks that a replay repeats itself.
//
// A dead epoch's directory has the bytes that were written after its last step, and the next epoch
// must write the same ones. If it does not, the checkpoint lacks something: a variable, a buffer,
// or a message. Nobody knows at which moment a file that is rewritten should have which bytes, so
// such files are not compared.
//
// A restart proves nothing if the epoch that ran from the beginning has left nothing to compare. It
// leaves a doubt if a new file differs, because the kill may have caught that file half written. In
// both cases the team goes back by one step, once in a run. It does so at a save, when all files
// are closed, and from ranks that have run through the step before without a restore.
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

// Removes the files of earlier epochs, except those that a replay from `restored` must repeat.
void SetDeadFilesAside(const EpochDir& dir, const Listing& restored,
                       const std::vector<std::string>& may_differ);
// Removes those that the epoch has repeated, rewritten or removed since the listing `before`.
void ForgetRepeatedFiles(const EpochDir& dir, const Listing& before, const Listing& now);

// Returns true if the run has had a restart that is still unchecked, and going back from `now` to
// `before` would check one.
bool NeedsReplay(const EpochDir& dir, const Listing& before, const Listing& now,
                 const std::vector<std::string>& may_differ);
// The epoch goes back, or has saved, at the end of this interval between two steps.
void NoteGoingBack(const EpochDir& dir, uint64_t from_step, uint64_t to_step);
void NoteSaving(const EpochDir& dir, uint64_t from_step, uint64_t to_step);

// Returns true if an epoch has gone back, and its replay has then saved the same step.
bool HasComparedNewFiles(const EpochDir& dir);

struct ReplayDifference {
  std::string name;
  uint64_t offset = 0;
  std::filesystem::path dead_file;
  bool is_certain = true;  // Otherwise the dead file may be half written.
};
// For an epoch that has finished. The differences from the oldest epoch come first.
std::vector<ReplayDifference> ReplayDifferences(const EpochDir& dir);

}  // namespace troupe
