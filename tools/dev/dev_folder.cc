#include "dev_folder.h"

#include <fcntl.h>
#include <sys/file.h>

#include <fstream>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/fail.h"

namespace troupe {

DevFolder::DevFolder() {
  std::filesystem::create_directories(path_);
  const std::filesystem::path lock = path_ / "lock";
  lock_.reset(::open(lock.c_str(), O_RDWR | O_CREAT | O_CLOEXEC, 0666));
  if (!lock_ || ::flock(lock_.get(), LOCK_EX | LOCK_NB) != 0) {
    if (errno != EWOULDBLOCK)
      throw Failed(absl::StrCat("dev: cannot lock ", lock.string(), ": ", ErrnoText(errno)));
    std::string pid;
    std::ifstream(lock) >> pid;
    throw Failed(absl::StrCat("dev: runs in this folder already, as process ", pid,
                              ". That one takes up each new build by itself"));
  }
  std::ofstream(lock) << ::getpid() << "\n";
  std::ofstream(path_ / ".gitignore") << "*\n";  // For projects that `troupe new` has not made.
  std::filesystem::remove_all(work());           // A run that was killed has left its files.
  std::filesystem::create_directory(work());
}

DevFolder::~DevFolder() {
  std::error_code ignored;
  std::filesystem::remove_all(work(), ignored);
}

}  // namespace troupe
