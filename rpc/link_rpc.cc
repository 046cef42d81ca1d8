#include "troupe/rpc/link_rpc.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "capnp/rpc-twoparty.h"
#include "capnp/rpc.capnp.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {

using RpcMessage = capnp::rpc::Message;
using VatId = capnp::rpc::twoparty::VatId;

// Passes messages between the stream and the RpcSystem, whose calls may outlive the stream.
//
// An RpcSystem has no limits of its own. But its tables of questions and answers are indexed by the
// id of the question, and its other tables grow only by capabilities. So this class bounds the ids,
// and lets no capability pass except the one that is served.
class LinkRpc::Connection final : public capnp::TwoPartyVatNetworkBase::Connection,
                                  public kj::Refcounted {
 public:
  explicit Connection(FrameStream& stream) : stream_(&stream) {}
  void Serve(uint32_t calls_max) { id_max_ = calls_max; }  // The bootstrap takes an id, too.
  void Close() { stream_ = nullptr; }

  void Take(Frame& frame) {
    const auto message = frame.header<RpcMessage>();
    const char* fault = id_max_ ? FaultOfCaller(message) : FaultOfCallee(message);
    if (stream_ == nullptr) fault = "a message after the end of RPC";
    if (fault != nullptr) Throw(Failed(absl::StrCat("the peer sent ", fault)));
    auto taken = kj::newPromiseAndFulfiller<void>();
    stream_->PauseUntil(kj::mv(taken.promise));
    taken_ = kj::mv(taken.fulfiller);
    next_ = kj::heap<Incoming>(frame);
    if (reader_.get() != nullptr) reader_->fulfill(kj::mv(next_));
  }

 private:
  using Received = kj::Maybe<kj::Own<capnp::IncomingRpcMessage>>;

  struct Incoming final : capnp::IncomingRpcMessage {
    explicit Incoming(const Frame& from) : frame(from.Keep()) {}
    capnp::AnyPointer::Reader getBody() override { return frame->header<capnp::AnyPointer>(); }
    size_t sizeInWords() override { return 0; }  // Only a flow limit needs it, and none is set.
    kj::Own<Frame> frame;
  };
  struct Outgoing final : capnp::OutgoingRpcMessage {
    Outgoing(Connection& on, unsigned words) : connection(kj::addRef(on)), message(words) {}
    capnp::AnyPointer::Builder getBody() override { return message.getRoot<capnp::AnyPointer>(); }
    size_t sizeInWords() override { return message.sizeInWords(); }
    void send() override { connection->Send(message); }
    kj::Own<Connection> connection;
    capnp::MallocMessageBuilder message;
  };

  // These two return what is wrong with a message of the peer, or null.
  const char* FaultOfCaller(RpcMessage::Reader message) {
    if (message.isFinish() || message.isRelease()) return nullptr;
    if (message.isBootstrap()) {
      bootstrap_open_ = true;
      return message.getBootstrap().getQuestionId() == 0 ? nullptr : "a second bootstrap";
    }
    if (!message.isCall()) return "an RPC message that is not for a callee";
    const auto call = message.getCall();
    if (call.getQuestionId() > *id_max_) return "more calls than may be open on this link";
    if (call.getQuestionId() == 0) bootstrap_open_ = false;
    if (call.getParams().getCapTable().size() > 0) return "a capability";
    if (!call.getSendResultsTo().isCaller()) return "a tail call";
    if (!call.getTarget().isPromisedAnswer()) return nullptr;
    const auto target = call.getTarget().getPromisedAnswer();
    const bool served =
        bootstrap_open_ && target.getQuestionId() == 0 && target.getTransform().size() == 0;
    return served ? nullptr : "a call to the results of another call";
  }
  static const char* FaultOfCallee(RpcMessage::Reader message) {
    if (!message.isReturn()) return "an RPC message that is not for a caller";
    const auto answer = message.getReturn();
    if (answer.isException() &&
        answer.getException().getType() > capnp::rpc::Exception::Type::UNIMPLEMENTED) {
      return "an unknown type of error";
    }
    if (!answer.isResults()) return nullptr;
    const auto table = answer.getResults().getCapTable();
    const bool served = answer.getAnswerId() == 0 && table.size() == 1 && table[0].isSenderHosted();
    return table.size() == 0 || served ? nullptr : "a capability";
  }

  void Send(capnp::MessageBuilder& builder) {
    if (stream_ == nullptr) return;
    const auto message = builder.getRoot<RpcMessage>().asReader();
    if (message.isAbort()) {  // The RpcSystem refuses the peer's last message. The link ends.
      if (taken_.get() != nullptr) taken_->reject(Failed(message.getAbort().getReason().cStr()));
      return Close();
    }
    // A call keeps its id until the peer answers, even after its time is up.
    if (message.isCall() && message.getCall().getQuestionId() > kRpcCallsMax) {
      Throw(Overloaded("too many control calls under way"));
    }
    stream_->Send(wire::KIND_RPC, builder);
  }

  VatId::Reader getPeerVatId() override { return {}; }
  kj::Own<capnp::OutgoingRpcMessage> newOutgoingMessage(unsigned words) override {
    constexpr unsigned kUsualWords = 64;
    return kj::heap<Outgoing>(*this, words == 0 ? kUsualWords : words);
  }
  kj::Promise<Received> receiveIncomingMessage() override {
    if (next_.get() != nullptr) return Received(kj::mv(next_));
    if (taken_.get() != nullptr) taken_->fulfill();
    auto next = kj::newPromiseAndFulfiller<Received>();
    reader_ = kj::mv(next.fulfiller);
    return kj::mv(next.promise);
  }
  kj::Promise<void> shutdown() override { return kj::READY_NOW; }

  FrameStream* stream_;                      // Null after the end.
  std::optional<uint32_t> id_max_;           // Set on the side that serves.
  bool bootstrap_open_ = false;              // Whether question 0 of the peer is its bootstrap.
  kj::Own<capnp::IncomingRpcMessage> next_;  // A message that the RpcSystem has not read yet.
  kj::Own<kj::PromiseFulfiller<Received>> reader_;
  kj::Own<kj::PromiseFulfiller<void>> taken_;  // Lets the stream go on.
};

