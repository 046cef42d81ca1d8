#include "troupe/disk/disk.h"

#include "troupe/disk/store/posix_log_files.h"
#include "troupe/disk/store/rocks_record_store.h"

namespace troupe {

MachineDisk DiskAt(std::string directory, uint64_t memory_bytes) {
  return {directory,
          [directory, memory_bytes] {
            return std::make_unique<RocksRecordStore>(directory + "/records", memory_bytes);
          },
          [directory] { return std::make_unique<PosixLogFiles>(directory); }};
}

void Disk::AddStores(MachineDisk& disk, uint64_t memory_bytes) const {
  disk = DiskAt(disk.path, memory_bytes);
}

}  // namespace troupe
