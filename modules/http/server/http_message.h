// HttpRequest, HttpReply: a request to a node's HTTP interface and its answer, as plain values.
//
// Errors are answered as "problem details" (RFC 9457).
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "kj/compat/http.h"
#include "kj/exception.h"

namespace troupe {

// The headers that the HTTP interface reads or writes.
class HttpNames {
 public:
  HttpNames();
  KJ_DISALLOW_COPY(HttpNames);
  const kj::HttpHeaderTable& table() const { return *table_; }

 private:
  kj::HttpHeaderTable::Builder builder_;

 public:
  const kj::HttpHeaderId authorization, idempotency_key, webhook_id, traceparent, request_timeout,
      origin, last_event_id, request_method, fetch_site, allow, retry_after, authenticate,
      cache_control, vary, allow_origin, allow_methods, allow_headers, allow_credentials,
      expose_headers, max_age, policy, content_type_options, cluster;

 private:
  const kj::Own<kj::HttpHeaderTable> table_;
};

struct HttpReply {
  unsigned status = 200;
  std::string content_type = "application/json";
  std::string body = {};
  std::string allow = {};   // For status 405: the methods that are allowed.
  bool closes = false;      // The connection is closed after this answer.
  std::string policy = {};  // For web pages: what the browser lets the page do.
};

struct HttpRequest {
  kj::HttpMethod method = kj::HttpMethod::GET;
  std::vector<std::string> path;  // Without slashes, and decoded: any bytes are possible.
  std::vector<std::pair<std::string, std::string>> query;
  std::string content_type;
  std::string token;  // From "Authorization: Bearer TOKEN".
  std::string idempotency_key;
  std::string traceparent;
  std::string origin;  // The web site whose script sends the request. Empty if none does.
  std::string last_event_id;
  std::string cluster;  // From "Troupe-Cluster: ID": the cluster for which the request is meant.
  uint64_t length = 0;  // Bytes of the body.
  std::optional<absl::Duration> timeout;  // From "Request-Timeout: SECONDS".

  // Only for webhooks (webhook.h): the query as it was sent, and all headers, with names in lower
  // case.
  std::string query_text;
  std::vector<std::pair<std::string, std::string>> headers;

  // Returns an error reply if a proxy and this node could disagree about where the request ends
  // (request smuggling). The connection must then be closed.
  static std::optional<HttpReply> WhyNotSafe(const kj::HttpHeaders& headers);
  // Says whether a web page has made a request that has no header Origin. Browsers say so in the
  // header Sec-Fetch-Site.
  enum class Page : uint8_t {
    kNone,   // No page has made the request, or the header Origin names the page.
    kOwn,    // The page comes from the host:port to which the request goes.
    kOther,  // The page comes from another host:port.
  };
  static Page PageOf(const kj::HttpHeaders& headers, const HttpNames& names);
  // Reads the parts of the request that the node uses. Throws FAILED if the path or a header is
  // malformed.
  static HttpRequest Read(kj::HttpMethod method, kj::StringPtr url, const kj::HttpHeaders& headers,
                          const HttpNames& names);
  bool closes = false;  // The client closes the connection after the answer.
  bool is_webhook() const { return path.size() == 4 && path[0] == "webhooks"; }
  bool reads() const { return method == kj::HttpMethod::GET || method == kj::HttpMethod::HEAD; }
};

// Returns the error as an answer. `detail` says what went wrong and what was expected. `kind` is
// empty, or says what the caller should do: see docs/guide/http.md.
HttpReply Problem(unsigned status, std::string_view detail, std::string_view kind = {});
HttpReply NoMapYet();  // The answer of a node that has not joined a cluster yet.
// Returns the answer for a call that has failed. `late` is true if the call had used up its time
// limit.
HttpReply ProblemOf(const kj::Exception& error, bool late);

// Returns a complete HTTP response with the status 503. `why` says why the node cannot serve the
// connection now.
std::string BusyText(std::string_view why);

// Returns the standard text for a status, such as "Not Found".
kj::StringPtr StatusText(unsigned status);

}  // namespace troupe
