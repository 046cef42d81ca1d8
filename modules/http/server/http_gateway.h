// HttpGateway: lets programs in any language call actors by HTTP and JSON, on the same port that
// nodes and other clients use. docs/guide/http.md describes the requests.
//
// For one event loop only. Headers, bodies and idle connections are limited in size and in time.
#pragma once

#include <cstddef>
#include <optional>
#include <string>

#include "kj/async-io.h"
#include "kj/compat/http.h"
#include "troupe/http/http.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_call.h"
#include "troupe/http/server/http_message.h"
#include "troupe/http/server/http_pages.h"
#include "troupe/http/server/http_topics.h"
#include "troupe/http/server/http_traffic.h"
#include "troupe/http/server/node_pages.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/task.h"

namespace troupe {

class HttpGateway final : private kj::HttpServerErrorHandler, private kj::HttpServerCallbacks {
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
  class Connection;
  using Response = kj::HttpService::Response;

  kj::Promise<HttpReply> Handle(const HttpRequest& request, std::string body,
                                const Identify& identify);
  kj::Promise<HttpReply> Call(const HttpRequest& request, std::string body,
                              const Identify& identify);
  kj::Promise<HttpReply> ShowSchema(const std::string& type);
  HttpReply ListTypes();
  HttpReply ShowIdentity();
  std::optional<HttpReply> WhyNotThisCluster(const HttpRequest& request);
  kj::Promise<HttpReply> ShowOpenApi(const HttpRequest& request, const Identify& identify);
  kj::Promise<HttpReply> ShowMetrics();
  kj::Promise<HttpReply> TellIfReady();
  Task<void> StreamTopic(const HttpRequest& request, const Identify& identify, Response& response);
  Task<void> StreamEvents(const HttpRequest& request, const Identify& identify,
                          const std::string& address, Response& response);
  kj::Own<kj::AsyncOutputStream> BeginEvents(const HttpRequest& request, Response& response);
  void SetHeadersForScripts(const HttpRequest& request, kj::HttpHeaders& headers);
  std::optional<HttpReply> WhyNotFromPage(kj::StringPtr url, const kj::HttpHeaders& headers) const;
  // Says whether scripts of this web site may send requests.
  bool Allows(const std::string& origin) const;
  // Says whether the script that sends this request may do so.
  bool Allows(const HttpRequest& request);
  kj::Promise<void> Send(const HttpRequest& request, HttpReply reply, Response& response);

  kj::Promise<void> handleClientProtocolError(kj::HttpHeaders::ProtocolError error,
                                              Response& response) override;
  kj::Promise<void> handleApplicationError(kj::Exception error,
                                           kj::Maybe<Response&> response) override;

  bool shouldClose() override { return closes_; }

  Host& host_;
  JsonCalls& calls_;
  NodePages& pages_;
  const HttpOptions options_;
  const HttpNames names_;
  HttpTraffic traffic_;
  HttpTopics topics_;
  HttpPages* const more_;
  // Arguments of the current call of Serve(). `server_` passes them to the new Connection object.
  const Identify* identify_ = nullptr;
  std::string address_;
  bool closes_ = false;  // The connection must be closed after the answer that is being sent.
  kj::HttpServer server_;
};

}  // namespace troupe
