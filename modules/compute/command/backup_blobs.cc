#include "backup_blobs.h"

#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <filesystem>
#include <fstream>
#include <functional>
#include <iostream>
#include <map>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "blob_mentions.h"
#include "kj/io.h"
#include "node/jobs.capnp.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/compute/blobs.h"
#include "troupe/compute/blobs/blob_backup.h"
#include "troupe/compute/blobs/blob_placement.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

static_assert(kTypeOfBlobNodes == capnp::typeId<compute::Jobs>());

// This many blobs are copied at a time, so that small ones do not wait for each other's round
// trips.
constexpr int kBlobLanes = 8;
constexpr uint64_t kBlobStepBytes = 4 << 20;  // A lane has this much of its blob in memory.
constexpr size_t kMissingBlobsShown = 10;

using BlobStep = std::function<Task<void>(const BlobInfo&)>;

std::string PathOfBlob(const std::string& directory, const Blob& blob) {
  return absl::StrCat(directory, "/blobs/", blob.id.ToString());
}

// Where the bytes of a blob are.
struct BlobPlace {
  std::string directory;
  std::shared_ptr<const BackupFile> file = nullptr;  // Null if the blob has a file of its own.
  uint64_t offset = 0;

  kj::AutoCloseFd Open(const Blob& blob) const {
    return kj::AutoCloseFd(file != nullptr
                               ? ::fcntl(file->fd(), F_DUPFD_CLOEXEC, 0)
                               : ::open(PathOfBlob(directory, blob).c_str(), O_RDONLY | O_CLOEXEC));
  }
};

BlobPlace PlaceOfBlob(const BackupOnDisk& stored, size_t index) {
  const std::vector<uint64_t>& offsets = stored.file->manifest().blobs.offsets;
  if (offsets.empty()) return {stored.directory};
  if (index >= offsets.size()) stored.file->ThrowDamaged();
  return {stored.directory, stored.file, offsets[index]};
}

[[noreturn]] void ThrowDamagedBlob(const BlobPlace& place, const Blob& blob) {
  if (place.file != nullptr) place.file->ThrowDamaged();
  throw Failed(absl::StrCat(place.directory, "/blobs/", ShownBlobId(blob.id),
                            "* is missing or damaged: the backup lacks this blob"));
}

kj::Exception CannotWriteBlobs(const std::string& directory) {
  return Failed(absl::StrCat("cannot write the blobs to ", directory, ": ", std::strerror(errno)));
}

// A list is an array of BlobInfo.
std::vector<BlobInfo> ReadBlobList(std::string_view list) {
  std::vector<BlobInfo> blobs(list.size() / sizeof(BlobInfo));
  const auto bytes = std::as_writable_bytes(std::span(blobs));
  std::ranges::copy(std::as_bytes(std::span(list)).first(bytes.size()), bytes.begin());
  if (bytes.size() != list.size() || !std::ranges::all_of(blobs, &BlobInfo::IsValid)) {
    throw Failed("the backup's list of blobs is damaged");
  }
  return blobs;
}

bool HasIntactBlob(const BlobPlace& place, const Blob& blob) {
  const kj::AutoCloseFd fd = place.Open(blob);
  if (fd.get() < 0) return false;
  std::vector<char> buffer(std::min(kBlobStepBytes, blob.size));
  uint64_t checksum = 0;
  for (uint64_t at = 0; at < blob.size; at += kBlobStepBytes) {
    const auto step = std::span(buffer).first(std::min(kBlobStepBytes, blob.size - at));
    if (::pread(fd.get(), step.data(), step.size(), static_cast<off_t>(place.offset + at)) !=
        std::ssize(step))
      return false;
    checksum += BlobChecksumOf(blob.id, SumBlobChunks(blob.id, at, std::as_bytes(step)));
  }
  return checksum == blob.checksum;
}

// Runs HasIntactBlob() on another thread, because the event loop must go on.
Task<bool> CheckBlobFile(Host& host, BlobPlace place, const Blob& blob) {
  const auto intact = std::make_shared<bool>();
  auto checking = host.Offload([intact, place, blob] { *intact = HasIntactBlob(place, blob); });
  co_await checking;
  co_return *intact;
}

// Shows how many of the blobs are done.
class BlobCount {
 public:
  BlobCount(Progress& progress, const char* step, size_t all) : progress_(progress), all_(all) {
    if (all > 0) progress.Begin(step, absl::StrCat("0 of ", all));
  }
  void Add(const Blob& blob) {
    progress_.Set(absl::StrCat(++done_, " of ", all_, ", ", Megabytes(bytes_ += blob.size)));
  }

