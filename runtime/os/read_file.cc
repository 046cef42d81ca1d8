#include "troupe/runtime/read_file.h"

#include <cerrno>
#include <cstdio>
#include <cstring>

#include "absl/strings/str_cat.h"

namespace troupe {

absl::StatusOr<std::string> ReadFile(const std::string& path) {
  std::string text;
  std::FILE* file = std::fopen(path.c_str(), "rbe");
  bool failed = file == nullptr;
  char chunk[4096];
  while (!failed && text.size() <= kFileBytesMax) {
    const size_t got = std::fread(chunk, 1, sizeof chunk, file);
    failed = std::ferror(file) != 0;
    if (got == 0) break;
    text.append(chunk, got);
  }
  const int error = errno;
  if (file != nullptr) std::fclose(file);
  if (failed) {
    return absl::UnavailableError(absl::StrCat("cannot read ", path, ": ", std::strerror(error)));
  }
  if (text.size() > kFileBytesMax) {
    return absl::InvalidArgumentError(
        absl::StrCat("expected at most ", kFileBytesMax, " bytes in ", path));
  }
  return text;
}

}  // namespace troupe
