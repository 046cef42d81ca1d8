// OwnFd, and small helpers for system calls. Needs no library.
#pragma once

#include <unistd.h>

#include <cerrno>
#include <cstring>
#include <utility>

namespace troupe {

inline const char* ErrnoText(int error) {
  const char* text = ::strerrordesc_np(error);
  return text == nullptr ? "unknown error" : text;
}

// Calls `call`, and retries it as long as a signal interrupts it (EINTR).
template <typename Call>
auto Retrying(Call&& call) {
  decltype(call()) result;
  do {
    result = call();
  } while (result < 0 && errno == EINTR);
  return result;
}

// Owns a file descriptor and closes it.
class OwnFd {
 public:
  OwnFd() = default;
  explicit OwnFd(int fd) : fd_(fd) {}
  OwnFd(OwnFd&& other) noexcept : fd_(other.release()) {}
  OwnFd& operator=(OwnFd&& other) noexcept {
    if (this != &other) reset(other.release());
    return *this;
  }
  ~OwnFd() { reset(); }

  int get() const { return fd_; }
  int release() { return std::exchange(fd_, -1); }
  void reset(int fd = -1) {
    if (fd_ >= 0) ::close(fd_);
    fd_ = fd;
  }
  explicit operator bool() const { return fd_ >= 0; }

 private:
  int fd_ = -1;
};

}  // namespace troupe
