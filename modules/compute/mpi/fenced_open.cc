// Interposes the C library's functions that open files, so that a rank of an earlier epoch cannot
// open a named file that a later epoch has put in place (see file_journal.h).
//
// A rank on a paused virtual machine gets no signal when it continues, and may run before the
// thread that watches its lock. But a new epoch removes that lock before it replaces a file. So if
// the lock still exists after the file was opened, the descriptor belongs to the old file.
#include <fcntl.h>

#include <cstdarg>
#include <cstdio>
#include <cstring>

#include "troupe/compute/mpi/file_journal.h"
#include "troupe/compute/ranks/original_function.h"

namespace troupe::mpi {
namespace {

// The first look keeps a rank that is fenced already from creating or truncating the file.
auto OpenUnlessFenced(bool writes, const auto& open) {
  if (writes) FileJournal::DieIfFenced();
  const auto opened = open();
  if (writes) FileJournal::DieIfFenced();
  return opened;
}

}  // namespace

// The functions get their names from the assembler, because the headers define some of them inline.
#define TROUPE_FENCE_OPEN(name)                                                       \
  int Fenced_##name(const char* path, int flags, ...) __asm__(#name);                 \
  int Fenced_##name(const char* path, int flags, ...) {                               \
    static const auto original = OriginalFunction<int(const char*, int, ...)>(#name); \
    std::va_list rest;                                                                \
    va_start(rest, flags);                                                            \
    const bool creates = (flags & O_CREAT) != 0 || (flags & O_TMPFILE) == O_TMPFILE;  \
    const mode_t mode = creates ? va_arg(rest, mode_t) : 0;                           \
    va_end(rest);                                                                     \
    return OpenUnlessFenced((flags & O_ACCMODE) != O_RDONLY,                          \
                            [&] { return original(path, flags, mode); });             \
  }
#define TROUPE_FENCE_FOPEN(name)                                                                \
  std::FILE* Fenced_##name(const char* path, const char* mode) __asm__(#name);                  \
  std::FILE* Fenced_##name(const char* path, const char* mode) {                                \
    static const auto original = OriginalFunction<std::FILE*(const char*, const char*)>(#name); \
    return OpenUnlessFenced(std::strpbrk(mode, "wa+") != nullptr,                               \
                            [&] { return original(path, mode); });                              \
  }
TROUPE_FENCE_OPEN(open)
TROUPE_FENCE_OPEN(open64)
TROUPE_FENCE_FOPEN(fopen)
TROUPE_FENCE_FOPEN(fopen64)

}  // namespace troupe::mpi
