// SimBlobFiles: the BlobFiles of a simulated node. They are in memory, and end with the process.
//
// Threads: only the thread of the simulation.
#pragma once

#include <map>
#include <memory>
#include <string>
#include <string_view>

#include "troupe/compute/blob_files.h"

namespace troupe {

class SimBlobFiles final : public BlobFiles, public std::enable_shared_from_this<SimBlobFiles> {
 public:
  absl::StatusOr<std::shared_ptr<BlobFile>> Create(const std::string& name, uint64_t size) override;
  absl::StatusOr<std::vector<std::shared_ptr<BlobFile>>> List() override;

  // For tests: returns the number of files whose names begin with `name_prefix`. The name of a
  // blob's file begins with the blob's id.
  size_t Count(std::string_view name_prefix = "") const;
  // Flips a bit at `offset` in each file whose name begins with `name_prefix`. Bytes that Read()
  // has already returned do not change.
  void Damage(std::string_view name_prefix, uint64_t offset);
  // Makes reads of more than `bytes` fail with Unavailable, as if the process were out of memory.
  void SetReadLimit(uint64_t bytes) { read_bytes_max_ = bytes; }
  void SetCapacity(uint64_t bytes) { capacity_bytes_ = bytes; }

 private:
  class File;
  struct Contents {
    std::shared_ptr<std::byte> bytes;
    uint64_t size = 0;
  };
  std::map<std::string, std::shared_ptr<Contents>> files_;
  uint64_t used_bytes_ = 0;
  uint64_t read_bytes_max_ = UINT64_MAX;
  uint64_t capacity_bytes_ = uint64_t{4} << 30;
};

}  // namespace troupe
