#include "troupe/public_port/worker/public_pages.h"

#include <filesystem>
#include <fstream>
#include <iterator>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"

namespace troupe {
namespace {

constexpr size_t kPagesBytesMax = 16 << 20;  // Each answer must fit into the PeerBuffers.

const char* MediaTypeOf(const std::string& path) {
  static constexpr std::pair<const char*, const char*> kTypes[] = {
      {".html", "text/html; charset=utf-8"},
      {".css", "text/css; charset=utf-8"},
      {".js", "text/javascript; charset=utf-8"},
      {".mjs", "text/javascript; charset=utf-8"},
      {".txt", "text/plain; charset=utf-8"},
      {".json", "application/json"},
      {".wasm", "application/wasm"},
      {".svg", "image/svg+xml"},
      {".png", "image/png"},
      {".jpg", "image/jpeg"},
      {".webp", "image/webp"},
      {".ico", "image/x-icon"}};
  for (const auto& [ending, type] : kTypes) {
    if (absl::EndsWithIgnoreCase(path, ending)) return type;
  }
  return "application/octet-stream";
}

}  // namespace

absl::Status PublicPages::Read(const std::string& directory, Files& files) try {
  namespace fs = std::filesystem;
  size_t bytes = 0;
  for (fs::recursive_directory_iterator
           at(directory, fs::directory_options::follow_directory_symlink),
       end;
       at != end; ++at) {
    const std::string name = at->path().filename(), path = at->path();
    const bool hidden = name.starts_with('.') && name != ".well-known";
    if (hidden) at.disable_recursion_pending();
    if (hidden || !at->is_regular_file()) continue;
    if ((bytes += at->file_size()) > kPagesBytesMax)
      return absl::InvalidArgumentError(
          absl::StrCat(directory, " has more than ", kPagesBytesMax >> 20, " MiB of pages"));
    if (name.ends_with(".key") || name.ends_with(".pem"))
      return absl::InvalidArgumentError(
          absl::StrCat("everybody could read ", path, ": keep keys apart from pages"));
    if (*fs::relative(path, directory).begin() == "..")
      return absl::InvalidArgumentError(
          absl::StrCat(path, " is a link out of the pages: copy the file"));
    std::ifstream file(path, std::ios::binary);
    if (!file) return absl::InvalidArgumentError(absl::StrCat("cannot read ", path));
    files[at->path().lexically_relative(directory)].assign(std::istreambuf_iterator<char>(file),
                                                           {});
  }
  return absl::OkStatus();
} catch (const std::filesystem::filesystem_error& e) {
  return absl::InvalidArgumentError(
      absl::StrCat("cannot read ", directory, ": ", e.code().message()));
}

PublicPages::PublicPages(const Files& files) : files_(files) {
  for (const auto& [path, text] : files)
    tags_[path] = absl::StrCat("\"", absl::Hex(std::hash<std::string>()(text)), "\"");
}

std::optional<HttpReply> PublicPages::Show(const HttpRequest& request) const {
  std::string path = absl::StrJoin(request.path, "/");
  if (path.empty() || path.ends_with('/')) path += "index.html";
  const auto tag = tags_.find(path);
  if (tag == tags_.end() || !request.reads()) return std::nullopt;
  const bool has = absl::StrContains(request.Header("if-none-match"), tag->second);
  return HttpReply{.status = has ? 304u : 200u,
                   .content_type = MediaTypeOf(path),
                   .body = has ? std::string() : files_.at(path),
                   .policy = "frame-ancestors 'self'",
                   .headers = absl::StrCat("ETag: ", tag->second, "\r\n")};
}

}  // namespace troupe
