// WebClient: sends HTTP requests to services outside the cluster, by libcurl. A service that is
// slow to resolve, to connect or to answer delays only the requests to itself (fair_share.h).
//
// Use it only on the event loop of its Host, and destroy it before the Host. A simulated Host
// reaches no service, so it needs a Fake.
#pragma once

#include <cstddef>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <string>

#include "absl/time/time.h"
#include "kj/async.h"
#include "troupe/fetch/fair_share.h"
#include "troupe/fetch/retries.h"
#include "troupe/fetch/web_request.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

class CurlLoop;
class PartnerGate;
struct PartnerGates;
struct RequestHead;

// The right to make one attempt. Further requests may wait until it is destroyed.
class WebPlace {
 public:
  virtual ~WebPlace() noexcept(false) = default;
};

// Returns the error of an attempt without an answer: DISCONNECTED if the service cannot be reached,
// OVERLOADED if it has not answered in time, and FAILED if a retry would not help.
kj::Exception ErrorOfAttempt(const WebAttempt& attempt);

// What Send() must know beside the request.
struct WebSending {
  RetryPolicy policy = {};
  // How long somebody waits for the answer. If not set: the request's timeout. It bounds the wait
  // for a place, and then the retries, except while the service says that it is still working.
  std::optional<absl::Duration> patience = std::nullopt;
  EarlierAttempts earlier = {};  // Those of an earlier execution.
  bool may_be_repeated = false;  // Nobody knows whether there was an earlier execution.
};

class WebClient final {
 public:
  static WebClient& Of(Host& host) { return host.services().Get<WebClient>(host); }
  explicit WebClient(Host& host);
  ~WebClient() noexcept(false);
  KJ_DISALLOW_COPY(WebClient);

  // Makes attempts until one is final, or it must give up. Resolves to the last answer, whatever
  // its status is, unless that would hide an attempt with an unknown outcome. Rejects as
  // ErrorOfAttempt() says. If the promise is dropped, the service may still do its work.
  kj::Promise<WebAnswer> Send(WebRequest request, WebSending sending = {});

  // The two parts of an attempt, for those who retry by themselves. Hold the place until the
  // attempt has ended. Its timeout begins with Attempt().
  Task<kj::Own<WebPlace>> WaitForPlace(std::string url);
  Task<WebAttempt> Attempt(WebRequest request);

  // Returns true if this cluster is a copy, and so must not send what was recorded at that time.
  bool IsOfOriginal(absl::Time recorded) const;

  void SetPartners(std::shared_ptr<PartnerGates> gates) { partners_ = std::move(gates); }
  // For tests: each attempt goes to `fake` instead of the network. If that throws, the connection
  // counts as broken.
  using Fake = std::function<Task<WebAnswer>(const WebRequest&)>;
  void SetFake(Fake fake) { fake_ = std::move(fake); }

 private:
  class Place;

  Task<WebAnswer> SendWithRetries(WebRequest request, WebSending sending);
  kj::Promise<void> TakePlace(std::string url, absl::Time end, kj::Own<WebPlace>& place);
  kj::Promise<WebAttempt> AskFake(const WebRequest& request);
  kj::Promise<WebAttempt> AskService(const WebRequest& request, const RequestHead& head);
  PartnerGate* FindGate(const std::string& origin) const;

  Host& host_;
  const size_t connections_max_;
  Fake fake_;
  std::shared_ptr<PartnerGates> partners_;               // May be null.
  FairShare connections_;                                // Among domains.
  std::map<std::string, FairShare> connections_within_;  // For each domain: among its origins.
  kj::Own<CurlLoop> curl_;                               // Null before the first request.
};

}  // namespace troupe
