// CurlLoop: runs libcurl's transfers on an event loop, by its multi interface, and keeps their
// connections for later ones.
//
// Use it only on the event loop of its Host, whose network must be real.
#pragma once

#include <curl/curl.h>

#include <cstddef>
#include <map>
#include <memory>
#include <optional>

#include "kj/async.h"
#include "troupe/runtime/host.h"

namespace troupe {

class CurlLoop final : private SocketWatch::Observer {
 public:
  CurlLoop(Host& host, size_t idle_connections_max);
  ~CurlLoop() noexcept(false);
  KJ_DISALLOW_COPY(CurlLoop);

  // Resolves when the transfer has ended. Dropping the promise aborts it. `easy` and this object
  // must outlive the promise.
  kj::Promise<CURLcode> Run(CURL* easy);

 private:
  class Running;

  static int OnSocketWanted(CURL*, curl_socket_t socket, int what, void* self, void*);
  static int OnTimeWanted(CURLM*, long milliseconds, void* self);
  static int OnClose(void* self, curl_socket_t socket);
  void WatchIdle(CURL* ended);
  void OnSocket(int socket, SocketEvents events) override;
  kj::Promise<void> KeepTime();
  void Act(curl_socket_t socket, int events);

  Host& host_;
  const size_t idle_max_;
  size_t running_ = 0;
  std::map<curl_socket_t, kj::Own<SocketWatch>> watches_;
  std::map<curl_socket_t, kj::Own<SocketWatch>> idle_;
  std::optional<kj::TimePoint> due_;
  kj::Own<kj::PromiseFulfiller<void>> due_has_changed_;
  kj::Promise<void> keeping_time_;
  // It comes last, because its end calls OnSocketWanted() and OnClose().
  const std::unique_ptr<CURLM, decltype(&curl_multi_cleanup)> multi_;
};

}  // namespace troupe
