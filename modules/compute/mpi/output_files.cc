#include "troupe/compute/mpi/output_files.h"

#include <fcntl.h>
#include <sys/stat.h>

#include <cstdio>
#include <cstring>

#include "troupe/compute/mpi/hidden_buffers.h"
#include "troupe/compute/ranks/file_streams.h"
#include "troupe/compute/ranks/flush_output.h"

namespace troupe::mpi {
namespace {

namespace fs = std::filesystem;

constexpr std::string_view kFilesPieceStart = "named files 1\n";
constexpr int64_t kAbsent = FileJournal::kAbsent;
constexpr int64_t kCheckedEndBytes = 4096;
constexpr int64_t kCopyChunkBytes = 1 << 20;

// By the clock that the kernel uses for the times of files.
const absl::Time process_began = [] {
  timespec now;
  ::clock_gettime(CLOCK_REALTIME_COARSE, &now);
  return absl::TimeFromTimespec(now);
}();

// A file that may be absent.
struct ReadableFile {
  explicit ReadableFile(const fs::path& name)
      : path(name), fd(::open(name.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC)) {
    RequireOfFile(fd ? ::fstat(fd.get(), &status) == 0 : errno == ENOENT, "read", path);
  }
  int64_t length() const { return fd ? status.st_size : kAbsent; }

  // Continues the checksum (FNV-1a) over a range, which it also writes to `copy` if that is open.
  uint64_t Sum(uint64_t sum, int64_t from, int64_t until, int copy = -1) const {
    std::vector<unsigned char> chunk(std::clamp<int64_t>(until - from, 0, kCopyChunkBytes));
    while (from < until) {
      const size_t wanted = std::min<int64_t>(until - from, chunk.size());
      errno = ENODATA;
      const ssize_t count = ::pread(fd.get(), chunk.data(), wanted, from);
      RequireOfFile(count > 0, "read", path);
      for (const unsigned char byte : std::span(chunk).first(count))
        sum = (sum ^ byte ^ 256) * 0x100000001b3;
      errno = ENOSPC;
      RequireOfFile(copy < 0 || ::pwrite(copy, chunk.data(), count, from) == count, "copy", path);
      from += count;
    }
    return sum;
  }
  uint64_t SumOfEnds(int64_t until) const {
    const int64_t bytes = std::clamp<int64_t>(until, 0, kCheckedEndBytes);
    return Sum(Sum(0, 0, bytes), until - bytes, until);
  }

  // Makes `to` a copy of the first bytes, without replacing a file that exists. Returns their sum.
  uint64_t CopyTo(const fs::path& to, int64_t bytes) const {
    const OwnFd copy(
        ::open(to.c_str(), O_WRONLY | O_CREAT | O_CLOEXEC, fd ? status.st_mode & 0777 : 0666));
    RequireOfFile(copy && ::ftruncate(copy.get(), bytes) == 0, "write", to);
    const uint64_t sum = Sum(0, 0, bytes, copy.get());
    RequireOfFile(::fsync(copy.get()) == 0, "write", to);
    return sum;
  }

