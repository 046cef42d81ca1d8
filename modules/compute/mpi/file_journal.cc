#include "troupe/compute/mpi/file_journal.h"

#include <fcntl.h>
#include <sys/file.h>
#include <sys/stat.h>

#include <atomic>
#include <csignal>
#include <cstring>
#include <fstream>
#include <thread>

namespace troupe::mpi {
namespace {

constexpr auto kLookAtLocksEvery = std::chrono::milliseconds(100);
constexpr auto kTimeForStaleRanks = std::chrono::milliseconds(250);
constexpr size_t kJournalsMax = 256;  // Each one costs a look, and that time at a restart.

const char* watched_locks[kJournalsMax];
std::atomic<size_t> watched_lock_count = 0;

void WatchLocks() {
  struct sigaction action;
  if (::sigaction(SIGCONT, nullptr, &action) == 0 && action.sa_handler == SIG_DFL) {
    action.sa_handler = [](int) { FileJournal::DieIfFenced(); };
    action.sa_flags = SA_RESTART;
    ::sigaction(SIGCONT, &action, nullptr);
  }
  sigset_t all, before;
  ::sigfillset(&all);
  ::pthread_sigmask(SIG_SETMASK, &all, &before);  // The thread must not take the program's signals.
  std::thread([] {
    for (;; std::this_thread::sleep_for(kLookAtLocksEvery)) FileJournal::DieIfFenced();
  }).detach();
  ::pthread_sigmask(SIG_SETMASK, &before, nullptr);
}

}  // namespace

void RequireOfFile(bool done, const char* doing, const std::filesystem::path& path) {
  if (done) return;
  const std::string why = ErrnoText(errno);
  throw RankError(absl::StrCat("it cannot ", doing, " ", path.string(), ": ", why));
}

// Some directories cannot be read, and some file systems cannot sync any.
void SyncDirectory(const std::filesystem::path& path) {
  const OwnFd folder(::open(path.c_str(), O_RDONLY | O_DIRECTORY | O_CLOEXEC));
  RequireOfFile((folder && ::fsync(folder.get()) == 0) || errno == EACCES || errno == EINVAL,
                "sync", path);
}

std::filesystem::path FileJournal::PathIn(const std::filesystem::path& directory,
                                          const Welcome& welcome) {
  return directory / absl::StrCat(kJournalPrefix, absl::Hex(welcome.run));
}

FileJournal::FileJournal(const std::filesystem::path& directory, const Welcome& welcome)
    : root_(PathIn(directory, welcome)),
      epoch_(root_ / absl::StrCat("epoch-", absl::Hex(welcome.origin))) {
  DieIfFenced();
  if (watched_lock_count == kJournalsMax) {
    throw RankError(absl::StrCat("it has named files in more than ", kJournalsMax, " directories"));
  }
  if (const char* list = std::getenv(kJournalListVariable)) {
    std::ofstream(list, std::ios::app) << root_.string() << '\0';
  }
  for (const auto& folder : {root_, root_ / "first", root_ / "kept", epoch_}) {
    RequireOfFile(::mkdir(folder.c_str(), 0777) == 0 || errno == EEXIST, "create", folder);
  }
  Lock();  // Creates its file.
  Watch();
  Once("fenced", "all", [&] {
    bool had_epoch = false;
    for (const auto& entry : std::filesystem::directory_iterator(root_)) {
      const std::string name = entry.path().filename();
      if (entry.path() == epoch_ || !name.starts_with("epoch-")) continue;
      // The origins of one team's epochs rise by one.
      if (std::strtoull(name.c_str() + 6, nullptr, 16) - welcome.origin <= UINT32_MAX) {
        throw RankError("a later epoch has taken its named files over");
      }
      had_epoch = true;
      std::filesystem::remove(entry.path() / "lock");
      std::error_code ignored;  // NFS keeps files that are open.
      std::filesystem::remove_all(entry, ignored);
    }
    SyncDirectory(root_);
    SyncDirectory(directory);
    if (had_epoch) std::this_thread::sleep_for(kTimeForStaleRanks);
  });
}

void FileJournal::Watch() const {
  watched_locks[watched_lock_count] = ::strdup((epoch_ / "lock").c_str());
  if (watched_lock_count++ == 0) WatchLocks();
}

// open() asks an NFS server, whereas stat() may answer from a cache.
void FileJournal::DieIfFenced() {
  const int error = errno;
  for (size_t i = 0; i < watched_lock_count; ++i) {
    const OwnFd lock(::open(watched_locks[i], O_RDONLY | O_CLOEXEC));
    if (lock || (errno != ENOENT && errno != ESTALE)) continue;
    constexpr char kWhy[] =
        "troupe: a rank ends, because it has lost the journal of its named files\n";
    [[maybe_unused]] const auto written = ::write(STDERR_FILENO, kWhy, sizeof kWhy - 1);
    ::kill(::getpid(), SIGKILL);
  }
  errno = error;
}

// Each epoch has a lock of its own, because a frozen rank would hold a common one for ever.
OwnFd FileJournal::Lock() const {
  const auto path = epoch_ / "lock";
  OwnFd lock(::open(path.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666));
  RequireOfFile(lock && Retrying([&] { return ::flock(lock.get(), LOCK_EX); }) == 0, "lock", path);
  return lock;
}

void FileJournal::Once(const char* deed, const std::string& name,
                       const std::function<void()>& work) const {
  DieIfFenced();
  const OwnFd lock = Lock();
  std::filesystem::create_directory(epoch_ / deed);
  const auto mark = epoch_ / deed / name;
  if (!OwnFd(::open(mark.c_str(), O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0666))) {
    return RequireOfFile(errno == EEXIST, "create", mark);
  }
  try {
    work();
  } catch (...) {
    ::unlink(mark.c_str());  // Other ranks must meet the error, too, and not go on.
    throw;
  }
}

std::optional<int64_t> FileJournal::FirstLength(const std::string& name) const {
  const auto path = root_ / "first" / name;
  if (!std::filesystem::exists(path)) return std::nullopt;
  int64_t length = 0;
  RequireOfFile(bool(std::ifstream(path) >> length), "read", path);
  return length;
}

std::optional<std::filesystem::path> FileJournal::OtherJournalWith(const std::string& name) const {
  std::error_code unreadable;
  if (!others_) {
    others_.emplace();
    for (const auto& entry : std::filesystem::directory_iterator(root_.parent_path(), unreadable)) {
      if (entry.path() != root_ && entry.path().filename().string().starts_with(kJournalPrefix))
        others_->push_back(entry);
    }
  }
  for (const auto& other : *others_) {
    if (std::filesystem::exists(other / "first" / name, unreadable)) return other;
  }
  return std::nullopt;
}

void FileJournal::SetFirstLength(const std::string& name, int64_t length) const {
  const auto draft = epoch_ / "draft", path = root_ / "first" / name;
  const OwnFd file(::open(draft.c_str(), O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0666));
  const std::string text = absl::StrCat(length, "\n");
  RequireOfFile(file && ::write(file.get(), text.data(), text.size()) == std::ssize(text) &&
                    ::fsync(file.get()) == 0 && ::rename(draft.c_str(), path.c_str()) == 0,
                "write", path);
  SyncDirectory(path.parent_path());
}

}  // namespace troupe::mpi
