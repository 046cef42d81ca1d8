// ArchiveStore: where the files of an archive are: in a directory, or behind rclone.
//
// Files are read and written in a *local* directory. That is the archive itself, or else has copies
// of some of its files. All functions block, throw FAILED, and may be called by several threads.
// Rules: modules/archive/README.md A8.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "point_file.h"
#include "troupe/archive/archive_index.h"

namespace troupe {

class ArchiveStore {
 public:
  static bool IsRemote(const std::string& location) { return location.starts_with("rclone:"); }
  static bool IsArchive(const std::string& location);  // As opposed to a backup.
  // `location` is a directory, or rclone:REMOTE:PATH. Only the latter uses `local`, which exists.
  static std::unique_ptr<ArchiveStore> At(const std::string& location, const std::string& local);
  virtual ~ArchiveStore() = default;

  const std::string& location() const { return location_; }
  const std::string& local() const { return local_; }

  // Paths begin at the root of the archive. A `folder` that does not exist has no files.
  virtual std::vector<std::string> List(const std::string& folder = "") const = 0;
  // Stores local files in this order. After an error, any of them may be stored.
  virtual void Upload(const std::vector<std::string>& paths) const = 0;
  virtual void UploadIfOtherSize(const std::vector<std::string>& paths) const = 0;
  virtual void Delete(const std::vector<std::string>& paths) const = 0;  // One thread at a time.
  // Deletes the local copies of these files, if they are only copies. Open files stay readable.
  virtual void DropCopies(const std::vector<std::string>& paths) const = 0;

  void FetchLacking(const std::vector<ArchiveName>& names) const;  // Those that are not local.
  PointFiles Open(const std::vector<ArchiveName>& names) const;    // Begins with FetchLacking().
  std::shared_ptr<const PointFile> OpenLocal(const ArchiveName& name) const;
  std::vector<std::string> ListLocal(const std::string& folder = "") const;

 protected:
  ArchiveStore(std::string location, std::string local)
      : location_(std::move(location)), local_(std::move(local)) {}
  virtual void Fetch(const std::vector<std::string>& paths) const = 0;
  void DeleteLocal(const std::vector<std::string>& paths) const;

 private:
  const std::string location_;
  const std::string local_;
};

std::vector<std::string> PathsOf(const std::vector<ArchiveName>& names);

}  // namespace troupe
