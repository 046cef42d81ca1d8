#include "run_input.h"

#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>

#include <cerrno>
#include <condition_variable>
#include <csignal>
#include <cstring>
#include <map>
#include <mutex>
#include <optional>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/time/clock.h"

namespace troupe {
namespace {

// Even if each byte is escaped, a piece fits into the pipe to a keeper, so sending never blocks.
constexpr size_t kInputPieceBytes = 24 << 10;
constexpr size_t kKeptInputBytesMax = 64 << 20;  // Harmless even on a shared login machine.
constexpr absl::Duration kForegroundLookPause = absl::Milliseconds(200);

// Returns nothing unless the standard input is a file.
std::optional<off_t> PositionInInputFile() {
  struct stat file;
  if (::fstat(STDIN_FILENO, &file) != 0 || !S_ISREG(file.st_mode)) return std::nullopt;
  return ::lseek(STDIN_FILENO, 0, SEEK_CUR);
}

absl::StatusOr<std::string> ReadInputPiece(std::optional<off_t> position) {
  char bytes[kInputPieceBytes];
  while (true) {
    const ssize_t count = position ? ::pread(STDIN_FILENO, bytes, sizeof bytes, *position)
                                   : ::read(STDIN_FILENO, bytes, sizeof bytes);
    if (count >= 0) return std::string(bytes, static_cast<size_t>(count));
    if (errno == EBADF) return std::string();  // As under nohup.
    if (errno == EIO && !position) {           // A terminal, while we are in the background.
      absl::SleepFor(kForegroundLookPause);
    } else if (errno == EAGAIN || errno == EINTR) {
      pollfd input{STDIN_FILENO, POLLIN, 0};
      ::poll(&input, 1, -1);
    } else {
      return absl::UnavailableError(
          absl::StrCat("cannot read the standard input: ", std::strerror(errno)));
    }
  }
}

}  // namespace

class RunInput::Reader {
 public:
  void Run() {
    sigset_t all;  // With SIGTTIN blocked, a read in the background fails instead of stopping us.
    ::sigfillset(&all);
    ::pthread_sigmask(SIG_BLOCK, &all, nullptr);
    std::unique_lock lock(mutex_);
    while (true) {
      asked_.wait(lock, [this] { return stopped_ || !questions_.empty(); });
      if (stopped_) return;
      const uint64_t offset = file_start_ ? questions_.begin()->second.offset : kept_end();
      lock.unlock();
      auto piece = ReadInputPiece(
          file_start_ ? std::optional(*file_start_ + static_cast<off_t>(offset)) : std::nullopt);
      lock.lock();
      Keep(offset, std::move(piece));
      std::erase_if(questions_, [this](const auto& entry) { return Answer(entry.second); });
    }
  }

  void Ask(size_t node, uint64_t offset, Reply reply) {
    const std::lock_guard lock(mutex_);
    questions_[node] = {offset, std::move(reply)};
    if (Answer(questions_[node])) questions_.erase(node);
    asked_.notify_one();
  }

  void Stop() {
    const std::lock_guard lock(mutex_);
    questions_.clear();
    stopped_ = true;
    asked_.notify_one();
  }

 private:
  struct Question {
    uint64_t offset = 0;
    Reply reply;
  };

  uint64_t kept_end() const { return kept_from_ + kept_.size(); }

  void Keep(uint64_t offset, absl::StatusOr<std::string> piece) {
    failure_ = piece.status();
    if (!piece.ok()) return;
    if (piece->empty()) end_ = offset;
    if (file_start_ || offset + piece->size() > kKeptInputBytesMax) {
      kept_from_ = offset;
      kept_.swap(*piece);
    } else {
      kept_ += *piece;
    }
  }

  // Returns false if more must be read first.
  bool Answer(const Question& question) const {
    if (!failure_.ok()) {
      question.reply(failure_);
    } else if (question.offset >= end_) {
      question.reply(std::string());
    } else if (question.offset >= kept_from_ && question.offset < kept_end()) {
      question.reply(kept_.substr(question.offset - kept_from_, kInputPieceBytes));
    } else if (question.offset < kept_from_ && !file_start_) {
      question.reply(absl::OutOfRangeError(
          absl::StrCat("rank 0 cannot read its input again, since more than ",
                       kKeptInputBytesMax >> 20, " MiB came through a pipe: use < FILE")));
    } else {
      return false;
    }
    return true;
  }

  const std::optional<off_t> file_start_ = PositionInInputFile();
  std::mutex mutex_;
  std::condition_variable asked_;
  std::map<size_t, Question> questions_;
  bool stopped_ = false;
  std::string kept_;
  uint64_t kept_from_ = 0;
  uint64_t end_ = UINT64_MAX;
  absl::Status failure_;
};

RunInput::~RunInput() {
  if (reader_ != nullptr) reader_->Stop();
}

void RunInput::Ask(size_t node, uint64_t offset, Reply reply) {
  if (reader_ == nullptr) {
    reader_ = std::make_shared<Reader>();
    std::thread([reader = reader_] { reader->Run(); }).detach();
  }
  reader_->Ask(node, offset, std::move(reply));
}

}  // namespace troupe
