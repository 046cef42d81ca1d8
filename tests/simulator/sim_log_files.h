// SimLogFolder: the files of the write-ahead log on a simulated disk.
//
// A job of LogFiles runs in one event, after a random time. A loss of power drops or garbles what
// was not flushed. Set the faults on the SimDisk: kStall and kSlow hold up the jobs; with kFull a
// write stores only a part; with kFail nothing can be read or changed. As on Linux, the bytes of a
// failed flush can still be read, but no later flush writes them, unless they are written again.
#pragma once

#include <map>
#include <memory>
#include <set>
#include <string>

#include "troupe/runtime/log_files.h"
#include "troupe/runtime/random.h"

namespace troupe {

class SimDisk;
namespace internal {
class SimProcess;
}

class SimLogFolder {
 public:
  struct File {
    std::string bytes;
    size_t flushed = 0;                 // So many of the first bytes survive a loss of power.
    std::set<size_t> only_cached = {};  // Except those at these offsets, whose flush has failed.

    void DropCache();
  };

  SimLogFolder(SimDisk& disk, Random random) : disk_(disk), random_(random) {}

  std::unique_ptr<LogFiles> Open(internal::SimProcess& process);
  void LosePower();
  void Erase() { files_.clear(); }
  void CopyFrom(const SimLogFolder& other);

  std::map<uint64_t, File>& files() { return files_; }  // A test may damage them.
  uint64_t flushes() const { return flushes_; }

 private:
  class Access;

  SimDisk& disk_;
  Random random_;
  std::map<uint64_t, File> files_;
  uint64_t flushes_ = 0;
};

}  // namespace troupe
