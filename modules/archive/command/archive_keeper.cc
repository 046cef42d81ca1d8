#include "archive_keeper.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <algorithm>
#include <cerrno>
#include <filesystem>
#include <iterator>
#include <set>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/archive/retention.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

// So that the newest stored point moves on while a backlog is uploaded.
constexpr size_t kUploadedAtOnce = 64;
constexpr size_t kScrubbedAtOnce = 32 << 20;

// A kill has left this file behind. rclone names its own like "NAME.1a2b3c4d.partial".
bool IsUnfinished(const std::string& path) {
  const std::filesystem::path name(path);
  return path.starts_with(kUnfinishedPrefix) ||
         (name.extension() == ".partial" &&
          ArchiveName::Parse((name.parent_path() / name.stem().stem()).string()));
}

// Markers are the oldest files, so a rule of the bucket may have deleted them.
uint32_t NumberOfNextStart(const ArchiveIndex& index) {
  uint32_t last = index.starts().empty() ? 0 : index.starts().rbegin()->first.number;
  for (const ArchiveName& name : index.files()) last = std::max(last, name.writer.number);
  return last + 1;
}

void RequireOwnArchive(const std::string& place, const std::vector<std::string>& paths,
                       Id128 cluster) {
  const ArchiveIndex index(paths);
  for (const auto& [start, its_cluster] : index.starts()) {
    if (its_cluster == cluster.ToString()) continue;
    Throw(Failed(absl::StrCat(place, " has the archive of another cluster, ",
                              Printable(its_cluster), ", and this one is ", cluster.ToString(),
                              ": name a new place. A restored cluster is a new one, too")));
  }
  const auto foreign = std::ranges::find_if_not(paths, IsUnfinished);
  if (!index.starts().empty() || !index.files().empty() || foreign == paths.end()) return;
  Throw(Failed(absl::StrCat(place, " has other files, such as ", Printable(*foreign),
                            ": name an archive, or an empty place")));
}

}  // namespace

ArchiveKeeper::ArchiveKeeper(const ArchiveStore& store, Options options)
    : store_(store), options_(std::move(options)) {
  Lock();
  const std::vector<std::string> local = store_.ListLocal();
  RequireOwnArchive(store_.local(), local, options_.cluster);
  std::vector<std::string> stored = store_.List();
  RequireOwnArchive(store_.location(), stored, options_.cluster);
  for (const std::string& path : local) {
    if (IsUnfinished(path)) ::unlink((store_.local() + "/" + path).c_str());
  }
  std::vector<std::string> unfinished;
  std::ranges::copy_if(stored, std::back_inserter(unfinished), IsUnfinished);
  // A bucket may forbid deleting. Tidy() reports that.
  (void)kj::runCatchingExceptions([&] { store_.Delete(unfinished); });
  start_ = {NumberOfNextStart(ArchiveIndex(stored)), options_.random};
  Resume(std::move(stored));
  const std::string marker = start_.MarkerPath(options_.cluster.ToString());
  WriteMarker(store_, marker);
  store_.Upload({marker});
}

