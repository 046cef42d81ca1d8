// MachineDisk: what a node keeps on disk. Its identity and its vote are files in the directory. The
// state of actors needs a record store and the files of a redo log, which the module `disk` has.
#pragma once

#include <functional>
#include <memory>
#include <string>

#include "troupe/runtime/log.h"
#include "troupe/runtime/record_store.h"
#include "troupe/runtime/redo_files.h"

namespace troupe {

struct MachineDisk {
  std::string path;
  // Called once the directory is locked. Null if the node has no record store.
  std::function<std::unique_ptr<RecordStore>(const Log& log)> open_records = nullptr;
  std::function<std::unique_ptr<RedoFiles>()> open_redo_files = nullptr;
};

}  // namespace troupe
