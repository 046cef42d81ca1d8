// OutputSteps: saves the output directory with each step, and restores it. Rank 0 has one.
//
// A step has a listing of the directory. The bytes of its files are in copies, because the program
// may overwrite or remove a file at any time. A copy only grows, so one serves all steps of a file
// that grows. A large file that has not changed from one step to the next, such as a snapshot, gets
// a hard link in place of its copy, which saves room, and time at a restart.
//
// No rank may write while a function runs. The functions block, and throw a std::exception.
#pragma once

#include <chrono>
#include <cstdint>
#include <deque>
#include <map>
#include <string>
#include <tuple>
#include <utility>
#include <vector>

#include "troupe/compute/output/epoch_dir.h"
#include "troupe/compute/output/listing.h"

namespace troupe {

// A linked file cannot be restored if the program changes it in place after all. Files below this
// size, which are the ones that programs come back to, never have that risk.
inline constexpr uint64_t kLinkedFileBytesMin = uint64_t{64} << 20;

class OutputSteps {
 public:
  OutputSteps(EpochDir dir, std::vector<std::string> may_differ)
      : dir_(std::move(dir)), may_differ_(std::move(may_differ)) {}

  // Call one of these three first.
  void BeginRun();   // The epoch has restored no step, so nothing of earlier epochs counts.
  void BeginLate();  // It has restored a step from before the first use of the directory.
  // Replaces the directory's contents by those of a step. Directories stay, because ranks are in
  // them.
  void Restore(Listing step);

  // Returns what the directory has now, without sources.
  Listing Look();
  // Makes the files of a Look() durable, and returns their listing. No step before `oldest_needed`
  // can be restored any more.
  const Listing& Save(Listing now, uint64_t step, uint64_t oldest_needed);
  const Listing& listing() const { return listing_; }  // Of the newest save or restore.

 private:
  // Spares reading a file that has not changed. Times of files are coarse, so the same stamp proves
  // that only once the file was read well after the stamp first appeared.
  struct Sighting {
    std::tuple<uint64_t, uint64_t, int64_t, int64_t> stamp = {};
    std::chrono::steady_clock::time_point since = {};
    bool is_settled = false;
    ListedFile file = {};
  };

  ListedFile LookAtFile(const std::string& name, const OutputFile& file);
  void Keep(const std::string& name, ListedFile& file);
  void LinkIfIdle(const std::string& name, ListedFile& file);
  std::string NewSource();
  void RestoreFile(const std::string& name, ListedFile& file);
  void Note(Listing now);

  const EpochDir dir_;
  const std::vector<std::string> may_differ_;
  Listing listing_;
  Listing linked_;  // See CheckLinkedFiles().
  std::map<std::string, Sighting> sightings_;
  uint64_t copies_ = 0;
  std::deque<std::pair<uint64_t, std::string>> retired_;  // The first step without each source.
};

// A restore links large files, so ranks of dead epochs can still reach their bytes. Throws if one
// of the `linked` files has changed. kTimes reads a file only if it was modified.
enum class LinkCheck : uint8_t { kTimes, kBytes };
void CheckLinkedFiles(const EpochDir& dir, const Listing& linked, LinkCheck check);

}  // namespace troupe
