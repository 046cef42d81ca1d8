#include "archive_reader.h"

#include <algorithm>
#include <cstdlib>
#include <filesystem>
#include <utility>

#include "troupe/rpc/status.h"

namespace troupe {

ArchiveReader::ArchiveReader(const std::string& location, const std::string& temp_dir) {
  ArchiveStore::At(location, temp_dir);  // Refuses a malformed location before anything is made.
  if (ArchiveStore::IsRemote(location)) {
    fetched_ = temp_dir + "/troupe-archive-XXXXXX";
    if (::mkdtemp(fetched_.data()) == nullptr) ThrowUnwritable(temp_dir);
  }
  store_ = ArchiveStore::At(location, fetched_);
}

ArchiveReader::~ArchiveReader() {
  std::error_code ignored;
  if (!fetched_.empty()) std::filesystem::remove_all(fetched_, ignored);
}

PointFiles ArchiveReader::Open(const std::vector<ArchiveName>& names) const {
  KJ_DEFER(store_->DropCopies(PathsOf(names)));
  return store_->Open(names);
}

ArchivePoint ArchiveReader::PointAt(absl::Time at) const {
  for (bool is_last_try = false;; is_last_try = true) {
    const ArchiveIndex index = ReadIndex();
    try {
      return ArchivePoint(Open(index.ChainOf(index.PointAt(at, location()))));
    } catch (const kj::Exception&) {
      // A listing may miss a file that is written meanwhile, and yet have the next. And the
      // archiver may have merged and deleted files since.
      if (is_last_try) throw;
    }
  }
}

PointFiles ArchiveReader::StepsAfter(absl::Time at, Id128 id, Steps wanted) const {
  const ArchiveIndex listed(store_->List(ArchiveName::FolderOfChangesFrom(at)));
  std::vector<ArchiveName> steps;
  for (absl::Time from = at;; from = steps.back().to) {
    const ArchiveName* best = nullptr;
    // They are sorted by their last points, and then by their writers. The points of a former
    // archiver may lead nowhere, but a later one also merges the seconds of a former one.
    for (const ArchiveName& name : listed.files()) {
      if (name.from != from) continue;
      if (best == nullptr ||
          (wanted == Steps::kLongest ? name.writer >= best->writer : name.to == best->to))
        best = &name;
    }
    if (best == nullptr) break;
    steps.push_back(*best);
  }
  PointFiles files = Open(steps);
  const auto is_foreign = [&id](const auto& file) {
    return file->manifest().parent != std::exchange(id, file->manifest().id);
  };
  files.erase(std::ranges::find_if(files, is_foreign), files.end());
  return files;
}

}  // namespace troupe