void ArchiveKeeper::Lock() {
  const std::string& directory = store_.local();
  // An archive has the state of all actors, so nobody else may read it.
  if (std::error_code error; std::filesystem::create_directories(directory, error))
    ::chmod(directory.c_str(), 0700);
  lock_ = kj::AutoCloseFd(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (lock_.get() < 0) ThrowUnwritable(directory);
  if (::flock(lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    Throw(Failed("another archiver is using " + directory));
}

// Goes on from the newest whole point, which may have files that are still only on this disk.
void ArchiveKeeper::Resume(std::vector<std::string> stored) {
  const std::set<std::string> is_stored(stored.begin(), stored.end());
  if (const auto points = ArchiveIndex(stored).WholePoints(); !points.empty())
    newest_stored_ = points.back();
  std::vector<std::string> all = std::move(stored);
  for (std::string& path : store_.ListLocal()) {
    if (!is_stored.contains(path)) all.push_back(std::move(path));
  }
  const ArchiveIndex index(all);
  if (index.files().empty()) return;
  last_at_ = index.files().back().to;
  const std::vector<absl::Time> points = index.WholePoints();
  const std::vector<ArchiveName> chain = index.ChainOf(points.empty() ? last_at_ : points.back());
  // A kill may have cut a stored file short on its way, in either direction.
  std::vector<std::string> sound, unsound;
  for (const ArchiveName& name : chain) {
    if (!is_stored.contains(name.Path())) {
      waiting_.push_back(name);
    } else {
      const bool opens = kj::runCatchingExceptions([&] { store_.OpenLocal(name); }) == nullptr;
      (opens ? sound : unsound).push_back(name.Path());
    }
  }
  store_.DropCopies(unsound);
  store_.UploadIfOtherSize(sound);
  if (chain.empty() || chain.back().to != last_at_) {
    options_.warn(absl::StrCat("files of ", store_.location(), " are missing, so its points after ",
                               chain.empty() ? "its beginning" : TextOfPoint(chain.back().to),
                               " cannot be restored"));
  }
  if (chain.empty()) return;
  store_.FetchLacking(chain);
  try {
    newest_ = std::make_shared<ArchivePoint>(store_.Open(chain));
  } catch (const kj::Exception& error) {
    waiting_.clear();
    options_.warn("the archive gets a new base, because " + Words(error));
    return;
  }
  if (newest_->manifest().cluster != options_.cluster)
    Throw(Failed(store_.location() + " has the archive of another cluster: name a new place"));
}

std::shared_ptr<const ArchivePoint> ArchiveKeeper::newest() const {
  const std::lock_guard lock(mutex_);
  return newest_;
}

bool ArchiveKeeper::needs_restart() const {
  const std::lock_guard lock(mutex_);
  return newest_ != nullptr && (lacks_file_ || newest_->is_damaged());
}

CutHead ArchiveKeeper::Restart() {
  const bool starts_over = needs_restart();
  if (starts_over) options_.warn("the archive gets a new base, because a file is damaged or gone");
  const std::lock_guard lock(mutex_);
  if (starts_over) newest_ = nullptr;
  lacks_file_ = false;
  if (newest_ == nullptr) return {.at = last_at_};
  return {
      .at = last_at_, .generation = newest_->manifest().generation, .shards = newest_->shards()};
}

void ArchiveKeeper::Add(const NewPoint& point, PendingChanges& changes) {
  {
    const std::lock_guard lock(mutex_);
    last_at_ = point.cut.at;  // The file may exist even if writing it fails.
  }
  const auto file = WritePoint(store_, start_, newest().get(), point, changes);
  const std::lock_guard lock(mutex_);
  newest_ = std::make_shared<ArchivePoint>(file->name().is_base() ? ArchivePoint({file})
                                                                  : newest_->Then(file));
  waiting_.push_back(file->name());
}

bool ArchiveKeeper::Store() {
  std::vector<ArchiveName> names;
  {
    const std::lock_guard lock(mutex_);
    // rclone sorts the files by their names, which would put a base behind its changes.
    for (const ArchiveName& name : waiting_) {
      names.push_back(name);
      if (name.is_base() || names.size() == kUploadedAtOnce) break;
    }
  }
  if (names.empty()) return false;
  store_.Upload(PathsOf(names));
  const std::lock_guard lock(mutex_);
  waiting_.erase(waiting_.begin(), waiting_.begin() + std::ssize(names));
  newest_stored_ = std::max(newest_stored_, std::optional(names.back().to));
  return true;
}

PointFiles ArchiveKeeper::StoredFilesOfNewest() const {
  const std::lock_guard lock(mutex_);
  if (newest_ == nullptr) return {};
  const auto waits = [this](const auto& file) {
    return !waiting_.empty() && file->name().to >= waiting_.front().to;
  };
  return {newest_->files().begin(), std::ranges::find_if(newest_->files(), waits)};
}

bool ArchiveKeeper::Tidy() {
  // Deleting comes first, because it makes room on a full disk.
  const PointFiles files = StoredFilesOfNewest();
  const ArchiveIndex index(store_.List());
  if (!index.starts().empty() && index.starts().rbegin()->first > start_) return false;
  RequireFiles(files, index);
  std::vector<ArchiveName> unneeded = UnneededFiles(index, options_.keep);
  // A merged file may be stored although its upload has seemed to fail. Its parts are still in use.
  std::erase_if(unneeded, [&files](const ArchiveName& name) {
    return std::ranges::any_of(files, [&name](const auto& file) { return file->name() == name; });
  });
  // If the bucket refuses that, files are still merged. Otherwise a point would need ever more.
  auto refusal = kj::runCatchingExceptions([&] { store_.Delete(PathsOf(unneeded)); });
  while (MergeOnce()) {
  }
  DropCopies();
  KJ_IF_MAYBE (error, refusal) Throw(kj::mv(*error));
  return true;
}

void ArchiveKeeper::Scrub() {
  size_t bytes = 0;
  for (const auto& file : StoredFilesOfNewest()) {
    for (const auto& [shard, listed] : file->manifest().shards) {
      for (const FileBlock& block : listed.blocks) {
        const std::pair end(file->name().to, block.offset + block.bytes);
        if (end <= scrubbed_) continue;
        scrubbed_ = end;
        file->Read(block);
        bytes += block.bytes;
        if (bytes >= kScrubbedAtOnce) return;
      }
    }
  }
  scrubbed_ = {};
}

// Somebody else may delete files, such as a rule of the bucket. All later points would be lost.
void ArchiveKeeper::RequireFiles(const PointFiles& files, const ArchiveIndex& index) {
  if (files.empty() || !index.ChainOf(files.back()->name().to).empty()) return;
  const std::lock_guard lock(mutex_);
  lacks_file_ = newest_ != nullptr && newest_->files().front() == files.front();
  Throw(Failed(store_.location() + " has lost a file of its newest point"));
}

bool ArchiveKeeper::MergeOnce() {
  const PointFiles chain = StoredFilesOfNewest();
  std::vector<SizedFile> sizes;
  sizes.reserve(chain.size());
  for (const auto& file : chain) sizes.push_back({file->name(), file->size()});
  const std::optional<FilesToMerge> next = NextMerge(sizes);
  if (!next || needs_restart()) return false;
  const auto first = chain.begin() + static_cast<ptrdiff_t>(next->first);
  const PointFiles files(first, first + static_cast<ptrdiff_t>(next->count));
  auto merged = MergeFiles(store_, start_, files);
  store_.Upload({merged->name().Path()});
  Replace(files, std::move(merged));
  return true;
}

void ArchiveKeeper::Replace(const PointFiles& files, std::shared_ptr<const PointFile> merged) {
  const std::lock_guard lock(mutex_);
  if (newest_ == nullptr) return;
  PointFiles chain = newest_->files();
  const auto found = std::ranges::search(chain, files);
  if (found.empty()) return;  // A new base has come meanwhile.
  found.front() = std::move(merged);
  chain.erase(found.begin() + 1, found.end());
  newest_ = std::make_shared<ArchivePoint>(chain);
}

// Keeps the files of the newest point, those that wait, and one that is being added.
void ArchiveKeeper::DropCopies() {
  std::vector<ArchiveName> copies = ArchiveIndex(store_.ListLocal()).files();
  {
    const std::lock_guard lock(mutex_);
    if (newest_ == nullptr) return;
    std::set<std::string> kept;
    for (const auto& file : newest_->files()) kept.insert(file->name().Path());
    for (const ArchiveName& name : waiting_) kept.insert(name.Path());
    std::erase_if(copies, [&](const ArchiveName& name) {
      return name.to > newest_->manifest().at || kept.contains(name.Path());
    });
  }
  store_.DropCopies(PathsOf(copies));
}

std::optional<absl::Time> ArchiveKeeper::newest_stored() const {
  const std::lock_guard lock(mutex_);
  return newest_stored_;
}

size_t ArchiveKeeper::waiting_files() const {
  const std::lock_guard lock(mutex_);
  return waiting_.size();
}

}  // namespace troupe
