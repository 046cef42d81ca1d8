// SimRedoFolder: the files of the redo log on a simulated disk.
//
// A job of RedoFiles runs in one event, after a random time. Set the faults on the SimDisk: kStall
// and kSlow hold up the writing lane; with kFull an append writes only a part; with kFail nothing
// can be read or changed.
#pragma once

#include <map>
#include <memory>
#include <string>

#include "troupe/runtime/random.h"
#include "troupe/runtime/redo_files.h"

namespace troupe {

class SimDisk;
namespace internal {
class SimProcess;
}

class SimRedoFolder {
 public:
  SimRedoFolder(SimDisk& disk, Random random) : disk_(disk), random_(random) {}

  std::unique_ptr<RedoFiles> Open(internal::SimProcess& process);
  // Keeps a random part of what was not flushed.
  void LosePower();
  void Erase();
  void CopyFrom(const SimRedoFolder& other);

  uint64_t capacity_bytes = uint64_t{1} << 40;  // Beyond it, the disk counts as full.

  bool IsMarked() const;  // Returns true if a marker says that the log is whole.
  std::map<std::string, std::string*> Files();  // With their contents, which a test may damage.

 private:
  class Access;
  struct File {
    std::string bytes;
    size_t flushed = 0;
  };
  using Folder = std::map<std::string, std::shared_ptr<File>>;

  SimDisk& disk_;
  Random random_;
  Folder files_;
  Folder flushed_;  // The files that there were when the folder was last flushed.
  uint64_t power_losses_ = 0;
};

}  // namespace troupe
