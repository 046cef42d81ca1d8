#include "dev_builds.h"

#include <fcntl.h>
#include <link.h>
#include <sys/stat.h>

#include <csignal>
#include <cstring>
#include <fstream>

#include "absl/strings/str_cat.h"
#include "dev_terminal.h"
#include "troupe/runtime/os/own_fd.h"

namespace troupe {
namespace {

// A build may change the program again just after the linker, as by strip.
constexpr absl::Duration kQuietTime = absl::Milliseconds(300);

// The kernel refuses a read lease while any process has the file open or mapped for writing.
// Returns false where there are no leases, as for the file of another user.
bool IsOpenForWriting(const std::filesystem::path& path) {
  const OwnFd file(::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC));
  // A writer that comes during the lease sends a signal. Unlike SIGIO, this one ends no process.
  ::fcntl(file.get(), F_SETSIG, SIGURG);
  return ::fcntl(file.get(), F_SETLEASE, F_RDLCK) != 0 && errno == EAGAIN;
}

// Returns true for a script, and for an ELF file that reaches to the end of its section headers,
// which linkers put last. A linker or a copy that was interrupted leaves a shorter file.
bool IsWholeProgram(const std::filesystem::path& path) {
  ElfW(Ehdr) header{};
  std::ifstream file(path, std::ios::binary);
  file.read(reinterpret_cast<char*>(&header), sizeof header);
  if (std::memcmp(header.e_ident, "#!", 2) == 0) return true;
  return file && std::memcmp(header.e_ident, ELFMAG, SELFMAG) == 0 &&
         header.e_shoff + uint64_t{header.e_shnum} * header.e_shentsize <=
             std::filesystem::file_size(path);
}

void DeleteBuild(const DevBuild* build) {
  std::error_code ignored;
  std::filesystem::remove_all(build->copy.parent_path(), ignored);
  delete build;
}

}  // namespace

SharedDevBuild DevBuilds::Look(absl::Time now) {
  if (const auto stamp = ReadStamp(); stamp != seen_) {
    seen_ = stamp;
    seen_since_ = now;
    handled_ = false;
  }
  if (!seen_ || handled_ || now < seen_since_ + kQuietTime || IsOpenForWriting(program_))
    return nullptr;
  handled_ = true;
  return Copy();
}

std::optional<DevBuilds::Stamp> DevBuilds::ReadStamp() const {
  struct stat file = {};
  if (::stat(program_.c_str(), &file) != 0) return std::nullopt;
  return Stamp{file.st_ino, file.st_size, absl::TimeFromTimespec(file.st_ctim)};
}

SharedDevBuild DevBuilds::Copy() {
  const int number = count_ + 1;
  SharedDevBuild build(new DevBuild{folder_ / absl::StrCat(number) / program_.filename(),
                                    absl::StrCat("build ", number)},
                       DeleteBuild);
  std::error_code error;
  std::filesystem::create_directory(build->copy.parent_path(), error);
  if (!error) std::filesystem::copy_file(program_, build->copy, error);
  if (ReadStamp() != seen_) return nullptr;  // The next build has begun during the copy.
  std::string flaw;
  if (error) {
    flaw = absl::StrCat("cannot be copied: ", error.message());
  } else if (!IsWholeProgram(build->copy)) {
    flaw = "is not a whole program";
  } else if (::access(program_.c_str(), X_OK) != 0) {
    flaw = "is not executable";
  } else {
    count_ = number;
    return build;
  }
  SayAsDev(absl::StrCat(program_.string(), " ", flaw, "; waits for the next build"));
  return nullptr;
}

}  // namespace troupe
