#include "troupe/actors/worker/other_clients.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/node_extension.h"
#include "troupe/actors/worker/client_identity.h"
#include "troupe/actors/worker/gateway.h"
#include "troupe/actors/worker/monitors.h"
#include "troupe/rpc/link.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/tls/strangers.h"
#include "troupe/runtime/tls/wrong_protocol.h"

namespace troupe {

void OtherClients::Accept(kj::Own<DetachedStream> stream, std::string peer_address,
                          std::string first_bytes) {
  auto& network = self_.host.network();
  const char first = first_bytes.empty() ? '\0' : first_bytes.front();
  auto socket = network.Attach(kj::mv(stream));
  const uint64_t file = FileBudget::DescriptorOf(*socket);
  auto attached = PrefixedStream(std::move(first_bytes), kj::mv(socket));
  if (!network.encrypts()) {
    return Serve({kj::mv(attached), "", false}, file, first, peer_address);
  }
  auto identified = self_.host.timer().timeoutAfter(
      ToKj(kHelloLimit), Identify(kj::mv(attached), first, peer_address).AsPromise());
  self_.tasks.add(newcomers_.Run(peer_address, kj::mv(identified))
                      .catch_([this, peer_address](kj::Exception&& e) {
                        LogRefusal(self_.host, peer_address, Words(e));
                      }));
}

// Serves the peer if it shows a certificate. Any other peer is answered as a monitor within this
// task, so that it counts among the new connections until its connection ends.
Task<void> OtherClients::Identify(kj::Own<kj::AsyncIoStream> stream, char first,
                                  std::string peer_address) {
  const uint64_t file = FileBudget::DescriptorOf(*stream);
  Encrypted connection{kj::mv(stream), ""};
  if (BeginsTls(first)) {
    auto encrypting = EncryptForAnyone(self_.host, kj::mv(connection.stream));
    auto encrypted = co_await Settled(encrypting);
    if (!encrypted.ok()) co_await Fail(kj::cp(encrypted.error()));  // Cheaper than to throw.
    connection = kj::mv(encrypted.value());
  }
  if (connection.peer.empty()) {
    auto answering =
        AnswerMonitor(self_.host.timer(), kj::mv(connection.stream), [this] { return IsReady(); });
    co_await answering;
    co_return;
  }
  auto reading = connection.stream->read(&first, 1);
  co_await reading;
  connection.stream = PrefixedStream(std::string(1, first), kj::mv(connection.stream));
  Serve(kj::mv(connection), file, first, peer_address);
}

kj::Promise<bool> OtherClients::IsReady() {
  return AskNode<bool>(self_, [](NodeSelf& node) { return node.WhyNotReady().empty(); });
}

void OtherClients::Serve(Encrypted connection, uint64_t file, char first,
                         const std::string& peer_address) {
  const std::string address = CountedPart(peer_address);
  if (const auto why = WhyFull(file, address); !why.empty()) {
    return Refuse(kj::mv(connection), BeginsHttp(first), why);
  }
  const ClientIdentity identity(connection.peer, self_.registry);
  auto served =
      BeginsHttp(first)
          ? Server().Serve(kj::mv(connection.stream), identity, address)
          : ServeGateway(kj::mv(connection.stream), self_.host.timer(), self_.buffers,
                         origin_of_one_(), identity.Complete({}), [this] { return self_.map; });
  served = served.catch_([this](kj::Exception&& e) {
    StrangerLog(self_.host).Info("connection closed", {{"reason", Words(e)}});
  });
  open_.Add(address);
  self_.tasks.add(served.attach(kj::defer([this, address] { open_.Remove(address); })));
}

// Returns why this worker takes no further connection from `address`. Empty if it does.
std::string OtherClients::WhyFull(uint64_t file, const std::string& address) const {
  const auto& limits = self_.options.limits;
  const size_t of_address = open_.Of(address);
  if (const auto why = limits.files.WhyNoClient(file, of_address); !why.empty()) {
    return absl::StrCat("node ", self_.introduction.node, " ", why);
  }
  const size_t most = std::min(limits.gateway_connections, self_.options.memory->ConnectionsMax());
  if (open_.total() < most && of_address < MostOfOneAddress(most)) return "";
  return absl::StrCat("worker ", self_.options.index, " of node ", self_.introduction.node, " has ",
                      open_.total(), " Cap'n Proto and HTTP connections; at most ", most,
                      " can be open");
}

// If too many refusals are already in progress, just closes the connection.
void OtherClients::Refuse(Encrypted connection, bool is_http, const std::string& why) {
  if (refusing_ >= self_.options.limits.hellos) return;
  auto told =
      is_http ? text_.Refuse(self_.host.timer(), kj::mv(connection.stream), why)
              : RefuseGateway(kj::mv(connection.stream), self_.host.timer(), self_.buffers, why);
  told = told.catch_([](kj::Exception&&) {});  // The client is gone already.
  ++refusing_;
  self_.tasks.add(told.attach(kj::defer([this] { --refusing_; })));
}

TextProtocol::Server& OtherClients::Server() {
  if (server_ == nullptr) server_ = text_.StartServer(self_, origin_());
  return *server_;
}

}  // namespace troupe