// Wraps the served object, and cancels its methods when the link ends. An RpcSystem would let
// methods begin and go on after its own end, when the things that they use may be gone.
class LinkRpc::Gate final : public capnp::Capability::Server {
 public:
  explicit Gate(kj::Own<Server> server) : server_(kj::mv(server)) {}
  void Close() {
    running_.cancel(Ended());
    server_ = nullptr;
  }

  DispatchCallResult dispatchCall(
      uint64_t interface_id, uint16_t method_id,
      capnp::CallContext<capnp::AnyPointer, capnp::AnyPointer> context) override {
    if (server_.get() == nullptr) Throw(Ended());
    KJ_DEFER(context.releaseParams());  // The parameters keep a whole read buffer alive.
    auto result = server_->dispatchCall(interface_id, method_id, context);
    result.promise = running_.wrap(kj::mv(result.promise));
    return result;
  }

 private:
  static kj::Exception Ended() { return Disconnected("the link has ended"); }

  kj::Own<Server> server_;
  kj::Canceler running_;
};

// A network of one connection, and its RpcSystem.
class LinkRpc::Network final : public capnp::TwoPartyVatNetworkBase {
 public:
  Network(kj::Own<Connection> connection, kj::Maybe<capnp::Capability::Client> served)
      : accepts_(served != nullptr),
        connection_(kj::mv(connection)),
        system_(*this, kj::mv(served)) {}
  capnp::Capability::Client Bootstrap() { return system_.bootstrap(VatId::Reader()); }

 private:
  kj::Maybe<kj::Own<Connection>> connect(VatId::Reader) override { return kj::mv(connection_); }
  kj::Promise<kj::Own<Connection>> accept() override {
    if (std::exchange(accepts_, false)) return kj::mv(connection_);
    return kj::NEVER_DONE;
  }

