#include "troupe/ops/backup/backup_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;

constexpr const char* kUnfinishedFile = "unfinished";
// A restore reads all files of a chain. So a chain ends with so many, or at twice its first size.
constexpr size_t kChainFilesMax = 32;

std::string NameOfBackup(uint64_t number, BackupWriter::Kind kind) {
  return absl::StrFormat("%06d-%s.backup", number,
                         kind == BackupWriter::Kind::kFull ? "full" : "changes");
}

uint64_t NumberOfBackup(const fs::path& file) {  // 0 for any other file.
  using enum BackupWriter::Kind;
  const std::string name = file.filename();
  const uint64_t number = std::strtoull(name.c_str(), nullptr, 10);
  return name == NameOfBackup(number, kFull) || name == NameOfBackup(number, kChanges) ? number : 0;
}

std::map<uint64_t, fs::path> ListBackups(const fs::path& directory) {
  std::map<uint64_t, fs::path> out;
  std::error_code error;
  for (const auto& entry : fs::directory_iterator(directory, error)) {
    if (const uint64_t number = NumberOfBackup(entry.path())) out[number] = entry.path();
  }
  return out;
}

fs::path DirectoryOf(const fs::path& file) {
  return file.has_parent_path() ? file.parent_path() : ".";
}

BackupChain OpenChain(const fs::path& newest) {
  const auto files = ListBackups(DirectoryOf(newest));
  BackupChain chain{std::make_shared<BackupFile>(newest)};
  for (uint64_t number = NumberOfBackup(newest); chain.back()->manifest().base != Id128();) {
    const auto base = files.find(--number);
    const auto file = base == files.end() ? nullptr : std::make_shared<BackupFile>(base->second);
    if (file == nullptr || file->manifest().info.id != chain.back()->manifest().base) {
      Throw(Failed(absl::StrCat(chain.back()->path(),
                                " has only changes, and the backup before it is missing: put that "
                                "file beside it")));
    }
    chain.push_back(file);
  }
  return chain;
}

std::string NewestBlobList(const std::map<uint64_t, fs::path>& files, Id128 cluster) {
  for (auto at = files.rbegin(); at != files.rend(); ++at) {
    std::optional<BackupFile> file;
    if (kj::runCatchingExceptions([&] { file.emplace(at->second); }) != nullptr) continue;
    const Manifest& manifest = file->manifest();
    if (manifest.info.cluster == cluster && manifest.blobs.offsets.empty())
      return manifest.blobs.list;
  }
  return "";
}

bool IsWorthContinuing(const BackupChain& chain) {
  uint64_t bytes = 0;
  for (const auto& file : chain) bytes += file->size();
  return chain.size() < kChainFilesMax && bytes < 2 * chain.back()->size();
}

StoredBackup::Pages PagesOf(const BackupChain& chain, ShardId shard) {
  return [merged = std::make_shared<MergedShard>(LayersOf(chain, shard)), file = chain.front(),
          shard, crc32c = std::make_shared<uint32_t>()]() -> std::optional<Updates> {
    auto page = merged->TakePage();
    if (page) *crc32c = ChecksumOfBytes(page->bytes(), *crc32c);
    if (!page && *crc32c != file->manifest().shards.at(shard).crc32c) file->ThrowDamaged();
    return page;
  };
}

}  // namespace

BackupOnDisk BackupOnDisk::Open(const std::string& path) {
  fs::path file = path;
  if (std::error_code error; fs::is_directory(file, error)) {
    const auto files = ListBackups(file);
    if (files.empty()) Throw(Failed(absl::StrCat(path, " has no whole backup")));
    file = files.rbegin()->second;
  }
  return Of(OpenChain(file));
}

BackupOnDisk BackupOnDisk::Of(const BackupChain& chain) {
  return {
      DirectoryOf(chain.front()->path()),
      chain.front(),
      {chain.front()->manifest().info, [chain](ShardId shard) { return PagesOf(chain, shard); }},
      chain};
}

// ---- BackupWriter

