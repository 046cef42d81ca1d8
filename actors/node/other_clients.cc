#include "troupe/actors/node/other_clients.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/node/client_identity.h"
#include "troupe/actors/node/gateway.h"
#include "troupe/rpc/link.h"
#include "troupe/runtime/exception_words.h"

namespace troupe {
namespace {

constexpr auto kFirstByteLimit = 5 * kj::SECONDS;

// An HTTP request begins with the name of its method. The first byte of a Cap'n Proto message is
// the number of its segments minus one, which is much lower than the code of 'A'.
bool IsHttp(char first) { return first >= 'A' && first <= 'Z'; }

struct Opened {
  Encrypted connection;
  char first = 0;
};

// Encrypts a connection, and reads its first byte.
kj::Promise<Opened> Open(Host& host, kj::Own<kj::AsyncIoStream> stream) {
  return EncryptAccepted(host, kj::mv(stream)).then([&host](Encrypted&& connection) {
    auto first = kj::heap<char>();
    auto& stream = *connection.stream;
    auto read = stream.read(first.get(), 1)
                    .then([first = kj::mv(first), connection = kj::mv(connection)]() mutable {
                      connection.stream =
                          PrefixedStream(std::string(1, *first), kj::mv(connection.stream));
                      return Opened{kj::mv(connection), *first};
                    });
    return host.timer().timeoutAfter(kFirstByteLimit, kj::mv(read));
  });
}

}  // namespace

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
  self_.tasks.add(
      newcomers_.Run(peer_address, Open(self_.host, kj::mv(attached)))
          .then(
              [this, file, peer_address](Opened&& opened) {
                Serve(kj::mv(opened.connection), file, opened.first, peer_address);
              },
              [this, peer_address](kj::Exception&& e) { refusals_.Add(peer_address, Words(e)); }));
}

void OtherClients::Serve(Encrypted connection, uint64_t file, char first,
                         const std::string& peer_address) {
  const std::string address = CountedPart(peer_address);
  if (const auto why = WhyFull(file, address); !why.empty()) {
    return Refuse(kj::mv(connection), IsHttp(first), why);
  }
  const ClientIdentity identity(connection.peer, self_.registry);
  auto served = IsHttp(first)
                    ? Server().Serve(kj::mv(connection.stream), identity, address)
                    : ServeGateway(kj::mv(connection.stream), self_.host.timer(), self_.buffers,
                                   origin_(), identity.Complete({}), [this] { return self_.map; });
  ++open_;
  open_of_.Add(address);
  self_.tasks.add(served.attach(kj::defer([this, address] {
    --open_;
    open_of_.Remove(address);
  })));
}

// Returns why this worker takes no further connection from `address`. Empty if it does.
std::string OtherClients::WhyFull(uint64_t file, const std::string& address) const {
  const auto& limits = self_.options.limits;
  const size_t of_address = open_of_.Of(address);
  if (const auto why = limits.files.WhyNoClient(file, of_address); !why.empty()) {
    return absl::StrCat("node ", self_.introduction.node, " ", why);
  }
  const size_t most = std::min(limits.gateway_connections, self_.options.memory->ConnectionsMax());
  if (open_ < most && of_address < MostOfOneAddress(most)) return "";
  return absl::StrCat("worker ", self_.options.index, " of node ", self_.introduction.node, " has ",
                      open_, " Cap'n Proto and HTTP connections; at most ", most, " can be open");
}

// If too many refusals are already in progress, just closes the connection.
void OtherClients::Refuse(Encrypted connection, bool is_http, const std::string& why) {
  if (refusing_ >= self_.options.limits.hellos) return;
  auto told =
      is_http ? text_.Refuse(self_.host.timer(), kj::mv(connection.stream), why)
              : RefuseGateway(kj::mv(connection.stream), self_.host.timer(), self_.buffers, why);
  ++refusing_;
  self_.tasks.add(told.attach(kj::defer([this] { --refusing_; })));
}

TextProtocol::Server& OtherClients::Server() {
  if (server_ == nullptr) server_ = text_.StartServer(self_, origin_());
  return *server_;
}

}  // namespace troupe
