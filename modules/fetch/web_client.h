// WebClient: sends HTTP/1.1 requests to services outside the cluster. Keeps connections open for
// later requests. A service that is slow to resolve, to connect or to answer delays only the
// requests to itself (fair_share.h).
//
// Use it only on the event loop of its Host, and destroy it before the Host. Certificates of
// services are checked with the authorities that the system trusts (the environment variable
// SSL_CERT_FILE can name others).
#pragma once

#include <cstddef>
#include <deque>
#include <functional>
#include <map>
#include <string>
#include <vector>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/fetch/fair_share.h"
#include "troupe/fetch/web_request.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

struct WebUrl;

class WebClient final : private kj::TaskSet::ErrorHandler {
 public:
  static WebClient& Of(Host& host) { return host.services().Get<WebClient>(host); }
  explicit WebClient(Host& host);
  ~WebClient() noexcept(false);
  KJ_DISALLOW_COPY(WebClient);

  // Resolves to the answer, whatever its status is. Rejects with FAILED if the request is malformed
  // or the answer is too large, with DISCONNECTED if the service cannot be reached, and with
  // OVERLOADED if it does not answer in time. The error message names the service as
  // WithoutSecrets() does. If the promise is dropped, the service may still do its work.
  kj::Promise<WebAnswer> Send(WebRequest request);

  // For tests: each attempt goes to `fake` instead of the network.
  using Fake = std::function<Task<WebAnswer>(const WebRequest&)>;
  void SetFake(Fake fake) { fake_ = std::move(fake); }

 private:
  using Addresses = std::vector<std::string>;
  using Stream = kj::Own<kj::AsyncIoStream>;
  struct Attempt;
  struct Connection;

  Task<WebAnswer> SendWithRetries(WebRequest request);
  kj::Promise<WebAnswer> TryInTime(Attempt& attempt, absl::Duration limit);
  Task<WebAnswer> Try(Attempt& attempt);
  Task<WebAnswer> Exchange(Attempt& attempt);
  Task<Stream> Connect(Attempt& attempt);
  Task<Addresses> LookUp(const WebUrl& url);
  kj::Own<Connection> TakeIdle(const std::string& origin);
  void KeepIdle(kj::Own<Connection> connection);
  void taskFailed(kj::Exception&& error) override;

  Host& host_;
  const size_t connections_max_;
  Fake fake_;
  std::deque<kj::Own<Connection>> idle_;                 // The oldest is first.
  FairShare connections_;                                // Among domains.
  std::map<std::string, FairShare> connections_within_;  // For each domain: among its origins.
  FairShare resolver_threads_;                           // Among domains.
  // The look-ups that are under way, by "name:port". All requests to a name share one.
  std::map<std::string, kj::ForkedPromise<Addresses>> lookups_;
  kj::TaskSet tasks_{*this};
};

}  // namespace troupe
