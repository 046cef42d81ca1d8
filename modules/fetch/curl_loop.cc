#include "troupe/fetch/curl_loop.h"

#include <sys/socket.h>
#include <unistd.h>

#include <climits>

#include "kj/debug.h"

namespace troupe {
namespace {

CURLM* NewMulti() {
  static const CURLcode initialized = curl_global_init(CURL_GLOBAL_DEFAULT);
  CURLM* const multi = initialized == CURLE_OK ? curl_multi_init() : nullptr;
  KJ_REQUIRE(multi != nullptr, "libcurl cannot start", curl_easy_strerror(initialized));
  return multi;
}

}  // namespace

class CurlLoop::Running {
 public:
  Running(kj::PromiseFulfiller<CURLcode>& ended, CurlLoop& loop, CURL* easy)
      : loop_(loop), easy_(easy) {
    curl_easy_setopt(easy, CURLOPT_PRIVATE, &ended);
    curl_easy_setopt(easy, CURLOPT_CLOSESOCKETFUNCTION, &OnClose);
    curl_easy_setopt(easy, CURLOPT_CLOSESOCKETDATA, &loop);
    const CURLMcode added = curl_multi_add_handle(loop.multi_.get(), easy);
    KJ_REQUIRE(added == CURLM_OK, "libcurl takes no transfer", curl_multi_strerror(added));
    // This limit also counts the connections that are in use.
    curl_multi_setopt(loop.multi_.get(), CURLMOPT_MAXCONNECTS,
                      static_cast<long>(++loop.running_ + loop.idle_max_));
  }
  ~Running() {
    --loop_.running_;
    curl_multi_remove_handle(loop_.multi_.get(), easy_);
  }
  KJ_DISALLOW_COPY(Running);

 private:
  CurlLoop& loop_;
  CURL* const easy_;
};

CurlLoop::CurlLoop(Host& host, size_t idle_connections_max)
    : host_(host),
      idle_max_(idle_connections_max),
      keeping_time_(KeepTime().eagerlyEvaluate(nullptr)),
      multi_(NewMulti(), &curl_multi_cleanup) {
  curl_multi_setopt(multi_.get(), CURLMOPT_SOCKETFUNCTION, &OnSocketWanted);
  curl_multi_setopt(multi_.get(), CURLMOPT_SOCKETDATA, this);
  curl_multi_setopt(multi_.get(), CURLMOPT_TIMERFUNCTION, &OnTimeWanted);
  curl_multi_setopt(multi_.get(), CURLMOPT_TIMERDATA, this);
}

CurlLoop::~CurlLoop() noexcept(false) = default;

kj::Promise<CURLcode> CurlLoop::Run(CURL* easy) {
  return kj::newAdaptedPromise<CURLcode, Running>(*this, easy);
}

int CurlLoop::OnSocketWanted(CURL*, curl_socket_t socket, int what, void* self, void*) {
  auto& loop = *static_cast<CurlLoop*>(self);
  loop.idle_.erase(socket);
  if (what == CURL_POLL_REMOVE) {
    loop.watches_.erase(socket);
    return 0;
  }
  // No exception may pass through libcurl. An error here would abort all transfers, so only the one
  // that has this socket is left to its timeout.
  (void)kj::runCatchingExceptions([&] {
    kj::Own<SocketWatch>& watch = loop.watches_[socket];
    if (watch.get() == nullptr) watch = loop.host_.network().Watch(socket, loop);
    watch->Want({.readable = (what & CURL_POLL_IN) != 0, .writable = (what & CURL_POLL_OUT) != 0});
  });
  return 0;
}

int CurlLoop::OnTimeWanted(CURLM*, long milliseconds, void* self) {
  auto& loop = *static_cast<CurlLoop*>(self);
  loop.due_.reset();
  if (milliseconds >= 0) loop.due_ = loop.host_.timer().now() + milliseconds * kj::MILLISECONDS;
  loop.due_has_changed_->fulfill();
  return 0;
}

int CurlLoop::OnClose(void* self, curl_socket_t socket) {
  auto& loop = *static_cast<CurlLoop*>(self);
  loop.idle_.erase(socket);
  loop.watches_.erase(socket);
  return ::close(socket);
}

// libcurl 7 takes what a service sends on an idle connection for the answer to the next request. So
// OnSocket() ends such a connection, which libcurl then notices.
void CurlLoop::WatchIdle(CURL* ended) {
  curl_socket_t socket = CURL_SOCKET_BAD;
  curl_easy_getinfo(ended, CURLINFO_ACTIVESOCKET, &socket);
  if (socket == CURL_SOCKET_BAD || watches_.contains(socket) || idle_.contains(socket)) return;
  (idle_[socket] = host_.network().Watch(socket, *this))->Want({.readable = true});
}

void CurlLoop::OnSocket(int socket, SocketEvents events) {
  if (idle_.erase(socket) > 0) {
    ::shutdown(socket, SHUT_RDWR);
    (void)::recv(socket, nullptr, INT_MAX, MSG_TRUNC | MSG_DONTWAIT);  // Discards the bytes.
    return;
  }
  Act(socket, (events.readable ? CURL_CSELECT_IN : 0) | (events.writable ? CURL_CSELECT_OUT : 0));
}

kj::Promise<void> CurlLoop::KeepTime() {
  auto changed = kj::newPromiseAndFulfiller<void>();
  due_has_changed_ = kj::mv(changed.fulfiller);
  kj::Promise<void> wake = kj::mv(changed.promise);
  if (due_) wake = wake.exclusiveJoin(host_.timer().atTime(*due_));
  return wake.then([this] {
    if (due_ && *due_ <= host_.timer().now()) {
      due_.reset();
      Act(CURL_SOCKET_TIMEOUT, 0);
    }
    return KeepTime();
  });
}

void CurlLoop::Act(curl_socket_t socket, int events) {
  int count = 0;
  curl_multi_socket_action(multi_.get(), socket, events, &count);
  while (const CURLMsg* const ended = curl_multi_info_read(multi_.get(), &count)) {
    WatchIdle(ended->easy_handle);
    void* waiter = nullptr;
    curl_easy_getinfo(ended->easy_handle, CURLINFO_PRIVATE, &waiter);
    static_cast<kj::PromiseFulfiller<CURLcode>*>(waiter)->fulfill(CURLcode{ended->data.result});
  }
}

}  // namespace troupe
