// PublicPages: the static files of a program's web site. They are all in memory, so no request
// reaches the disk.
//
// Immutable.
#pragma once

#include <map>
#include <optional>
#include <string>

#include "absl/status/status.h"
#include "troupe/http/server/http_message.h"
#include "troupe/public_port/public_port.h"

namespace troupe {

class PublicPages {
 public:
  using Files = std::map<std::string, std::string>;  // See PublicPortOptions::pages.
  // Adds the files below `directory`, except for hidden ones. Blocks.
  static absl::Status Read(const std::string& directory, Files& files);

  explicit PublicPages(const PublicPortOptions& options);  // They outlive this object.
  // Returns nothing if there is no such page.
  std::optional<HttpReply> Show(const HttpRequest& request) const;

 private:
  HttpReply ShowFile(const std::string& path, const HttpRequest& request) const;

  const PublicPortOptions& options_;
  const Files& files_ = options_.pages;
  Files tags_;  // For the header ETag.
};

}  // namespace troupe
