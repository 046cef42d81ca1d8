#include "troupe/actors/worker/gateway.h"

#include <sys/mman.h>
#include <unistd.h>

#include <algorithm>
#include <string>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "capnp/rpc-twoparty.h"
#include "troupe/actors/calls/plain_client.h"
#include "troupe/actors/gateway.capnp.h"
#include "troupe/actors/ref.h"
#include "troupe/rpc/payload.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr auto kRefusalTime = 1 * kj::SECONDS;
// Limits for one client: the size of its unanswered calls, and the size and number of the answers
// that it has not read. While a client exceeds one of these limits, the node reads no more data
// from its connection. A waiting call takes much more memory than its parameters, so the limit for
// calls is low. (A single larger call is still possible.)
constexpr size_t kCallBytesUnanswered = 1 << 20;
constexpr size_t kAnswerBytesUnread = 4 << 20;
constexpr size_t kAnswersUnread = 1024;
constexpr size_t kReadAtOnceBytes = PeerBuffers::kUncountedBytes;
constexpr auto kLookAgain = 20 * kj::MILLISECONDS;
constexpr auto kUnreadLimit = 30 * kj::SECONDS;

// Makes the calls of one client. Adds the client's credentials to each call, also to calls through
// refs that the client has received in results.
class GatewayCalls final : public CallOrigin {
 public:
  GatewayCalls(kj::Own<CallOrigin> origin, const CallMetadata& credentials)
      : origin_(kj::mv(origin)), credentials_(credentials.With(kPlainClient, "true")) {}

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    SendOptions own = options;
    own.metadata = credentials_.And(options.metadata);
    return origin_->Call(target, interface_id, method_id, std::move(params), own);
  }
  kj::Promise<Payload> Refuse(kj::Exception&& why) override { return origin_->Refuse(kj::mv(why)); }

 private:
  kj::Own<CallOrigin> origin_;
  const CallMetadata credentials_;
};

class NodeServer final : public gateway::Node::Server {
 public:
  NodeServer(kj::Own<CallOrigin> origin, const CallMetadata& credentials,
             kj::Function<SharedMap()> map)
      : origin_(kj::refcounted<GatewayCalls>(kj::mv(origin), credentials)), map_(kj::mv(map)) {}

  kj::Promise<void> actor(ActorContext call) override {
    const uint64_t type = call.getParams().getType();
    const auto key = call.getParams().getKey();
    const SharedMap map = map_();
    if (map == nullptr) return Overloaded("this node is not in a cluster yet; try again soon");
    if (map->FindType(type) == nullptr) {
      return Unimplemented(
          absl::StrCat("no actor type with id ", absl::Hex(type),
                       " is hosted by any node; hosted are: ", absl::StrJoin(Names(map), ", ")));
    }
    if (key.size() > kKeyBytesMax) {
      return Failed(absl::StrCat("the key has ", key.size(), " bytes; at most ", kKeyBytesMax,
                                 " are allowed"));
    }
    ActorId id{type, UserKey({reinterpret_cast<const char*>(key.begin()), key.size()})};
    call.getResults().setActor(ReferTo(kj::addRef(*origin_), std::move(id), {}));
    return kj::READY_NOW;
  }

  kj::Promise<void> types(TypesContext call) override {
    const auto names = Names(map_());
    auto out = call.getResults().initNames(static_cast<unsigned>(names.size()));
    for (unsigned i = 0; i < out.size(); ++i) {
      out.set(i, kj::StringPtr(names[i].c_str(), names[i].size()));
    }
    return kj::READY_NOW;
  }

 private:
  static std::vector<std::string> Names(const SharedMap& map) {
    std::vector<std::string> names;
    if (map != nullptr) {
      for (const HostedType& type : map->types) names.push_back(type.name);
    }
    std::sort(names.begin(), names.end());
    return names;
  }

  kj::Own<CallOrigin> origin_;
  kj::Function<SharedMap()> map_;
};

// Gives the whole pages of an unfilled buffer back to the system. They may be resident from their
// last use, and a peer could pin them by only announcing a large message.
void ReleasePages(void* buffer, size_t bytes) {
  const auto page = static_cast<size_t>(sysconf(_SC_PAGESIZE));
  if (std::align(page, page, buffer, bytes)) madvise(buffer, bytes - bytes % page, MADV_DONTNEED);
}

// A stream that reads only while the peer reads the answers. So a peer that never reads cannot fill
// this node's memory with answers. Counts unfinished messages and unread answers in PeerBuffers.
class FairStream final : public kj::AsyncIoStream {
 public:
  FairStream(kj::Own<kj::AsyncIoStream> stream, kj::Timer& timer, PeerBuffers& buffers)
      : stream_(kj::mv(stream)), timer_(timer), in_(buffers), out_(buffers) {}
  kj::Promise<void> Ended() { return in_.Ended().exclusiveJoin(out_.Ended()); }
  // Must be called before the first read. `network` must exist as long as this stream is read.
  void Watch(capnp::TwoPartyVatNetwork& network) { network_ = &network; }

