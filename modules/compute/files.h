// Preview: the module compute may change its API in a later release.
//
// Files: gives names to data of any size that the cluster keeps on its disks.
//
//   troupe::Files files(client);
//   co_await files.Put("models/v7", std::move(weights));
//   troupe::SharedBytes again = co_await files.Get("models/v7");
//
// A file is a list of durable blobs (blobs.h), and a durable actor has the names. A file is written
// and replaced as a whole: a reader never gets a mix of two versions. The nodes must run a program
// with Program::Files(). `troupe files` does the same in a shell. See
// modules/compute/docs/blobs.md.
//
// Errors: FAILED for a wrong name or a missing file, and otherwise those of Blobs and of calls.
// Threads: use a Files object, and its copies, only on the event loop of its client.
#pragma once

#include <cstdint>
#include <functional>
#include <optional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "troupe/compute/blobs.h"

namespace troupe {

inline constexpr size_t kFileNameBytesMax = 512;
inline constexpr uint64_t kFilePartBytesMax = 64 << 20;
inline constexpr uint32_t kFilePartsMax = 32768;  // So a file has at most 2 TiB.

struct FileOptions {
  int replicas = 2;  // On how many nodes each part of the file is stored: 1 to 3.
};

struct FileInfo {
  std::string name;
  uint64_t size = 0;  // In bytes.
  absl::Time stored_at;
  // The blobs with the file's bytes, in order. List() leaves them out. The cluster erases them when
  // the file is replaced or removed.
  std::vector<Blob> parts = {};
};

class Files {
 public:
  // Returns the next bytes of a file, or no bytes at its end. Best are kFilePartBytesMax at a time.
  using Source = std::function<SharedBytes()>;
  using Sink = std::function<void(const SharedBytes&)>;  // Takes the next bytes of a file.

  // `client` must outlive this object and its tasks. Sends nothing.
  explicit Files(Client& client) : client_(&client), blobs_(client) {}

  // Both store a file, and resolve when it is on the disks. Only then does it replace an older file
  // of this name. A name has 1 to kFileNameBytesMax bytes, and no control characters.
  Task<void> Put(std::string name, SharedBytes bytes, FileOptions options = {}) const;
  Task<void> PutFrom(std::string name, Source source, FileOptions options = {}) const;
  // Both read a file. GetInto() has only one part in memory at a time. Both reject with FAILED if
  // the file is replaced or removed before they have read all of it.
  Task<SharedBytes> Get(std::string name) const;
  Task<void> GetInto(std::string name, Sink sink) const;

  Task<std::optional<FileInfo>> Find(std::string name) const;
  // Returns the files whose names begin with `prefix`, sorted by name.
  Task<std::vector<FileInfo>> List(std::string prefix = "") const;
  Task<bool> Remove(std::string name) const;  // Returns false if there was no such file.

 private:
  Client* client_;
  Blobs blobs_;
};

}  // namespace troupe
