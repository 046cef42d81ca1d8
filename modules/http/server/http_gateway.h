// HttpGateway: lets programs in any language call actors by HTTP and JSON, on the same port that
// nodes and other clients use. docs/guide/http.md describes the requests.
//
// For one event loop only. Headers, bodies and idle connections are limited in size and in time.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "kj/async-io.h"
#include "troupe/http/http.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/http_connection.h"
#include "troupe/http/server/http_message.h"
#include "troupe/http/server/http_pages.h"
#include "troupe/http/server/http_routes.h"
#include "troupe/http/server/http_topics.h"
#include "troupe/http/server/node_pages.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

class HttpGateway final {
 public:
  // All arguments passed by reference outlive this object, and so does `more`, unless it is null.
  HttpGateway(Host& host, JsonCalls& calls, NodePages& pages, HttpPages* more, PeerBuffers& buffers,
              HttpOptions options);
  ~HttpGateway() noexcept(false);
  KJ_DISALLOW_COPY(HttpGateway);

  // Answers the requests on a connection until the client closes it. `address` is the part of the
  // client's address by which its connections are counted (CountedPart()).
  kj::Promise<void> Serve(kj::Own<kj::AsyncIoStream> stream, Identify identify,
                          std::string address);

 private:
  kj::Promise<HttpReply> Answer(HttpConnection& http, const Identify& identify,
                                const std::string& address);
  kj::Promise<HttpReply> Handle(HttpPath path, const HttpRequest& request, std::string body,
                                const Identify& identify);
  kj::Promise<HttpReply> Call(const HttpRequest& request, std::string body,
                              const Identify& identify);
  kj::Promise<HttpReply> ShowSchema(const std::string& type);
  HttpReply ListTypes();
  HttpReply ShowIdentity();
  std::optional<HttpReply> WhyNotThisCluster(const HttpRequest& request);
  kj::Promise<HttpReply> ShowMetrics();
  kj::Promise<HttpReply> TellIfReady();
  HttpReply StreamEvents(const HttpRequest& request, const Identify& identify,
                         const std::string& address);
  void AddHeadersForScripts(const HttpRequest& request, HttpReply& reply);
  bool HasSafeHost(const HttpRequest& request);
  std::optional<HttpReply> WhyNotFromPage(const HttpRequest& request);
  // Says whether the script that sends this request may do so.
  bool Allows(const HttpRequest& request);

  Host& host_;
  JsonCalls& calls_;
  NodePages& pages_;
  const HttpOptions options_;
  PeerBuffers& buffers_;
  HttpTopics topics_;
  HttpPages* const more_;
};

}  // namespace troupe
