#include "troupe/ops/backup/backup_directory.h"

#include <fcntl.h>
#include <sys/file.h>
#include <unistd.h>

#include <cstring>
#include <filesystem>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "troupe/actors/replication/replica_message.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

namespace fs = std::filesystem;

constexpr const char* kUnfinishedFile = "unfinished";
// A restore reads all files of a chain. So a chain ends with so many, or at twice its first size.
constexpr size_t kChainFilesMax = 32;

[[noreturn]] void ThrowUnwritable(const std::string& path) {
  kj::throwFatalException(Failed(absl::StrCat("cannot write ", path, ": ", strerror(errno))));
}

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
      kj::throwFatalException(
          Failed(absl::StrCat(chain.back()->path(),
                              " has only changes, and the backup before it is missing: put that "
                              "file beside it, or make a new backup with --full")));
    }
    chain.push_back(file);
  }
  return chain;
}

bool IsWorthContinuing(const BackupChain& chain) {
  uint64_t bytes = 0;
  for (const auto& file : chain) bytes += file->size();
  return chain.size() < kChainFilesMax && bytes < 2 * chain.back()->size();
}

StoredBackup::Pages PagesOf(const BackupChain& chain, ShardId shard) {
  return [merged = std::make_shared<MergedShard>(chain, shard), file = chain.front(), shard,
          crc32c = std::make_shared<uint32_t>()]() -> std::optional<Updates> {
    std::string page;
    page.reserve(2 * kChunkBytes);
    for (; merged->get() != nullptr && page.size() < kChunkBytes; merged->Next())
      merged->get()->AppendTo(page);
    *crc32c = ChecksumOfBytes(page, *crc32c);
    if (!page.empty()) return Updates(std::move(page));
    if (*crc32c != file->manifest().shards.at(shard).crc32c) file->ThrowDamaged();
    return std::nullopt;
  };
}

}  // namespace

BackupOnDisk BackupOnDisk::Open(const std::string& path) {
  fs::path file = path;
  if (std::error_code error; fs::is_directory(file, error)) {
    const auto files = ListBackups(file);
    if (files.empty() && fs::exists(file / "manifest", error)) RefuseFormat(path, "9 or older");
    if (files.empty()) kj::throwFatalException(Failed(absl::StrCat(path, " has no whole backup")));
    file = files.rbegin()->second;
  }
  const BackupChain chain = OpenChain(file);
  const Manifest& manifest = chain.front()->manifest();
  return {DirectoryOf(file),
          file,
          {manifest.info, [chain](ShardId shard) { return PagesOf(chain, shard); }},
          manifest.blobs};
}

// ---- BackupWriter

BackupWriter::BackupWriter(std::string directory, Id128 cluster, Kind kind)
    : directory_(std::move(directory)) {
  std::error_code error;
  fs::create_directories(directory_, error);
  lock_ = kj::AutoCloseFd(open(directory_.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if (lock_.get() < 0) ThrowUnwritable(directory_);
  if (flock(lock_.get(), LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
    kj::throwFatalException(Failed(absl::StrCat("another backup is being made in ", directory_)));
  const auto files = ListBackups(directory_);
  for (const auto& entry : fs::directory_iterator(directory_, error)) {
    const fs::path name = entry.path().filename();
    if (!files.empty() || name == kUnfinishedFile || name == "blobs" || name == "lost+found")
      continue;
    kj::throwFatalException(Failed(
        absl::StrCat(directory_, " has other files, such as ", name.string(),
                     ": name a directory of backups, an empty one, or one that can be made")));
  }
  // A backup has the state of all actors, so nobody else may read it.
  if (files.empty()) fs::permissions(directory_, fs::perms::owner_all, error);
  if (files.empty()) return;
  number_ = files.rbegin()->first + 1;
  if (kind == Kind::kFull) return;
  base_ = OpenChain(files.rbegin()->second);
  if (base_.front()->manifest().info.cluster != cluster || !IsWorthContinuing(base_)) base_.clear();
}

BackupWriter::~BackupWriter() noexcept { unlinkat(lock_.get(), kUnfinishedFile, 0); }

void BackupWriter::Begin() {
  file_ = kj::AutoCloseFd(
      openat(lock_.get(), kUnfinishedFile, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0600));
  if (file_.get() < 0) ThrowUnwritable(directory_);
  size_ = 0;
  open_.clear();
  manifest_ = {};
}

void BackupWriter::Take(ShardId id, const Updates& page) {
  OpenShard& shard = open_.try_emplace(id, base_, id).first->second;
  uint32_t& crc32c = manifest_.shards[id].crc32c;
  crc32c = ChecksumOfBytes(page.bytes(), crc32c);
  for (const ActorUpdate& image : page) {
    AddTombstones(id, &image.actor);
    const ActorUpdate* old = shard.base.get();
    const bool known = old != nullptr && ActorView::Equal()(old->actor, image.actor);
    if (!known || old->state != image.state || old->books != image.books) Add(id, image);
    if (known) shard.base.Next();
  }
}

void BackupWriter::End(ShardId id) {
  AddTombstones(id, nullptr);
  WriteBlock(id);
  open_.erase(id);
}

// Notes that the actors of the base are gone, up to `before` or, if that is null, to the end.
void BackupWriter::AddTombstones(ShardId id, const ActorView* before) {
  for (MergedShard& base = open_.at(id).base;
       base.get() != nullptr &&
       (before == nullptr || ActorView::Less()(base.get()->actor, *before));
       base.Next())
    Add(id, {.actor = base.get()->actor, .kind = ActorUpdate::Kind::kTombstone});
}

void BackupWriter::Add(ShardId id, const ActorUpdate& update) {
  std::string& block = open_.at(id).block;
  if (block.size() + update.encoded_bytes() > kChunkBytes) WriteBlock(id);
  block.reserve(kChunkBytes);
  update.AppendTo(block);
}

void BackupWriter::WriteBlock(ShardId id) {
  std::string& block = open_.at(id).block;
  if (block.empty()) return;
  manifest_.shards[id].blocks.push_back(
      {size_, static_cast<uint32_t>(block.size()), ChecksumOfBytes(block)});
  Write(block);
  block.clear();
}

void BackupWriter::Write(std::string_view bytes) {
  size_ += bytes.size();
  for (ssize_t written = 0; !bytes.empty(); bytes.remove_prefix(static_cast<size_t>(written))) {
    if ((written = write(file_.get(), bytes.data(), bytes.size())) < 0) ThrowUnwritable(directory_);
  }
  // A node may share this disk, and its calls would wait behind one large flush at the end.
  if (sync_file_range(file_.get(), 0, 0, SYNC_FILE_RANGE_WAIT_BEFORE | SYNC_FILE_RANGE_WRITE) !=
          0 &&
      (errno == EIO || errno == ENOSPC || errno == EDQUOT))
    ThrowUnwritable(directory_);
}

std::string BackupWriter::Finish(BackupInfo info, std::string blobs) {
  manifest_.info = std::move(info);
  manifest_.blobs = std::move(blobs);
  if (!base_.empty()) manifest_.base = base_.front()->manifest().info.id;
  Write(manifest_.Encode());
  const std::string name = NameOfBackup(number_, base_.empty() ? Kind::kFull : Kind::kChanges);
  if (fsync(file_.get()) != 0 ||
      renameat(lock_.get(), kUnfinishedFile, lock_.get(), name.c_str()) != 0 ||
      fsync(lock_.get()) != 0)
    ThrowUnwritable(directory_);
  return fs::path(directory_) / name;
}

}  // namespace troupe
