// Looks up each name on a thread of its own. getaddrinfo(3) may block for half a minute, and cannot
// be stopped. In a pool, a few such names would hold up all others, and in libuv's pool the node's
// files, too. Callers limit how many look-ups they have under way.
#include <netdb.h>

#include <algorithm>
#include <memory>
#include <mutex>
#include <system_error>
#include <thread>
#include <utility>

#include "troupe/runtime/os/uv_sockets.h"
#include "troupe/runtime/thread_name.h"

namespace troupe {

namespace {

using Addresses = std::vector<std::string>;

Addresses GetAddresses(const std::string& name, const std::string& service) {
  addrinfo hints = {};
  hints.ai_socktype = SOCK_STREAM;
  addrinfo* list = nullptr;
  if (::getaddrinfo(name.c_str(), service.c_str(), &hints, &list) != 0) return {};
  const std::unique_ptr<addrinfo, void (*)(addrinfo*)> owned(list, &::freeaddrinfo);
  Addresses found;
  for (addrinfo* i = list; i != nullptr; i = i->ai_next) {
    std::string text = SocketAddress(i->ai_addr, i->ai_addrlen).ToString();
    if (std::find(found.begin(), found.end(), text) == found.end()) found.push_back(text);
  }
  return found;
}

class ResolveOp {
 public:
  ResolveOp(kj::PromiseFulfiller<Addresses>& result, Inbox& inbox, const std::string& name,
            const std::string& service)
      : shared_(std::make_shared<Shared>()) {
    shared_->result = &result;
    try {
      std::thread(&Run, shared_, &inbox, name, service).detach();
    } catch (const std::system_error&) {  // The system has no thread left.
      result.fulfill(Addresses());
    }
  }
  ~ResolveOp() {
    const std::lock_guard lock(shared_->mutex);
    shared_->result = nullptr;
  }

 private:
  struct Shared {
    std::mutex mutex;
    // Null when nobody waits any more. Only the loop changes it, and holds the lock for that.
    kj::PromiseFulfiller<Addresses>* result = nullptr;
  };

  static void Run(std::shared_ptr<Shared> shared, Inbox* inbox, const std::string& name,
                  const std::string& service) {
    SetThreadName("resolve");
    Addresses found = GetAddresses(name, service);
    // The inbox outlives the ResolveOp, whose destructor needs this lock.
    const std::lock_guard lock(shared->mutex);
    if (shared->result == nullptr) return;
    inbox->PostControl([shared, found = std::move(found)]() mutable {
      if (shared->result != nullptr) shared->result->fulfill(std::move(found));
    });
  }

  const std::shared_ptr<Shared> shared_;
};

}  // namespace

kj::Promise<Addresses> UvResolve(UvEventPort& port, std::string name_and_port) {
  if (SocketAddress::Parse(name_and_port).ok()) return Addresses{std::move(name_and_port)};
  name_and_port = WithoutDnsPrefix(std::move(name_and_port));
  const size_t colon = name_and_port.rfind(':');
  if (colon == 0 || colon == std::string::npos) return Addresses();
  return kj::newAdaptedPromise<Addresses, ResolveOp>(port.inbox(), name_and_port.substr(0, colon),
                                                     name_and_port.substr(colon + 1));
}

}  // namespace troupe
