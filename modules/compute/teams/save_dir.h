// SaveDir: the files of a team in its TeamOptions::save_dir. Rules: P7 in the module's README.
//
//   run-ID                                  empty; the newest team that uses the directory
//   lineage                                 TeamOptions::run of that team
//   step-100.ranks-8.PROGRAM.ORIGIN/rank-3  a part, and a checksum of it and of this name
//
// A step is complete if its folder has the files of all ranks. Other files are left alone.
// The functions block. They throw FAILED, or a std::exception.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "troupe/compute/teams/team_state.h"

namespace troupe {

class SaveDir {
 public:
  explicit SaveDir(const TeamState& team);  // `team` must outlive this object.
  // Returns the run that has last used `dir` and has not finished, or 0.
  static uint64_t RunIn(const std::string& dir);

  // Takes the directory over for the team. Puts into `chore` the step and origin of its newest
  // complete step, the run that the team goes on with, and a note. The other functions throw if
  // they do not see that a node has called this one.
  void Open(DiskChore& chore) const;
  void Write(uint32_t rank, const RankPart& part, const SharedBytes& bytes) const;
  // Returns nothing if the file is missing or damaged. Its step is then no longer complete.
  std::optional<SharedBytes> Read(uint32_t rank, const RankPart& part) const;
  void RemoveBefore(uint64_t step) const;  // But keeps the two newest complete steps.
  void RemoveAll() const;

 private:
  struct Folder {
    std::string name() const;

    uint64_t step;
    int ranks;
    uint64_t program;
    uint64_t origin;
  };

  std::vector<Folder> List() const;  // The newest step comes first.
  bool IsComplete(const Folder& folder) const;
  bool IsOurs(const Folder& folder) const;
  std::string NameOf(uint32_t rank, const RankPart& part) const;
  std::string PathOf(const std::string& name) const { return dir_ + "/" + name; }
  void RequireResumable(const Folder& folder, uint64_t run) const;
  void RequireOpened() const;

  const TeamState& team_;
  const std::string dir_;
  const std::string marker_;  // The name run-ID.
  const uint64_t program_;    // A hash of the build, the function and the arguments.
};

}  // namespace troupe