 private:
  Progress& progress_;
  const size_t all_;
  size_t done_ = 0;
  uint64_t bytes_ = 0;
};

Task<void> RunBlobLane(std::span<const BlobInfo>& left, BlobCount& count, const BlobStep& step) {
  while (!left.empty()) {
    const BlobInfo& info = std::exchange(left, left.subspan(1)).front();
    auto stepping = step(info);
    auto outcome = co_await Settled(stepping);
    if (!outcome.ok()) {
      left = {};
      co_await Fail(kj::mv(outcome.error()));
    }
    count.Add(info.blob);
  }
}

Task<void> ForEachBlob(std::span<const BlobInfo> left, int at_once, BlobCount& count,
                       BlobStep step) {
  std::vector<Task<void>> lanes;
  for (int i = 0; i < at_once; ++i) lanes.push_back(RunBlobLane(left, count, step));
  for (auto& lane : lanes) co_await lane;
}

Task<void> SaveBlob(Host& host, BlobBackup& backup, const std::string& directory, Blob blob) {
  auto checking = CheckBlobFile(host, {directory}, blob);
  if (const bool intact = co_await checking; intact) co_return;
  ::mkdir((directory + "/blobs").c_str(), 0700);
  const std::string path = PathOfBlob(directory, blob);
  const std::string draft = absl::StrCat(path, ".", absl::Hex(host.RandomId().lo), ".part");
  std::ofstream file(draft, std::ios::binary);
  const auto removing = kj::defer([&draft] { ::unlink(draft.c_str()); });
  for (uint64_t at = 0; at < blob.size && file; at += kBlobStepBytes) {
    auto reading = backup.Read(blob, at, std::min(kBlobStepBytes, blob.size - at));
    const SharedBytes bytes = co_await reading;
    file << bytes.text();
  }
  if (file) file.close();
  if (!file || std::rename(draft.c_str(), path.c_str()) != 0) {
    co_await Fail(CannotWriteBlobs(directory));
  }
}

// Maps the file, so that the blob may be larger than the memory.
SharedBytes MapBlobFile(const BlobPlace& place, const Blob& blob) {
  const uint64_t before = place.offset % static_cast<uint64_t>(::sysconf(_SC_PAGESIZE));
  const uint64_t size = before + blob.size;
  void* start = ::mmap(nullptr, size, PROT_READ, MAP_SHARED, place.Open(blob).get(),
                       static_cast<off_t>(place.offset - before));
  if (start == MAP_FAILED) ThrowDamagedBlob(place, blob);
  return {{static_cast<const std::byte*>(start) + before, blob.size},
          std::shared_ptr<void>(start, [size](void* at) { ::munmap(at, size); })};
}

Task<void> RestoreBlob(BlobAccess& access, BlobPlace place, BlobInfo info) {
  auto checking = CheckBlobFile(access.host, place, info.blob);
  const bool intact = co_await checking;
  if (!intact) ThrowDamagedBlob(place, info.blob);
  auto restoring = access.Restore(info, MapBlobFile(place, info.blob));
  if (const bool restored = co_await restoring; restored) co_return;
  std::cerr << "troupe: warning: blob " << ShownBlobId(info.blob.id)
            << " is not restored, because this cluster has erased it" << std::endl;
}

Task<void> EraseIfReadable(BlobAccess& access, Blob blob, std::map<Id128, BlobMention>& missing) {
  auto reading = access.Get(blob, 0, 1);
  const auto read = co_await Settled(reading);
  if (read.ok()) missing.erase(blob.id);
}

// Copies into a directory, or else into a stream.
class ClusterCopier final : public BlobCopier {
 public:
  ClusterCopier(Client& client, Progress& progress, std::string directory, std::string_view earlier)
      : client_(client), progress_(progress), directory_(std::move(directory)), earlier_(earlier) {}
  ClusterCopier(Client& client, Progress& progress, BackupStream& stream)
      : client_(client), progress_(progress), stream_(&stream) {}

  Task<void> Hold() override;
  Task<void> Copy() override;
  StoredBlobs copied() const override { return copied_; }
  std::string lacks() const override { return lacks_; }

 private:
  Task<void> MakeUpForNodesDown(std::vector<BlobInfo>& blobs);
  Task<void> AddToStream(Blob blob);

  Client& client_;
  Progress& progress_;
  const std::string directory_;
  const std::string earlier_;  // The list of the last backup in the directory.
  BackupStream* const stream_ = nullptr;
  std::unique_ptr<BlobBackup> backup_;
  std::map<Id128, uint64_t> offsets_;  // Of the blobs that are in the stream.
  StoredBlobs copied_;
  std::string lacks_;
};

