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
#include <vector>

#include "absl/strings/str_cat.h"
#include "kj/io.h"
#include "troupe/compute/blobs/blob_backup.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// This many blobs are copied at a time, so that small ones do not wait for each other's round
// trips.
constexpr int kBlobLanes = 8;
constexpr uint64_t kBlobStepBytes = 4 << 20;  // A lane has this much of its blob in memory.

using BlobStep = std::function<Task<void>(const BlobInfo&)>;

std::string PathOfBlob(const std::string& directory, const Blob& blob) {
  return absl::StrCat(directory, "/blobs/", blob.id.ToString());
}

kj::Exception DamagedBlobFile(const std::string& directory, const Blob& blob) {
  return Failed(absl::StrCat(directory, "/blobs/", ShownBlobId(blob.id),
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

bool HasIntactBlob(const std::string& directory, const Blob& blob) {
  std::ifstream file(PathOfBlob(directory, blob), std::ios::binary);
  std::vector<char> buffer(file ? std::min(kBlobStepBytes, blob.size) : 0);
  uint64_t checksum = 0;
  for (uint64_t at = 0; file && at < blob.size; at += kBlobStepBytes) {
    const auto step = std::span(buffer).first(std::min(kBlobStepBytes, blob.size - at));
    file.read(step.data(), std::ssize(step));
    checksum += BlobChecksumOf(blob.id, SumBlobChunks(blob.id, at, std::as_bytes(step)));
  }
  return file && checksum == blob.checksum && file.peek() == EOF;
}

// Runs HasIntactBlob() on another thread, because the event loop must go on.
Task<bool> CheckBlobFile(Host& host, const std::string& directory, const Blob& blob) {
  const auto intact = std::make_shared<bool>();
  auto checking =
      host.Offload([intact, directory, blob] { *intact = HasIntactBlob(directory, blob); });
  co_await checking;
  co_return *intact;
}

Task<void> RunBlobLane(std::span<const BlobInfo>& left, const BlobStep& step) {
  while (!left.empty()) {
    auto stepping = step(std::exchange(left, left.subspan(1)).front());
    auto outcome = co_await Settled(stepping);
    if (outcome.ok()) continue;
    left = {};
    co_await Fail(kj::mv(outcome.exception()));
  }
}

void ForEachBlob(Connection& connection, std::span<const BlobInfo> left, const BlobStep& step) {
  std::vector<Task<void>> lanes;
  for (int i = 0; i < kBlobLanes; ++i) lanes.push_back(RunBlobLane(left, step));
  for (auto& lane : lanes) lane.Wait(connection.wait_scope());
}

Task<void> SaveBlob(Host& host, BlobBackup& backup, const std::string& directory, Blob blob) {
  auto checking = CheckBlobFile(host, directory, blob);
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
SharedBytes MapBlobFile(const std::string& directory, const Blob& blob) {
  const kj::AutoCloseFd fd(::open(PathOfBlob(directory, blob).c_str(), O_RDONLY | O_CLOEXEC));
  void* start = ::mmap(nullptr, blob.size, PROT_READ, MAP_SHARED, fd.get(), 0);
  if (start == MAP_FAILED) throw DamagedBlobFile(directory, blob);
  return {{static_cast<const std::byte*>(start), blob.size},
          std::shared_ptr<void>(start, [size = blob.size](void* at) { ::munmap(at, size); })};
}

Task<void> RestoreBlob(BlobAccess& access, const std::string& directory, BlobInfo info) {
  auto checking = CheckBlobFile(access.host, directory, info.blob);
  const bool intact = co_await checking;
  if (!intact) co_await Fail(DamagedBlobFile(directory, info.blob));
  auto restoring = access.Restore(info, MapBlobFile(directory, info.blob));
  if (const bool restored = co_await restoring; restored) co_return;
  std::cerr << "troupe: warning: blob " << ShownBlobId(info.blob.id)
            << " is not restored, because this cluster has erased it" << std::endl;
}

}  // namespace

BlobCopier::BlobCopier(Connection& connection, std::string directory)
    : connection_(connection),
      directory_(std::move(directory)),
      backup_(std::make_unique<BlobBackup>(connection.client)) {
  backup_->Hold().Wait(connection.wait_scope());
  for (const std::string& node : backup_->NodesDown()) {
    std::cerr << "troupe: warning: node " << node
              << " is excluded, so the backup lacks the blobs of which no running node has a copy"
              << std::endl;
  }
}

BlobCopier::~BlobCopier() = default;

std::string BlobCopier::Copy() {
  const auto blobs = backup_->List().Wait(connection_.wait_scope());
  ForEachBlob(connection_, blobs, [this](const BlobInfo& info) {
    return SaveBlob(connection_.client.host(), *backup_, directory_, info.blob);
  });
  backup_->Release().Wait(connection_.wait_scope());
  if (blobs.empty()) return "";
  const kj::AutoCloseFd fd(::open((directory_ + "/blobs").c_str(), O_RDONLY | O_CLOEXEC));
  if (fd.get() < 0 || ::syncfs(fd.get()) != 0) throw CannotWriteBlobs(directory_);
  return {reinterpret_cast<const char*>(blobs.data()), blobs.size() * sizeof(BlobInfo)};
}

BlobSum SumOfBlobs(std::string_view list) {
  BlobSum sum;
  for (const BlobInfo& info : ReadBlobList(list)) sum = {sum.blobs + 1, sum.bytes + info.blob.size};
  return sum;
}

BlobSum VerifyBlobs(const std::string& directory, std::string_view list) {
  for (const BlobInfo& info : ReadBlobList(list)) {
    if (!HasIntactBlob(directory, info.blob)) throw DamagedBlobFile(directory, info.blob);
  }
  return SumOfBlobs(list);
}

void RestoreBlobs(Connection& connection, const std::string& directory, std::string_view list) {
  BlobAccess access(connection.client);
  ForEachBlob(connection, ReadBlobList(list), [&access, &directory](const BlobInfo& info) {
    return RestoreBlob(access, directory, info);
  });
}

}  // namespace troupe
