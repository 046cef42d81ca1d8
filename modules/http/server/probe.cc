#include "troupe/http/server/probe.h"

#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kj/compat/http.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kProbeLimit = absl::Seconds(5);

// Returns the address at which this machine can reach a node that listens on `listen`. If the node
// listens on all addresses, this is the loopback address.
std::string AddressHere(const std::string& listen) {
  const std::string port = listen.substr(listen.rfind(':'));
  if (listen.starts_with("0.0.0.0:")) return absl::StrCat("127.0.0.1", port);
  return listen.starts_with("[::]:") ? absl::StrCat("[::1]", port) : listen;
}

Task<bool> AskPage(Host& host, std::string address, std::string page) {
  auto dialing = host.network().Dial(address, kProbeLimit);
  auto dialed = co_await dialing;
  if (dialed.outcome != DialOutcome::kConnected) co_await Fail(Failed(dialed.detail));
  auto stream = kj::mv(dialed.stream);
  if (host.network().encrypts()) {
    auto encrypting = host.network().Encrypt(kj::mv(stream), Side::kDialed);
    auto encrypted = co_await encrypting;
    stream = kj::mv(encrypted.stream);
  }
  const kj::HttpHeaderTable table;
  kj::HttpHeaders headers(table);
  headers.set(kj::HttpHeaderId::HOST, kj::heapString(address.c_str()));
  auto client = kj::newHttpClient(table, *stream);
  auto sent = client->request(kj::HttpMethod::GET, absl::StrCat("/", page).c_str(), headers);
  auto response = co_await sent.response;
  auto reading = response.body->readAllText();
  const kj::String text = co_await reading;
  if (response.statusCode != 200) std::cerr << text.cStr() << std::endl;
  co_return response.statusCode == 200;
}

}  // namespace

kj::Promise<bool> Probe(Host& host, std::string listen, std::string page) {
  const std::string address = AddressHere(listen);
  return host.timer()
      .timeoutAfter(ToKj(kProbeLimit), AskPage(host, address, std::move(page)).AsPromise())
      .catch_([address](kj::Exception&& e) {
        std::cerr << "the node at " << address << " does not answer: " << Words(e) << std::endl;
        return false;
      });
}

}  // namespace troupe