Task<void> ClusterCopier::Hold() {
  if (backup_ != nullptr) {  // Of an attempt that has failed.
    auto releasing = backup_->Release();
    co_await releasing;
  }
  backup_ = std::make_unique<BlobBackup>(client_);
  auto holding = backup_->Hold();
  co_await holding;
}

// Nobody can list the blobs of nodes that are down, or tell them from erased ones. So the backup
// keeps those of the last one. It may still lack newer blobs, if all replicas of one fit on these
// nodes.
Task<void> ClusterCopier::MakeUpForNodesDown(std::vector<BlobInfo>& blobs) {
  const std::vector<std::string> down = backup_->NodesDown();
  lacks_.clear();
  if (down.empty()) co_return;
  std::set<Id128> listed;
  for (const BlobInfo& info : blobs) listed.insert(info.blob.id);
  const std::vector<BlobInfo> earlier = ReadBlobList(earlier_);
  for (const BlobInfo& info : earlier) {
    if (listed.contains(info.blob.id)) continue;
    auto checking = CheckBlobFile(ClientAccess(client_).host(), {directory_}, info.blob);
    if (const bool intact = co_await checking; intact) blobs.push_back(info);
  }
  auto fewest = static_cast<uint32_t>(PutOptions().replicas);
  for (const BlobInfo& info : blobs) fewest = std::min(fewest, info.replicas);
  if (down.size() < fewest) co_return;
  lacks_ = absl::StrCat("it may lack blobs whose replicas are all on ", absl::StrJoin(down, ", "),
                        down.size() == 1 ? ", which was down" : ", which were down");
}

Task<void> ClusterCopier::Copy() {
  auto listing = backup_->List();
  std::vector<BlobInfo> blobs = co_await listing;
  // In a stream, nothing may come between the steps of one blob. So large ones go one at a time.
  const auto large = std::ranges::stable_partition(blobs, [this](const BlobInfo& info) {
    return stream_ == nullptr || info.blob.size <= kBlobStepBytes;
  });
  const BlobStep save = [this](const BlobInfo& info) {
    if (stream_ != nullptr) return AddToStream(info.blob);
    return SaveBlob(ClientAccess(client_).host(), *backup_, directory_, info.blob);
  };
  BlobCount count(progress_, "copying blobs", blobs.size());
  auto together = ForEachBlob({blobs.begin(), large.begin()}, kBlobLanes, count, save);
  co_await together;
  auto alone = ForEachBlob({large.begin(), large.end()}, 1, count, save);
  co_await alone;
  auto releasing = backup_->Release();
  co_await releasing;
  auto making_up = MakeUpForNodesDown(blobs);
  co_await making_up;
  if (blobs.empty()) co_return;
  copied_.list.assign(reinterpret_cast<const char*>(blobs.data()), blobs.size() * sizeof(BlobInfo));
  if (stream_ != nullptr) {
    for (const BlobInfo& info : blobs) copied_.offsets.push_back(offsets_.at(info.blob.id));
    co_return;
  }
  const kj::AutoCloseFd fd(::open((directory_ + "/blobs").c_str(), O_RDONLY | O_CLOEXEC));
  if (fd.get() < 0 || ::syncfs(fd.get()) != 0) throw CannotWriteBlobs(directory_);
}

Task<void> ClusterCopier::AddToStream(Blob blob) {
  if (offsets_.contains(blob.id)) co_return;
  uint64_t offset = 0;
  for (uint64_t at = 0; at < blob.size; at += kBlobStepBytes) {
    auto reading = backup_->Read(blob, at, std::min(kBlobStepBytes, blob.size - at));
    const SharedBytes bytes = co_await reading;
    offset = stream_->Append(bytes.text()) - at;
    auto writing = stream_->Written();
    co_await writing;
  }
  offsets_[blob.id] = offset;
}

class ComputeBlobs final : public BlobSupport {
 public:
  std::unique_ptr<BlobCopier> CopierTo(const std::string& directory, std::string_view earlier,
                                       Client& client, Progress& progress) const override {
    return std::make_unique<ClusterCopier>(client, progress, directory, earlier);
  }
  std::unique_ptr<BlobCopier> CopierTo(BackupStream& stream, Client& client,
                                       Progress& progress) const override {
    return std::make_unique<ClusterCopier>(client, progress, stream);
  }
  BlobSum Sum(std::string_view list) const override;
  BlobSum Verify(const BackupOnDisk& stored, Progress& progress) const override;
  void Restore(Connection& connection, const BackupOnDisk& stored,
               Progress& progress) const override;
  MissingBlobs FindMissing(Connection& connection, const StoredBackup& backup,
                           const RestoreOptions& restored, Progress& progress) const override;
  size_t Prune(const std::string& directory, const std::set<std::string>& lists) const override;
};

