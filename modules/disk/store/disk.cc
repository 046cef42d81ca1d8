#include "troupe/disk/disk.h"

#include "troupe/disk/store/rocks_record_store.h"

namespace troupe {

MachineDisk DiskAt(std::string directory) {
  return {directory, [directory](const Log& log) {
            return std::make_unique<RocksRecordStore>(directory + "/records", [log, directory] {
              log.Error("the disk is full: free some space, so that this node can read its data",
                        {{"path", directory}});
            });
          }};
}

absl::Status Disk::Configure(const Settings&, ProgramSetup& setup) {
  if (setup.disk != nullptr) *setup.disk = DiskAt(setup.disk->path);
  return absl::OkStatus();
}

}  // namespace troupe
