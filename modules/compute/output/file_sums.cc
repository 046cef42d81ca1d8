#include "troupe/compute/output/file_sums.h"

#include <fcntl.h>

#include <algorithm>
#include <utility>
#include <vector>

#define XXH_INLINE_ALL
#include <xxhash.h>

#include "troupe/compute/rank_data.h"

namespace troupe {
namespace {

constexpr uint64_t kOutputBufferBytes = 256 << 10;

}  // namespace

uint64_t SumOfBytes(std::span<const std::byte> bytes) {
  return XXH3_64bits(bytes.data(), bytes.size());
}

OutputFile::OutputFile(std::filesystem::path path, int flags)
    : path_(std::move(path)), fd_(::open(path_.c_str(), flags | O_CLOEXEC, 0600)) {
  if (!fd_ || ::fstat(fd_.get(), &status_) != 0) Refuse("open");
}

void OutputFile::Refuse(const char* doing) const {
  const char* const why = ErrnoText(errno);
  throw RankError(std::string("cannot ") + doing + " " + path_.string() + ": " + why);
}

std::span<char> OutputFile::Read(uint64_t offset, std::span<char> into) const {
  size_t filled = 0;
  while (filled < into.size()) {
    const auto at = static_cast<off_t>(offset + filled);
    const ssize_t count =
        Retrying([&] { return ::pread(fd_.get(), &into[filled], into.size() - filled, at); });
    if (count < 0) Refuse("read");
    if (count == 0) break;
    filled += static_cast<size_t>(count);
  }
  return into.first(filled);
}

void OutputFile::Write(uint64_t offset, std::span<const char> bytes) const {
  while (!bytes.empty()) {
    const ssize_t count = Retrying([&] {
      return ::pwrite(fd_.get(), bytes.data(), bytes.size(), static_cast<off_t>(offset));
    });
    if (count < 0) Refuse("write");
    offset += static_cast<uint64_t>(count);
    bytes = bytes.subspan(static_cast<size_t>(count));
  }
}

OutputFile::Sums OutputFile::Sum(uint64_t prefix_bytes) const {
  XXH3_state_t state = {};
  XXH3_64bits_reset(&state);
  std::vector<char> buffer(std::min(length(), kOutputBufferBytes));
  uint64_t offset = 0;
  const auto sum_until = [&](uint64_t until) {
    while (offset < until) {
      const size_t wanted = std::min<uint64_t>(buffer.size(), until - offset);
      const auto bytes = Read(offset, std::span(buffer).first(wanted));
      if (bytes.empty())
        throw RankError(path_.string() + " has shrunk while troupe was reading it");
      XXH3_64bits_update(&state, bytes.data(), bytes.size());
      offset += bytes.size();
    }
    return XXH3_64bits_digest(&state);
  };
  return {sum_until(std::min(prefix_bytes, length())), sum_until(length())};
}

void OutputFile::CopyTo(const OutputFile& to, uint64_t from, uint64_t until) const {
  while (from < until) {
    auto in = static_cast<off_t>(from);
    off_t out = in;
    const ssize_t count = ::copy_file_range(fd_.get(), &in, to.fd_.get(), &out, until - from, 0);
    if (count <= 0) break;  // The loop below does the work, or finds the reason.
    from += static_cast<uint64_t>(count);
  }
  std::vector<char> buffer(std::min(until - from, kOutputBufferBytes));
  while (from < until) {
    const size_t wanted = std::min<uint64_t>(buffer.size(), until - from);
    const auto bytes = Read(from, std::span(buffer).first(wanted));
    if (bytes.empty()) throw RankError(path_.string() + " is shorter than at the saved step");
    to.Write(from, bytes);
    from += bytes.size();
  }
}

void OutputFile::Sync() const {
  if (::fsync(fd_.get()) != 0) Refuse("sync");
}

void SyncNamesIn(const std::filesystem::path& directory) {
  const OwnFd folder(::open(directory.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  if ((folder && ::fsync(folder.get()) == 0) || errno == EACCES || errno == EINVAL) return;
  const char* const why = ErrnoText(errno);
  throw RankError("cannot sync " + directory.string() + ": " + why);
}

}  // namespace troupe