BlobSum ComputeBlobs::Sum(std::string_view list) const {
  BlobSum sum;
  for (const BlobInfo& info : ReadBlobList(list)) sum = {sum.blobs + 1, sum.bytes + info.blob.size};
  return sum;
}

BlobSum ComputeBlobs::Verify(const BackupOnDisk& stored, Progress& progress) const {
  const std::string& list = stored.file->manifest().blobs.list;
  const std::vector<BlobInfo> blobs = ReadBlobList(list);
  BlobCount count(progress, "checking blobs", blobs.size());
  for (size_t i = 0; i < blobs.size(); ++i) {
    const BlobPlace place = PlaceOfBlob(stored, i);
    if (!HasIntactBlob(place, blobs[i].blob)) ThrowDamagedBlob(place, blobs[i].blob);
    count.Add(blobs[i].blob);
  }
  return Sum(list);
}

void ComputeBlobs::Restore(Connection& connection, const BackupOnDisk& stored,
                           Progress& progress) const {
  BlobAccess access(connection.client);
  const std::vector<BlobInfo> blobs = ReadBlobList(stored.file->manifest().blobs.list);
  BlobCount count(progress, "restoring blobs", blobs.size());
  const BlobStep restore = [&](const BlobInfo& info) {
    return RestoreBlob(access, PlaceOfBlob(stored, static_cast<size_t>(&info - blobs.data())),
                       info);
  };
  ForEachBlob(blobs, kBlobLanes, count, restore).Wait(connection.wait_scope());
}

MissingBlobs ComputeBlobs::FindMissing(Connection& connection, const StoredBackup& backup,
                                       const RestoreOptions& restored, Progress& progress) const {
  BlobMentions mentions(backup, restored);
  if (!mentions.are_possible()) return {};
  progress.Begin("looking for the blobs that the actors name");
  // The event loop must keep the connections alive while a large backup is read.
  ClientAccess(connection.client)
      .host()
      .Offload([&] { mentions.Read(); })
      .wait(connection.wait_scope());
  std::map<Id128, BlobMention>& missing = mentions.found();
  if (missing.empty()) return {};
  BlobBackup listing(connection.client);
  listing.Hold().Wait(connection.wait_scope());
  for (const BlobInfo& info : listing.List().Wait(connection.wait_scope()))
    missing.erase(info.blob.id);
  listing.Release().Wait(connection.wait_scope());
  std::vector<BlobInfo> unlisted;  // Nodes list only the durable ones.
  for (const auto& [id, mention] : missing) {
    if ((id.lo & kDurableBlobBit) == 0) unlisted.push_back({mention.blob});
  }
  BlobAccess access(connection.client);
  BlobCount count(progress, "asking for blobs", unlisted.size());
  ForEachBlob(unlisted, kBlobLanes, count, [&](const BlobInfo& info) {
    return EraseIfReadable(access, info.blob, missing);
  }).Wait(connection.wait_scope());
  MissingBlobs out{missing.size()};
  const SharedMap map = ClientAccess(connection.client).map();
  for (const auto& [id, mention] : missing) {
    if (out.first.size() == kMissingBlobsShown) break;
    out.first.push_back(absl::StrCat("blob ", ShownBlobId(id), " of ", mention.blob.size,
                                     " bytes, in ", NameOf(mention.actor, map.get())));
  }
  return out;
}

size_t ComputeBlobs::Prune(const std::string& directory, const std::set<std::string>& lists) const {
  std::set<std::string> needed;
  for (const std::string& list : lists) {
    for (const BlobInfo& info : ReadBlobList(list)) needed.insert(info.blob.id.ToString());
  }
  size_t deleted = 0;
  std::error_code error;
  for (const auto& entry : std::filesystem::directory_iterator(directory + "/blobs", error)) {
    const std::string name = entry.path().filename();  // An id, or that of a draft.
    const bool is_ours = name.substr(0, name.find('.')).size() == Id128().ToString().size();
    if (!is_ours || needed.contains(name)) continue;
    if (::unlink(entry.path().c_str()) != 0) ThrowUnwritable(entry.path());
    ++deleted;
  }
  return deleted;
}

}  // namespace

std::unique_ptr<BlobSupport> SupportBlobs() { return std::make_unique<ComputeBlobs>(); }

}  // namespace troupe
