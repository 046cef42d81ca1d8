// MachineDisk: what a node keeps on disk. Its identity and its vote are files in the directory. The
// state of actors needs a record store and the files of a log, which the module `disk` has.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "troupe/runtime/log_files.h"
#include "troupe/runtime/record_store.h"

namespace troupe {

struct MachineDisk {
  std::string path;
  // Called once the directory is locked. Both are null if the node cannot store actors.
  std::function<std::unique_ptr<RecordStore>()> open_records = nullptr;
  std::function<std::unique_ptr<LogFiles>()> open_log = nullptr;
};

}  // namespace troupe
