// EpochDir: where one epoch of a run keeps its output, below the output directory DIR.
//
//   current                        a link to `files` of the newest epoch
//   .troupe/RUN/BEGAN-EPOCH/
//     files/                       what the ranks write
//     ranks/3                      empty; rank 3 uses the directory, and sees the same one
//     listing                      `files` at the newest save or restore (listing.h)
//     copies/7                     the bytes of a file at some steps (output_steps.h)
//     linked                       the files that share their bytes with earlier epochs
//     rehearsed                    the listing that --rehearse must repeat
//     stopped                      empty; a rank has ended after a notice, maybe early
//     unmatched/, taken            what a later epoch must write again (replay.h)
//     went-back/10-20              empty; the epoch has gone back at step 20 to check step 10
//     met                          empty; a replay has then saved exactly these two steps
//
// A rank of a dead epoch, such as one on a machine that thaws, writes only to its own `files`.
// Rules: P7.7 in the module's README. The functions block, and throw a std::exception.
#pragma once

#include <cstdint>
#include <filesystem>
#include <string>
#include <vector>

namespace troupe {

struct EpochDir {
  std::filesystem::path run_dir() const;
  std::filesystem::path home() const;
  std::filesystem::path files() const { return home() / "files"; }

  // Creates what is missing, and notes that this rank uses the directory.
  void Enter(int rank) const;
  // Throws unless this machine sees that so many ranks have entered.
  void RequireShared(int ranks) const;
  void MarkStopped() const;  // Never throws.
  // Returns the homes of the run's earlier epochs, the oldest first.
  std::vector<std::filesystem::path> Earlier() const;
  // Removes the link `current` if it leads into this run, and all that the run keeps.
  void RemoveRun() const;

  std::string output = "";  // DIR, as an absolute path.
  uint64_t run = 0;         // See TeamOptions::run.
  int64_t began_ms = 0;     // The start of the team. It orders the teams of one run.
  uint32_t epoch = 0;
};

// Returns the names of all that is below `directory`, sorted, so each directory comes before its
// contents. Does not follow links. Returns nothing if there is no such directory.
std::vector<std::string> NamesBelow(const std::filesystem::path& directory);

}  // namespace troupe
