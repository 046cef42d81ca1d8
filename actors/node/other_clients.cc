#include "troupe/actors/node/other_clients.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/authorization.h"
#include "troupe/actors/node/client_identity.h"
#include "troupe/actors/node/gateway.h"
#include "troupe/rpc/link.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr auto kFirstByteLimit = 5 * kj::SECONDS;
constexpr auto kAnswerLimit = 5 * kj::SECONDS;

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

// Calls `ask` with a callback. Resolves to what the callback gets. Rejects with OVERLOADED if it is
// not called within kAnswerLimit.
template <typename T, typename Ask>
kj::Promise<T> Answer(Host& host, Ask ask) {
  auto paf = kj::newPromiseAndFulfiller<T>();
  ask([fulfiller = kj::mv(paf.fulfiller)](T answer) mutable {
    fulfiller->fulfill(std::move(answer));
  });
  return host.timer().timeoutAfter(kAnswerLimit, kj::mv(paf.promise));
}

}  // namespace

void OtherClients::Accept(kj::Own<DetachedStream> stream, std::string peer_address,
                          std::string first_bytes, kj::Own<CallOrigin> origin) {
  auto& network = self_.host.network();
  const char first = first_bytes.empty() ? '\0' : first_bytes.front();
  auto socket = network.Attach(kj::mv(stream));
  const uint64_t file = FileBudget::DescriptorOf(*socket);
  auto attached = PrefixedStream(std::move(first_bytes), kj::mv(socket));
  if (!network.encrypts()) {
    return Serve({kj::mv(attached), "", false}, file, first, peer_address, kj::mv(origin));
  }
  self_.tasks.add(
      newcomers_.Run(peer_address, Open(self_.host, kj::mv(attached)))
          .then(
              [this, file, peer_address, origin = kj::mv(origin)](Opened&& opened) mutable {
                Serve(kj::mv(opened.connection), file, opened.first, peer_address, kj::mv(origin));
              },
              [this, peer_address](kj::Exception&& e) { refusals_.Add(peer_address, Words(e)); }));
}

void OtherClients::Serve(Encrypted connection, uint64_t file, char first,
                         const std::string& peer_address, kj::Own<CallOrigin> origin) {
  const std::string address = CountedPart(peer_address);
  if (const auto why = WhyFull(file, address); !why.empty()) {
    return Refuse(kj::mv(connection), IsHttp(first), why);
  }
  const ClientIdentity identity(connection.peer, self_.registry);
  auto served =
      IsHttp(first)
          ? Http(kj::mv(origin))
                .Serve(
                    kj::mv(connection.stream),
                    [identity](const CallMetadata& sent) { return identity.Complete(sent); },
                    address)
          : ServeGateway(kj::mv(connection.stream), self_.host.timer(), self_.buffers,
                         kj::mv(origin), identity.Complete({}), [this] { return self_.map; });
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
      is_http ? SendAndClose(self_.host.timer(), kj::mv(connection.stream), BusyText(why))
              : RefuseGateway(kj::mv(connection.stream), self_.host.timer(), self_.buffers, why);
  ++refusing_;
  self_.tasks.add(told.attach(kj::defer([this] { --refusing_; })));
}

HttpGateway& OtherClients::Http(kj::Own<CallOrigin> origin) {
  if (http_ == nullptr) {
    calls_ = std::make_unique<JsonCalls>(
        kj::mv(origin), [this] { return self_.map; }, &self_.registry);
    NodePages& pages = *this;
    http_ = std::make_unique<HttpGateway>(self_.host, *calls_, pages, self_.buffers,
                                          self_.options.http);
  }
  return *http_;
}

kj::Promise<std::string> OtherClients::Metrics() {
  return Answer<std::string>(
      self_.host, [this](auto done) { self_.control.Metrics(self_.options.index, kj::mv(done)); });
}

kj::Promise<FoundActors> OtherClients::FindActors(ActorQuery query) {
  return Answer<FoundActors>(self_.host, [&](auto done) {
    self_.control.Find(self_.options.index, std::move(query), kj::mv(done));
  });
}

std::string OtherClients::WhyNoState(const CallMetadata& caller, const HostedType& type) {
  const WorkerOptions& options = self_.options;
  if (options.why_no_operator != nullptr) {
    return options.why_no_operator(std::string(caller.Find(kCertificate)));
  }
  return options.http.why_no_state == nullptr ? "" : options.http.why_no_state(caller, type);
}

kj::Promise<std::string> OtherClients::WhyNotReady() {
  return Answer<std::string>(
             self_.host,
             [this](auto done) { self_.control.WhyNotReady(self_.options.index, kj::mv(done)); })
      .catch_([](kj::Exception&&) -> std::string { return "this node is too busy to answer"; });
}

}  // namespace troupe
