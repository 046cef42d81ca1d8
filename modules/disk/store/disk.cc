#include "troupe/disk/disk.h"

#include "troupe/actors/node.h"
#include "troupe/disk/redo/node_redo_log.h"
#include "troupe/disk/store/posix_redo_files.h"
#include "troupe/disk/store/rocks_record_store.h"

namespace troupe {

MachineDisk DiskAt(std::string directory, uint64_t memory_bytes) {
  return {directory,
          [directory, memory_bytes](const Log& log) {
            return std::make_unique<RocksRecordStore>(
                directory + "/records",
                [log, directory] {
                  log.Error(
                      "the disk is full: free some space, so that this node can read its data",
                      {{"path", directory}});
                },
                memory_bytes);
          },
          [directory] { return std::make_unique<PosixRedoFiles>(directory); }};
}

absl::Status Disk::Configure(const Settings&, ProgramSetup& setup) {
  if (setup.disk != nullptr) *setup.disk = DiskAt(setup.disk->path, setup.node.memory_bytes);
  return absl::OkStatus();
}

absl::Status Disk::OpenRedoLog(NodeSelf& node, std::unique_ptr<RedoLog>& log) const {
  std::unique_ptr<RedoFiles> files = node.machine().OpenRedoFiles();
  if (files == nullptr) return absl::OkStatus();
  auto opened = NodeRedoLog::Open(node, std::move(files), redo_slack_bytes_);
  if (opened.ok()) log = *std::move(opened);
  return opened.status();
}

}  // namespace troupe
