// HttpPages: further paths that another module adds to the HTTP server, such as the dashboard. They
// can only be read. Their scripts may send any request to the node from which they have come.
//
// Each worker has its own object.
#pragma once

#include <memory>
#include <string>
#include <string_view>

#include "absl/status/statusor.h"
#include "kj/async.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/http_message.h"
#include "troupe/http/server/node_pages.h"

namespace troupe {

class HttpPages {
 public:
  // The server-sent events for one client.
  class Events {
   public:
    virtual ~Events() = default;
    virtual kj::Promise<std::string> Next() = 0;
  };

  virtual ~HttpPages() noexcept(false) = default;
  virtual void OnMap() = 0;

  // kFile: the same for everybody, and without data, so every web site may link to it. kData: only
  // the pages themselves may read it from a browser.
  enum class Kind : uint8_t { kNone, kFile, kData };
  virtual Kind KindOf(const HttpRequest& request) const = 0;
  // Returns true if a script of another site may read this, although the settings do not allow it.
  virtual bool AllowsScript(const HttpRequest& request) = 0;

  virtual bool Has(const HttpRequest& request) const = 0;
  virtual kj::Promise<HttpReply> Show(const HttpRequest& request, const Identify& identify) = 0;
  virtual bool HasEvents(const HttpRequest& request) const = 0;
  // Returns why not if there is no room for another reader from `address`.
  virtual absl::StatusOr<std::unique_ptr<Events>> OpenEvents(const std::string& address) = 0;
  virtual const char* paths() const = 0;  // Lists them, for the error about an unknown path.
};

}  // namespace troupe