  bool accepts_;
  kj::Own<Connection> connection_;
  capnp::RpcSystem<VatId> system_;
};

LinkRpc::LinkRpc(FrameStream& stream) : connection_(kj::refcounted<Connection>(stream)) {}

LinkRpc::~LinkRpc() noexcept(false) {
  connection_->Close();
  if (serves()) gate_->Close();
}

void LinkRpc::Serve(kj::Own<capnp::Capability::Server> server, uint32_t calls_max) {
  KJ_REQUIRE(network_.get() == nullptr, "a side of a link serves one object, or calls one");
  auto gate = kj::heap<Gate>(kj::mv(server));
  gate_ = gate.get();
  object_ = kj::mv(gate);
  connection_->Serve(calls_max);
  network_ = kj::heap<Network>(kj::addRef(*connection_), object_);
}

capnp::Capability::Client LinkRpc::Bootstrap() {
  KJ_REQUIRE(!serves(), "a side of a link serves one object, or calls one");
  if (network_.get() == nullptr) {
    network_ = kj::heap<Network>(kj::addRef(*connection_), nullptr);
    object_ = network_->Bootstrap();
  }
  return object_;
}

void LinkRpc::Take(Frame& frame) {
  if (network_.get() == nullptr) {
    Throw(Failed("the peer sent an RPC message that nobody has asked for"));
  }
  connection_->Take(frame);
}

// ---- Calls with deadlines

kj::Promise<void> internal::RejectAfter(Host& host, const std::string& node, absl::Duration limit) {
  return host.timer().afterDelay(ToKj(limit)).then([node, limit]() -> kj::Promise<void> {
    return Overloaded(absl::StrCat(node, " did not answer within ", absl::FormatDuration(limit)));
  });
}

kj::Exception internal::NameBrokenLink(const std::string& node, kj::Exception&& error) {
  if (error.getType() != kj::Exception::Type::DISCONNECTED) return kj::mv(error);
  return Disconnected(absl::StrCat("the link to ", node, " is down"));
}

namespace {

struct VisitedLink final : Link::Receiver {
  void OnFrame(Link& from, Frame& frame) override {
    if (frame.kind() == wire::KIND_RPC) from.rpc().Take(frame);
  }
  void OnEnd(Link& from, LinkEnd, std::string detail) override {
    end = absl::StrCat("node ", from.peer().node, " ended the link before it answered: ", detail);
  }
  kj::Own<Link> link;
  std::string end;
};

}  // namespace

kj::Promise<Visit> VisitAddress(Host& host, const Route& route, Introduction ours,
                                absl::Duration limit, kj::Function<kj::Promise<void>(Link&)> ask) {
  auto visited = kj::heap<VisitedLink>();
  auto call = [&at = *visited,
               ask = kj::mv(ask)](DialedLink&& dialed) mutable -> kj::Promise<Visit> {
    if (dialed.link.get() == nullptr)
      return Visit{dialed.outcome, dialed.refused, false, {}, dialed.detail};
    at.link = kj::mv(dialed.link);
    at.link->Start(at);
    return ask(*at.link).then([&at] {
      return Visit{DialOutcome::kConnected, {}, true, at.link->peer(), ""};
    });
  };
  auto failed = [&at = *visited](kj::Exception&& e) {
    return Visit{DialOutcome::kConnected, {}, false, {}, at.end.empty() ? Words(e) : at.end};
  };
  // This fires just after the time limit of the dial, because the dial's own error says more.
  auto late = host.timer()
                  .afterDelay(ToKj(limit) + kj::MICROSECONDS)
                  .then([address = route.address, limit] {
                    auto problem = absl::StrCat("no answer from ", address, " within ",
                                                absl::FormatDuration(limit));
                    return Visit{DialOutcome::kTimedOut, {}, false, {}, std::move(problem)};
                  });
  return DialLink(host, route, LinkKind::kControl, 0, std::move(ours), limit)
      .then(kj::mv(call))
      .catch_(kj::mv(failed))
      .exclusiveJoin(kj::mv(late))
      .attach(kj::mv(visited));
}

}  // namespace troupe