  kj::Promise<size_t> tryRead(void* buffer, size_t least, size_t most) override {
    if (least > kReadAtOnceBytes) ReleasePages(buffer, least);
    if (!IsFull()) return ReadOn(static_cast<kj::byte*>(buffer), 0, least, most);
    if (network_->getOutgoingMessageWaitTime() > kUnreadLimit) {
      return Disconnected("the client does not read its answers");
    }
    return timer_.afterDelay(kLookAgain).then([this, buffer, least, most] {
      return tryRead(buffer, least, most);
    });
  }
  kj::Promise<void> write(const void* buffer, size_t size) override {
    return Counted(stream_->write(buffer, size));
  }
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) override {
    return Counted(stream_->write(pieces));
  }
  kj::Promise<void> whenWriteDisconnected() override { return stream_->whenWriteDisconnected(); }
  void shutdownWrite() override { stream_->shutdownWrite(); }

 private:
  // Cap'n Proto asks for a whole message at once. This function reads it in parts, so that only the
  // bytes that have arrived are counted.
  kj::Promise<size_t> ReadOn(kj::byte* buffer, size_t done, size_t least, size_t most) {
    in_.Hold(done);
    if (least <= kReadAtOnceBytes) return stream_->tryRead(buffer, least, most);
    const size_t part = std::min(least - done, kReadAtOnceBytes);
    return stream_->tryRead(buffer + done, part, most - done)
        .then([this, buffer, done, part, least, most](size_t bytes) -> kj::Promise<size_t> {
          if (bytes >= part && done + bytes < least)
            return ReadOn(buffer, done + bytes, least, most);
          in_.Hold(0);
          return done + bytes;
        });
  }
  kj::Promise<void> Counted(kj::Promise<void> write) {
    return write.exclusiveJoin(CountUnread()).then([this] { out_.Hold(0); });
  }
  // More answers can be queued while a write waits, and Cap'n Proto does not report them.
  kj::Promise<void> CountUnread() {
    out_.Hold(network_->getCurrentQueueSize());
    return timer_.afterDelay(kLookAgain).then([this] { return CountUnread(); });
  }
  bool IsFull() {
    return network_->getCurrentQueueSize() > kAnswerBytesUnread ||
           network_->getCurrentQueueCount() > kAnswersUnread;
  }

  kj::Own<kj::AsyncIoStream> stream_;
  kj::Timer& timer_;
  PeerBuffers::Transfer in_, out_;
  capnp::TwoPartyVatNetwork* network_ = nullptr;
};

kj::Promise<void> Serve(kj::Own<kj::AsyncIoStream> connection, kj::Timer& timer,
                        PeerBuffers& buffers, capnp::Capability::Client bootstrap,
                        kj::Promise<void> end) {
  auto stream = kj::heap<FairStream>(kj::mv(connection), timer, buffers);
  end = end.exclusiveJoin(stream->Ended());
  auto network = kj::heap<capnp::TwoPartyVatNetwork>(*stream, capnp::rpc::twoparty::Side::SERVER);
  stream->Watch(*network);
  auto system = kj::heap(capnp::makeRpcServer(*network, kj::mv(bootstrap)));
  system->setFlowLimit(kCallBytesUnanswered / sizeof(capnp::word));
  auto gone = network->onDisconnect().exclusiveJoin(kj::mv(end));
  // Attach these objects one by one, so that they are destroyed in this order. A single attach()
  // would destroy them in the reverse order.
  return gone.attach(kj::mv(system)).attach(kj::mv(network)).attach(kj::mv(stream));
}

// Answers every request with an error. Used instead of a NodeServer if this node cannot serve more
// clients.
class FullServer final : public gateway::Node::Server {
 public:
  explicit FullServer(std::string reason) : reason_(std::move(reason)) {}
  kj::Promise<void> actor(ActorContext) override { return Overloaded(reason_); }
  kj::Promise<void> types(TypesContext) override { return Overloaded(reason_); }

 private:
  const std::string reason_;
};

}  // namespace

kj::Promise<void> ServeGateway(kj::Own<kj::AsyncIoStream> stream, kj::Timer& timer,
                               PeerBuffers& buffers, kj::Own<CallOrigin> origin,
                               CallMetadata metadata, kj::Function<SharedMap()> map) {
  return Serve(kj::mv(stream), timer, buffers,
               kj::heap<NodeServer>(kj::mv(origin), std::move(metadata), kj::mv(map)),
               kj::NEVER_DONE);
}

kj::Promise<void> RefuseGateway(kj::Own<kj::AsyncIoStream> stream, kj::Timer& timer,
                                PeerBuffers& buffers, std::string reason) {
  return Serve(kj::mv(stream), timer, buffers, kj::heap<FullServer>(std::move(reason)),
               timer.afterDelay(kRefusalTime));
}

}  // namespace troupe
