#include "troupe/compute/shared_dirs.h"
#include "troupe/compute/blob_files.h"

#include <algorithm>
#include <filesystem>
#include <mutex>
#include <optional>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

std::mutex shared_dirs_mutex;
SharedDirs& TheSharedDirs() {
  static auto* dirs = new SharedDirs;  // Threads may use it while the process exits.
  return *dirs;
}

// Returns the path without links, or nothing if it is not known where a link in it leads.
std::optional<std::string> WithoutLinks(const std::string& path) {
  namespace fs = std::filesystem;
  std::error_code error;
  fs::path out = fs::absolute(path, error);
  // The first pass removes "missing/.." by its text alone, which may uncover more links.
  for (int pass = 0; pass < 2 && !error; ++pass) out = fs::weakly_canonical(out, error);
  if (error || path.find('\0') != path.npos) return std::nullopt;
  if (!out.has_filename()) out = out.parent_path();
  if (fs::is_symlink(out, error)) return std::nullopt;  // It leads to a file that does not exist.
  return out.string();
}

bool IsAtOrBelow(const std::string& path, const std::vector<std::string>& dirs) {
  return std::ranges::any_of(dirs, [&](const std::string& dir) {
    return path.starts_with(dir) && (dir == "/" || path == dir || path[dir.size()] == '/');
  });
}

// Returns true if `real` is another name of one of `own`, or of a file directly in one. Links are
// followed again each time, because tools that renew certificates change them.
bool IsOwnFile(const std::string& real, const std::vector<std::string>& own) {
  namespace fs = std::filesystem;
  // The keys that `troupe certs` has made for the authority and for others lie near the node's.
  if (real.ends_with("/ca.key") || real.ends_with("/tls.key")) return true;
  std::error_code error;
  for (const std::string& path : own) {
    if (fs::equivalent(real, path, error)) return true;
    for (fs::directory_iterator it(path, error), end; it != end; it.increment(error)) {
      if (std::error_code ignored; fs::equivalent(real, it->path(), ignored)) return true;
    }
  }
  return false;
}

// `real` is the path to which `path` leads. The error does not tell whether the file exists.
absl::Status JudgePath(const std::string& path, const std::optional<std::string>& real) {
  const SharedDirs dirs = GetSharedDirs();
  const bool shared = real ? IsAtOrBelow(*real, dirs.paths) && !IsAtOrBelow(*real, dirs.except) &&
                                 !IsOwnFile(*real, dirs.except)
                           : IsAtOrBelow("/", dirs.paths) && dirs.except.empty();
  if (shared) return absl::OkStatus();
  return absl::PermissionDeniedError(absl::StrCat(
      path,
      " is not shared: a node uses only files below the directories of its setting shared-dirs, "
      "and never its own keys, settings or data"));
}

}  // namespace

void SetSharedDirs(SharedDirs dirs) {
  for (auto* list : {&dirs.paths, &dirs.except}) {
    for (std::string& path : *list) path = path.empty() ? "" : WithoutLinks(path).value_or("");
    std::erase(*list, "");
  }
  const std::lock_guard lock(shared_dirs_mutex);
  TheSharedDirs() = std::move(dirs);
}

SharedDirs GetSharedDirs() {
  const std::lock_guard lock(shared_dirs_mutex);
  return TheSharedDirs();
}

std::string SharedPath(const std::string& path) {
  const auto real = WithoutLinks(path);
  const absl::Status shared = JudgePath(path, real);
  if (shared.ok()) return real.value_or(path);
  Throw(Failed(std::string(shared.message())));
}

absl::Status CheckShared(const std::string& path, int fd) {
  if (fd < 0) return JudgePath(path, WithoutLinks(path));
  std::error_code error;
  const auto real = std::filesystem::read_symlink(absl::StrCat("/proc/self/fd/", fd), error);
  return JudgePath(path, error ? std::nullopt : std::optional(real.string()));
}

}  // namespace troupe