  const fs::path path;
  const OwnFd fd;
  struct stat status = {};
};

[[noreturn]] void CannotSetBack(const fs::path& path, const std::string& why) {
  throw RankError(absl::StrCat("the named file ", path.string(),
                               " cannot be set back to the saved step, because ", why));
}

}  // namespace

const FileJournal& OutputFiles::JournalOf(const Path& path) {
  return journals_.try_emplace(path.parent_path(), path.parent_path(), welcome_).first->second;
}

fs::path OutputFiles::KeptOf(const Path& path) const {
  return FileJournal::PathIn(path.parent_path(), welcome_) / "kept" / path.filename();
}

std::map<int, fs::path> OutputFiles::Descriptors() const {
  std::map<int, Path> found;
  if (files_.empty()) return found;
  for (const auto& entry : fs::directory_iterator("/proc/self/fd")) {
    std::error_code closed;
    std::string target = fs::read_symlink(entry, closed);
    if (constexpr std::string_view kEnd = " (deleted)"; target.ends_with(kEnd)) {
      target.resize(target.size() - kEnd.size());
    }
    Path path = target;
    const Path original = path.parent_path().parent_path().parent_path() / path.filename();
    if (path == KeptOf(original)) path = original;
    const int descriptor = std::atoi(entry.path().filename().c_str());
    if (files_.contains(path) && (::fcntl(descriptor, F_GETFL) & O_ACCMODE) != O_RDONLY) {
      found[descriptor] = path;
    }
  }
  return found;
}

// ---- Naming

void OutputFiles::Name(const std::string& name) {
  const Path path = fs::weakly_canonical(fs::absolute(name));
  if (path == "/dev/null" || files_.contains(path)) return;
  if (!path.has_filename() || (fs::exists(path) && !fs::is_regular_file(path)) ||
      fs::is_symlink(path)) {
    throw RankError(absl::StrCat(name, " is no regular file, so it cannot be set back"));
  }
  const FileJournal& journal = JournalOf(path);
  files_[path] = {};
  std::map<int, Path> open = Descriptors();
  std::erase_if(open, [&](const auto& entry) { return entry.second != path; });
  std::optional<int> flags;
  if (!open.empty()) {
    flags = ::fcntl(open.begin()->first, F_GETFL);
    Flush();
  }
  journal.Once("taken", path.filename(), [&] { SetBackToFirst(path, flags); });
  // The file may have been cut or replaced, also by another rank.
  for (const auto& [descriptor, same] : open) {
    struct stat status = {};
    ::fstat(descriptor, &status);
    if (status.st_nlink == 0 || ::lseek(descriptor, 0, SEEK_CUR) > status.st_size)
      Reattach(descriptor, path);
  }
}

void OutputFiles::SetBackToFirst(const Path& path, std::optional<int> open_flags) {
  const FileJournal& journal = JournalOf(path);
  const ReadableFile file(path);
  const bool has_written =
      open_flags && absl::TimeFromTimespec(file.status.st_mtim) >= process_began;
  const bool has_made = has_written && (*open_flags & O_APPEND) == 0;  // As fopen() does with "w".
  const auto first = journal.FirstLength(path.filename());
  if (!first) {
    if (has_written && !has_made && file.length() > 0) {
      throw RankError(absl::StrCat(
          "it has appended to ", path.string(),
          " before it named the file, so a restart could append the same again: name it first"));
    }
    if (const auto other = !has_made && file.length() > 0
                               ? journal.OtherJournalWith(path.filename())
                               : std::nullopt) {
      std::fprintf(stderr,
                   "troupe: warning: %s may have output of a run that has not finished, and is not "
                   "set back; to start afresh, remove it and %s\n",
                   path.c_str(), other->c_str());
    }
    return journal.SetFirstLength(path.filename(), has_made ? kAbsent : file.length());
  }
  // An earlier epoch has moved the file aside for a step that has been lost since.
  if (const Path kept = KeptOf(path); fs::exists(kept)) {
    has_made ? void(fs::remove(kept)) : fs::rename(kept, path);
  }
  if (has_made || ReadableFile(path).length() <= *first) return;
  *first == kAbsent && !open_flags ? void(fs::remove(path))
                                   : fs::resize_file(path, std::max<int64_t>(*first, 0));
}

// ---- Saving

void OutputFiles::Flush() const {
  const std::map<int, Path> open = Descriptors();
  for (const auto& [descriptor, path] : open) {
    bool written = FlushFileStreams([one = descriptor](int other) { return other == one; });
    ForEachStdioStream([&, one = descriptor](std::FILE* stream) {
      if (::fileno_unlocked(stream) == one) written &= std::fflush(stream) == 0;
    });
    RequireOfFile(written && ::fdatasync(descriptor) == 0, "write", path);
  }
}

void OutputFiles::CheckBuffers() const {
  for (const auto& [descriptor, path] : Descriptors()) {
    bool is_seen = false;
    FlushFileStreams([&, one = descriptor](int other) {
      is_seen |= other == one;
      return false;
    });
    std::FILE* stream = nullptr;
    ForEachStdioStream([&, one = descriptor](std::FILE* other) {
      if (::fileno_unlocked(other) == one) stream = other;
    });
    if (!is_seen) RequireNoHiddenBuffer(path, stream);
  }
}

std::string OutputFiles::Measure() {
  std::string piece(kFilesPieceStart);
  CheckUnchanged();
  for (auto& [path, mark] : files_) {
    if (const ReadableFile file(path); file.length() > mark.length) {
      // The step must not count before the disk has the bytes, and the name of a new file.
      RequireOfFile(::fsync(file.fd.get()) == 0, "write", path);
      if (mark.length == kAbsent) SyncDirectory(path.parent_path());
      mark = {file.length(),
              file.Sum(mark.checksum, std::max<int64_t>(mark.length, 0), file.length()),
              file.SumOfEnds(file.length())};
    }
    piece.append(reinterpret_cast<const char*>(&mark), sizeof mark).append(path.string()) += '\0';
  }
  FileJournal::DieIfFenced();
  return piece;
}

void OutputFiles::CheckUnchanged() const {
  if (!aside_.empty()) {
    throw RankError(absl::StrCat("it has not called MPIX_Restore(), so its named file is still ",
                                 KeptOf(aside_[0]).string()));
  }
  for (const auto& [path, mark] : files_) CheckUnchanged(path, mark);
}

void OutputFiles::CheckUnchanged(const Path& path, const Mark& mark) {
  if (mark.length <= 0) return;
  const ReadableFile file(path);
  if (file.length() >= mark.length && file.SumOfEnds(mark.length) == mark.checksum_of_ends) return;
  throw RankError(
      absl::StrCat("the named file ", path.string(), " may only grow, but its first ", mark.length,
                   " bytes have changed since the last saved step: after MPIX_Restore(), open it "
                   "only to append, and do not name a file that is rewritten as a whole"));
}

// ---- Restoring

void OutputFiles::MoveAside(ConstBytes piece) {
  std::string_view rest(reinterpret_cast<const char*>(piece.data()), piece.size());
  if (!rest.starts_with(kFilesPieceStart)) return;
  for (rest.remove_prefix(kFilesPieceStart.size()); rest.size() > sizeof(Mark);) {
    const size_t end = std::min(rest.find('\0', sizeof(Mark)), rest.size() - 1);
    const Path path = rest.substr(sizeof(Mark), end - sizeof(Mark));
    Mark& mark = files_[path];
    std::memcpy(static_cast<void*>(&mark), rest.data(), sizeof mark);
    rest.remove_prefix(end + 1);
    JournalOf(path).Once("taken", path.filename(), [&] { MoveAside(path, mark); });
    aside_.push_back(path);
  }
}

void OutputFiles::MoveAside(const Path& path, const Mark& mark) {
  const Path kept = KeptOf(path);
  // If an earlier epoch has ended before its restore, the file is aside already.
  const bool is_aside = fs::exists(kept);
  const ReadableFile file(is_aside ? kept : path);
  if (mark.length > 0 && file.length() < mark.length) {
    CannotSetBack(path, absl::StrCat("this machine has only ", std::max<int64_t>(file.length(), 0),
                                     " of its ", mark.length,
                                     " bytes: all machines must share it, and nothing may open it "
                                     "with \"w\" before MPI_Init() or after MPIX_Restore()"));
  }
  if (!file.fd) return;
  is_aside ? void(fs::remove(path)) : fs::rename(path, kept);
  SyncDirectory(kept.parent_path());
  const int64_t first = JournalOf(path).FirstLength(path.filename()).value_or(kAbsent);
  if (first != kAbsent) file.CopyTo(path, std::min(first, file.length()));
}

void OutputFiles::Refill() {
  for (const Path& path : std::exchange(aside_, {})) {
    JournalOf(path).Once("refilled", path.filename(), [&] { Refill(path, files_.at(path)); });
  }
}

void OutputFiles::Refill(const Path& path, const Mark& mark) const {
  const ReadableFile kept(KeptOf(path));
  if (mark.length != kAbsent && kept.CopyTo(path, mark.length) != mark.checksum) {
    fs::rename(kept.path, path);
    CannotSetBack(path, absl::StrCat("its first ", mark.length, " bytes have changed since then"));
  }
  SyncDirectory(path.parent_path());
  fs::remove(kept.path);
  SyncDirectory(kept.path.parent_path());  // If it came back, it would count as the newer copy.
}

bool OutputFiles::HasGrown() const {
  return std::ranges::any_of(files_, [](const auto& entry) {
    return ReadableFile(entry.first).length() > entry.second.length;
  });
}

void OutputFiles::CutBack() const {
  CheckUnchanged();
  for (const auto& [path, mark] : files_) {
    if (mark.length == kAbsent || ReadableFile(path).length() <= mark.length) continue;
    const OwnFd file(::open(path.c_str(), O_WRONLY | O_CLOEXEC));
    RequireOfFile(file && ::ftruncate(file.get(), mark.length) == 0, "write", path);
  }
}

void OutputFiles::Reattach() const {
  for (const auto& [descriptor, path] : Descriptors()) Reattach(descriptor, path);
}

void OutputFiles::Reattach(int descriptor, const Path& path) const {
  const int flags = ::fcntl(descriptor, F_GETFL);
  const OwnFd present(::open(path.c_str(), flags | O_CREAT | O_CLOEXEC, 0666));
  struct stat theirs, ours;
  RequireOfFile(present && ::fstat(present.get(), &theirs) == 0 && ::fstat(descriptor, &ours) == 0,
                "open", path);
  const int on_exec = ::fcntl(descriptor, F_GETFD) & FD_CLOEXEC ? O_CLOEXEC : 0;
  RequireOfFile(theirs.st_ino == ours.st_ino || ::dup3(present.get(), descriptor, on_exec) >= 0,
                "open", path);
  RequireOfFile(::lseek(descriptor, 0, SEEK_END) >= 0, "seek in", path);
}

}  // namespace troupe::mpi
