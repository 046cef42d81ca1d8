#include "troupe/public_port/worker/public_pages.h"

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <iterator>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "kj/encoding.h"

namespace troupe {
namespace {

constexpr size_t kPagesBytesMax = 16 << 20;  // Each answer must fit into the buffers.

const char* MediaTypeOf(const std::string& path) {
  static constexpr std::pair<const char*, const char*> kTypes[] = {
      {".html", "text/html; charset=utf-8"},
      {".css", "text/css; charset=utf-8"},
      {".js", "text/javascript; charset=utf-8"},
      {".mjs", "text/javascript; charset=utf-8"},
      {".txt", "text/plain; charset=utf-8"},
      {".json", "application/json"},
      {".map", "application/json"},
      {".webmanifest", "application/manifest+json"},
      {".xml", "application/xml"},
      {".pdf", "application/pdf"},
      {".woff2", "font/woff2"},
      {".mp3", "audio/mpeg"},
      {".ogg", "audio/ogg"},
      {".gif", "image/gif"},
      {".avif", "image/avif"},
      {".jpeg", "image/jpeg"},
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
    if (!file) return absl::UnavailableError(absl::StrCat("cannot read ", path));
    files[at->path().lexically_relative(directory)].assign(std::istreambuf_iterator<char>(file),
                                                           {});
  }
  return absl::OkStatus();
} catch (const std::filesystem::filesystem_error& e) {
  return absl::UnavailableError(absl::StrCat("cannot read ", directory, ": ", e.code().message()));
}

PublicPages::PublicPages(const PublicPortOptions& options) : options_(options) {
  for (const auto& [path, text] : files_)
    tags_[path] = absl::StrCat("\"", absl::Hex(std::hash<std::string>()(text)), "\"");
}

std::optional<HttpReply> PublicPages::Show(const HttpRequest& request) const {
  if (!request.reads()) return std::nullopt;
  std::string path = absl::StrJoin(request.path, "/");
  if (path.empty() || path.ends_with('/')) path += "index.html";
  if (files_.contains(path)) return ShowFile(path, request);
  if (files_.contains(path + "/index.html")) {
    // The page's relative links need the slash. The new address is relative, too, so it holds
    // behind a proxy that adds a prefix.
    const kj::String folder = kj::encodeUriComponent(kj::StringPtr(request.path.back().c_str()));
    // A proxy takes an answer with a large head for a failure of the node.
    if (request.query_text.size() > 2000) return Problem(414, "expected a shorter query");
    const std::string query = request.query_text.empty() ? "" : "?" + request.query_text;
    return HttpReply{.status = 302,
                     .content_type = "text/plain",
                     .headers = absl::StrCat("Location: ./", folder.cStr(), "/", query, "\r\n")};
  }
  // Only a browser that opens an address asks for HTML. A missing script or image stays an error.
  if (!options_.fallback.empty() && absl::StrContains(request.Header("accept"), "text/html")) {
    HttpReply page = ShowFile(options_.fallback, request);
    page.headers += "Vary: Accept\r\n";
    return page;
  }
  return std::nullopt;
}

HttpReply PublicPages::ShowFile(const std::string& path, const HttpRequest& request) const {
  HttpReply reply{.content_type = MediaTypeOf(path), .policy = "frame-ancestors 'self'"};
  // The node compresses nothing, but serves what the build of the pages has compressed.
  std::string file = path;
  for (const auto& [coding, ending] : {std::pair("br", ".br"), std::pair("gzip", ".gz")}) {
    if (file != path || !files_.contains(path + ending)) continue;
    reply.headers = "Vary: Accept-Encoding\r\n";
    if (!request.HeaderHas("accept-encoding", coding)) continue;
    file = path + ending;
    absl::StrAppend(&reply.headers, "Content-Encoding: ", coding, "\r\n");
  }
  const auto is_in = [&path](const std::string& folder) {
    return path.starts_with(folder.substr(folder.starts_with('/') ? 1 : 0));
  };
  if (std::ranges::any_of(options_.immutable, is_in))
    reply.headers += "Cache-Control: max-age=31536000, immutable\r\n";
  const std::string& tag = tags_.at(file);
  absl::StrAppend(&reply.headers, "ETag: ", tag, "\r\n");
  if (absl::StrContains(request.Header("if-none-match"), tag)) {
    reply.status = 304;
  } else {
    reply.body = files_.at(file);
  }
  return reply;
}

}  // namespace troupe
