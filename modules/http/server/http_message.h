// HttpRequest, HttpReply: a request to a node's HTTP interface and its answer, as plain values.
//
// Errors are answered as "problem details" (RFC 9457).
#pragma once

#include <cstddef>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "kj/compat/http.h"
#include "kj/exception.h"

namespace troupe {

struct HttpReply {
  unsigned status = 200;
  std::string content_type = "application/json";
  std::string body = {};
  std::string allow = {};    // For status 405: the methods that are allowed.
  bool closes = false;       // The connection is closed after this answer.
  std::string policy = {};   // For web pages: what the browser lets the page do.
  std::string headers = {};  // Further lines, each with its CRLF.
  absl::Duration retry_after = absl::Seconds(1);  // For the statuses 429 and 503.
  // In place of a body: resolves to the next server-sent events, or to an empty text at their end.
  std::function<kj::Promise<std::string>()> events = nullptr;

  std::string kind = {};  // Of a Problem().
  // The error whose words the body quotes, unless the called method declares it.
  std::shared_ptr<const kj::Exception> cause = nullptr;
};

struct HttpRequest {
  kj::HttpMethod method = kj::HttpMethod::GET;
  std::vector<std::string> path;  // Without slashes, and decoded: any bytes are possible.
  std::vector<std::pair<std::string, std::string>> query;
  std::string query_text;                                    // As it was sent.
  std::vector<std::pair<std::string, std::string>> headers;  // With names in lower case.
  std::string host;  // From an absolute target, or from the header Host.

  uint64_t length = 0;  // Bytes of the body, unless it is `chunked`.
  bool chunked = false;
  bool expects_continue = false;
  bool is_1_0 = false;  // The version of HTTP.
  bool closes = false;  // The connection is closed after the answer.

  std::string content_type;
  std::string token;  // From "Authorization: Bearer TOKEN".
  std::string idempotency_key;
  std::optional<std::string> session;  // The header Troupe-Session: see http_session.h.
  std::string traceparent;
  std::string origin;  // The web site whose script sends the request. Empty if none does.
  std::string last_event_id;
  std::string cluster;  // From "Troupe-Cluster: ID": the cluster for which the request is meant.
  std::optional<absl::Duration> timeout;  // From "Request-Timeout: SECONDS".
  // Says what is wrong with one of these or with the query, for the paths that use them.
  std::string mistake;

  // Returns the values of all headers with this name in lower case, joined by commas.
  std::string Header(std::string_view name) const;
  // Says whether such a list has `item`, in any case.
  bool HeaderHas(std::string_view name, const char* item) const;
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
// Adds the member "code" to a Problem(), if `error` has a code that has a name in HTTP.
void AddErrorCode(const kj::Exception& error, HttpReply& problem);
inline HttpReply Healthy() { return {.body = R"({"status":"running"})"}; }

// Returns the status line and the headers, with the empty line after them.
std::string HeadOf(const HttpReply& reply, const HttpRequest& request);
// Returns a complete response, after which the connection must be closed.
std::string LastText(HttpReply reply);

// Returns the standard text for a status, such as "Not Found".
kj::StringPtr StatusText(unsigned status);

}  // namespace troupe
