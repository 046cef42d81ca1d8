// WebClient: sends HTTP requests to services outside the cluster. Keeps connections open for later
// requests.
//
// Use it only on the event loop of its Host, and destroy it before the Host. Certificates of
// services are checked with the authorities that the system trusts (the environment variable
// SSL_CERT_FILE can name others).
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "kj/compat/http.h"
#include "troupe/fetch/web_request.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

class WebClient {
 public:
  static WebClient& Of(Host& host) { return host.services().Get<WebClient>(host); }
  explicit WebClient(Host& host);
  ~WebClient() noexcept(false);
  KJ_DISALLOW_COPY(WebClient);

  // Resolves to the answer, whatever its status is. Rejects with FAILED if the request is malformed
  // or the answer is too large, with DISCONNECTED if the service cannot be reached, and with
  // OVERLOADED if it does not answer in time or if too many requests are under way. The error
  // message names the service. If the promise is dropped, the service may still do its work.
  kj::Promise<WebAnswer> Send(WebRequest request);

  // For tests: each attempt goes to `fake` instead of the network.
  using Fake = std::function<Task<WebAnswer>(const WebRequest&)>;
  void SetFake(Fake fake) { fake_ = std::move(fake); }

 private:
  struct Place;
  struct Connection;
  struct Attempt {
    absl::Duration limit;
    bool has_begun = false;
    bool reused = false;  // It has taken an idle connection.
    bool is_late = false;
  };
  Task<WebAnswer> SendWithRetries(WebRequest request);
  kj::Promise<WebAnswer> TryInTime(const Place& place, const WebRequest& request, Attempt& attempt);
  Task<WebAnswer> Try(const Place& place, const WebRequest& request, bool& reused);
  Task<kj::Own<Connection>> Connect(const Place& place);
  kj::Own<Connection> TakeIdle(const Place& place);

  Host& host_;
  Fake fake_;
  const kj::HttpHeaderTable table_;
  std::vector<kj::Own<Connection>> idle_;
  size_t open_ = 0;  // Attempts under way.
};

}  // namespace troupe