BackupWriter::BackupWriter(std::string directory, Id128 cluster, Kind kind)
    : directory_(std::move(directory)), cluster_(cluster) {
  std::error_code error;
  fs::create_directories(directory_, error);
  lock_ = kj::AutoCloseFd(open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (lock_.get() < 0) ThrowUnwritable(directory_);
  if (flock(lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    Throw(Failed(absl::StrCat("another backup is being made in ", directory_)));
  const auto files = ListBackups(directory_);
  for (const auto& entry : fs::directory_iterator(directory_, error)) {
    const fs::path name = entry.path().filename();
    if (!files.empty() || name == kUnfinishedFile || name == "blobs" || name == "lost+found")
      continue;
    Throw(Failed(
        absl::StrCat(directory_, " has other files, such as ", name.string(),
                     ": name a directory of backups, an empty one, or one that can be made")));
  }
  // A backup has the state of all actors, so nobody else may read it.
  if (files.empty()) fs::permissions(directory_, fs::perms::owner_all, error);
  if (files.empty()) return;
  number_ = files.rbegin()->first + 1;
  earlier_blobs_ = NewestBlobList(files, cluster_);
  if (kind == Kind::kChanges) ChooseBase(files.rbegin()->second);
}

BackupWriter::~BackupWriter() noexcept { unlinkat(lock_.get(), kUnfinishedFile, 0); }

// One bad file must not spoil all backups that follow it, so this reads the chain to its end.
void BackupWriter::ChooseBase(const std::string& newest) {
  const auto error = kj::runCatchingExceptions([&] {
    BackupChain chain = OpenChain(newest);
    if (chain.front()->manifest().info.cluster != cluster_ || !IsWorthContinuing(chain)) return;
    for (const auto& [shard, listed] : chain.front()->manifest().shards) {
      for (const auto next = PagesOf(chain, shard); next();) {
      }
    }
    base_ = std::move(chain);
  });
  KJ_IF_MAYBE (e, error) trouble_ = Words(*e);
}

void BackupWriter::Begin() {
  BackupEncoder::Begin();
  file_ = kj::AutoCloseFd(
      openat(lock_.get(), kUnfinishedFile, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (file_.get() < 0) ThrowUnwritable(directory_);
  size_ = 0;
}

uint64_t BackupWriter::Append(std::string_view bytes) {
  if (!WriteAndBeginFlush(file_.get(), bytes)) ThrowUnwritable(directory_);
  return std::exchange(size_, size_ + bytes.size());
}

std::string BackupWriter::Finish(BackupInfo info, StoredBlobs blobs) {
  AppendManifest(std::move(info), std::move(blobs));
  const std::string name = NameOfBackup(number_, base_.empty() ? Kind::kFull : Kind::kChanges);
  if (fsync(file_.get()) != 0 ||
      renameat(lock_.get(), kUnfinishedFile, lock_.get(), name.c_str()) != 0 ||
      fsync(lock_.get()) != 0)
    ThrowUnwritable(directory_);
  return fs::path(directory_) / name;
}

// The newest files go first, so that an interruption leaves no file without those that it needs.
BackupWriter::Pruned BackupWriter::Prune(size_t keep) {
  Pruned out;
  const auto files = ListBackups(directory_);
  bool is_needed = false;  // By the newer file that was seen last.
  for (auto at = files.rbegin(); at != files.rend(); ++at) {
    const auto& [number, path] = *at;
    std::optional<BackupFile> file;
    const bool readable =
        kj::runCatchingExceptions([&, &path = path] { file.emplace(path); }) == nullptr;
    if (keep > 0 || is_needed) {
      keep -= keep > 0;
      is_needed = path.filename() == NameOfBackup(number, Kind::kChanges);
    } else if (readable && file->manifest().info.cluster != cluster_) {
      ++out.of_other_clusters;
    } else {
      if (unlink(path.c_str()) != 0) ThrowUnwritable(path);
      ++out.deleted;
      continue;
    }
    if (!readable) out.blob_lists.reset();
    if (out.blob_lists) out.blob_lists->insert(file->manifest().blobs.list);
  }
  return out;
}

}  // namespace troupe
