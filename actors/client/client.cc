#include "troupe/actors/client.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/schema_links.h"
#include "troupe/actors/client/client_impl.h"
#include "troupe/actors/client/client_loop.h"
#include "troupe/actors/client/client_thread.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/setting_values.h"
#include "troupe/actors/schemas.capnp.h"
#include "troupe/membership/map/cluster_codec.h"
#include "troupe/rpc/link_rpc.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/work.h"

namespace troupe {
namespace {

constexpr absl::Duration kAskForMapEvery = absl::Milliseconds(20);
constexpr absl::Duration kLookForLinkEvery = absl::Milliseconds(5);
// How many CallScopes of one client may be open at the same time.
constexpr size_t kScopesMax = 256;

// The place of an observer, for a handle that any thread may destroy.
class TiedPlace final : public ObserverPlace {
 public:
  TiedPlace(ActorId name, std::shared_ptr<void> tie)
      : name_(std::move(name)), tie_(std::move(tie)) {}
  const ActorId& name() const override { return name_; }
  void End() override { tie_ = nullptr; }

 private:
  const ActorId name_;
  std::shared_ptr<void> tie_;
};

}  // namespace

class Client::Impl::ClientOrigin final : public CallOrigin {
 public:
  explicit ClientOrigin(Impl& client) : client_(&client) {}

  void End() { client_ = nullptr; }  // Refs may outlive their client.
  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    if (client_ == nullptr) return Disconnected("the client has ended");
    if (ChangesFromBody(target, options)) return RejectedCall(OrdinaryCallInBody());
    client_->observers_.BeforeCall(params, options.metadata, client_->map());
    return client_->caller_.Call({target, interface_id, method_id}, std::move(params), options,
                                 client_->options_.metadata, client_->options_.fail_fast);
  }

 private:
  Impl* client_;
};

// Sends the calls of one CallScope at a time, as a caller that is separate from the client. The
// calls of one caller run in order. So a scope's call could otherwise wait behind an ordinary call
// of the client, which in turn waits until the scope releases the actor.
class Client::Impl::ScopeCaller final : public kj::Refcounted {
 public:
  class Scope;
  explicit ScopeCaller(Impl& client)
      : client_(&client), caller_(kj::heap<Router::Caller>(client.router_)) {}

  // Called when the client is destroyed. Later calls of an open scope then fail.
  void End() {
    client_ = nullptr;
    caller_ = nullptr;
  }
  bool busy() const { return busy_; }

 private:
  Impl* client_;
  kj::Own<Router::Caller> caller_;
  bool busy_ = false;
};

class Client::Impl::ScopeCaller::Scope final : public CallScope {
 public:
  explicit Scope(kj::Own<ScopeCaller> caller)
      : caller_(kj::mv(caller)), id_(caller_->client_->host_.RandomId()) {
    caller_->busy_ = true;
  }
  ~Scope() noexcept(false) { caller_->busy_ = false; }

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& options) override {
    if (host() == nullptr) return Disconnected("the client has ended");
    caller_->client_->observers_.BeforeCall(params, options.metadata, caller_->client_->map());
    // Pass on only the deadline and the metadata. The ids in `options` are for the journals of
    // actors, and a scope that has begun must not fail fast on overload.
    return caller_->caller_->Call({target, interface_id, method_id}, std::move(params),
                                  {.deadline = options.TimeLimit(), .metadata = options.metadata},
                                  caller_->client_->options_.metadata);
  }
  Host* host() override { return caller_->client_ == nullptr ? nullptr : &caller_->client_->host_; }
  Id128 id() const override { return id_; }
  kj::Promise<void> Sleep(absl::Duration duration) override {
    return host()->timer().afterDelay(ToKj(duration));
  }
  const ActorId& self() const override {
    static const ActorId kNobody;
    return kNobody;
  }

 private:
  kj::Own<ScopeCaller> caller_;
  const Id128 id_;
};

// If possible, reuses a ScopeCaller whose scope has ended.
kj::Own<CallScope> Client::Impl::BeginScope(std::string_view what) {
  for (auto& caller : scopes_) {
    if (!caller->busy()) {
      return kj::refcounted<ScopeCaller::Scope>(kj::addRef(*caller));
    }
  }
  if (scopes_.size() >= kScopesMax) {
    Throw(Overloaded(absl::StrCat("this client already has the maximum of ", kScopesMax, " open ",
                                  std::string(what),
                                  "; begin another one when one of them has ended")));
  }
  scopes_.push_back(kj::refcounted<ScopeCaller>(*this));
  return kj::refcounted<ScopeCaller::Scope>(kj::addRef(*scopes_.back()));
}

Client::Impl::Impl(Host& host, ClientOptions options)
    : host_(host),
      options_(std::move(options)),
      nonce_(host.RandomId()),
      worker_(static_cast<uint16_t>(host.random().Below(256))),
      links_(
          host, LinkKind::kData, worker_, [this] { return Introduce(); }, *this),
      worker_links_(host, links_, worker_, *this),
      router_(host, links_, *this, 0),
      caller_(router_),
      origin_(kj::refcounted<ClientOrigin>(*this)),
      observers_(host, links_, worker_, options_.metadata),
      finder_(host, options_.nodes, links_, router_, troubles_,
              [this](SharedMap map) { OnChoice(std::move(map)); }) {
  Require(!options_.nodes.empty(),
          "ClientOptions::nodes is empty: a client needs the host:port of at least one node");
  for (const auto& node : options_.nodes) {
    if (IsDialAddress(node)) continue;
    Throw(Failed(absl::StrCat(
        "ClientOptions::nodes has \"", node,
        "\"; expected host:port, such as 10.0.0.1:7100, node1.example:7100 or [::1]:7100")));
  }
  Require(options_.certs.empty() && options_.log_to == nullptr,
          "a client with a Host has the certificates and the log of its UvMachine");
  finder_.Start();
}

Client::Impl::~Impl() noexcept(false) {
  kj::downcast<ClientOrigin>(*origin_).End();
  for (auto& caller : scopes_) caller->End();
}

Introduction Client::Impl::Introduce() const {
  Introduction out;
  out.cluster_name = options_.cluster_name;
  out.role = Role::kClient;
  out.node = options_.name;
  out.nonce = nonce_;
  if (map()) out.cluster = map()->cluster;
  return out;
}

kj::Own<CallOrigin> Client::Impl::Origin() { return kj::addRef(*origin_); }

kj::Promise<void> Client::Impl::Connected(absl::Duration limit) {
  if (map()) return kj::READY_NOW;
  if (!router_.refusal().empty()) return Failed(router_.refusal());
  auto paf = kj::newPromiseAndFulfiller<void>();
  waiting_.push_back(kj::mv(paf.fulfiller));
  auto late = host_.timer().afterDelay(ToKj(limit)).then([this, limit]() -> kj::Promise<void> {
    return Disconnected(absl::StrCat("no node of the cluster answered within ",
                                     absl::FormatDuration(limit), Troubles()));
  });
  return paf.promise.exclusiveJoin(kj::mv(late));
}

kj::Promise<Payload> Client::Impl::Status(std::string node, absl::Duration limit) {
  auto late = timer().afterDelay(ToKj(limit)).then([this, node, limit]() -> kj::Promise<Payload> {
    auto text = absl::StrCat("node ", node, " did not tell its status within ",
                             absl::FormatDuration(limit));
    if (troubles_.contains(node)) absl::StrAppend(&text, "; ", troubles_.at(node));
    return Overloaded(text);
  });
  return status_calls_.wrap(AskStatus(node).exclusiveJoin(kj::mv(late)));
}

// Waits for a link to `node`, and asks again if that link ends.
kj::Promise<Payload> Client::Impl::AskStatus(const std::string& node) {
  const auto again = [this, node] {
    return timer().afterDelay(ToKj(kLookForLinkEvery)).then([this, node] {
      return AskStatus(node);
    });
  };
  Link* link = links_.Find(node);
  if (link == nullptr) return again();
  return link->rpc().Remote<wire::Reporter>().statusRequest().send().then(
      [](auto&& status) -> kj::Promise<Payload> {
        capnp::MallocMessageBuilder message;
        message.setRoot(wire::StatusFrame::Reader(status));
        return Payload::Of(message);
      },
      [again](kj::Exception&& e) -> kj::Promise<Payload> {
        if (e.getType() == kj::Exception::Type::DISCONNECTED) return again();
        return kj::mv(e);
      });
}

void Client::Impl::OnLinkUp(const std::string& node, Link& link) {
  troubles_.erase(node);
  capnp::MallocMessageBuilder message;
  message.initRoot<wire::MapPull>().setHave(map() ? map()->version : 0);
  link.stream().Send(wire::KIND_MAP_PULL, message);
  SendSchemas(link, schemas_);
  observers_.OnLinkUp(node, link, map());
  router_.OnLinkUp();
  finder_.OnLinkUp(node, link);
}

void Client::Impl::Know(capnp::InterfaceSchema schema) {
  Outlines fresh = OutlinesFrom(schema);
  schemas_.insert(fresh.begin(), fresh.end());
  for (const auto& node : links_.wanted()) {
    if (Link* link = links_.Find(node)) SendSchemas(*link, fresh);
  }
  worker_links_.ForEach([&fresh](Link& link) { SendSchemas(link, fresh); });
}

bool Client::Impl::IsReadOnlyMethod(const CallHeader& call) const {
  const auto known = schemas_.find(call.actor.type);
  return known != schemas_.end() &&
         std::ranges::count(known->second.reads, std::pair(call.interface_id, call.method_id)) > 0;
}

// An extra link carries only calls. But a node compares the schemas for each link.
void Client::Impl::OnWorkerLinkUp(Link& link) { SendSchemas(link, schemas_); }

void Client::Impl::OnWorkerLinkFrame(Link& link, Frame& frame) {
  if (frame.kind() == wire::KIND_ANSWER) return router_.OnAnswer(frame);
  if (frame.kind() == wire::KIND_SCHEMAS_PULL) AnswerSchemasPull(link, schemas_, frame);
}

void Client::Impl::OnLinkFrame(const std::string& node, Link& link, Frame& frame) {
  switch (frame.kind()) {
    case wire::KIND_CALL:
      return observers_.OnCall(node, frame);
    case wire::KIND_ANSWER:
      return router_.OnAnswer(frame);
    case wire::KIND_MAP:
      return TakeMap(node, frame);
    case wire::KIND_SCHEMAS_PULL:
      return AnswerSchemasPull(link, schemas_, frame);
    case wire::KIND_RPC:
      return link.rpc().Take(frame);
    default:
      return;
  }
}

void Client::Impl::TakeMap(const std::string& node, Frame& frame) {
  // Every node sends each new version of the map. Decode only the copy that arrives first.
  if (map() && frame.header<wire::MapFrame>().getVersion() <= map()->version) return;
  capnp::FlatArrayMessageReader reader(frame.payload());
  auto state = Read(reader.getRoot<wire::ClusterState>());
  if (!state.ok()) {
    host_.log().Warning("a cluster map could not be read", {{"error", state.status().ToString()}});
    return;
  }
  Spend(host_.clock(), Work::kShard, state->shards.size());
  auto fresh = std::make_shared<const ClusterState>(std::move(*state));
  if (!map()) return finder_.OnOffer(node, std::move(fresh));
  // This node is in another cluster. That can happen if the link was opened before the client or
  // the node knew its cluster.
  if (fresh->cluster != map()->cluster) return links_.Forget(node);
  if (fresh->version > map()->version) UseMap(fresh);
}

void Client::Impl::OnChoice(SharedMap map) {
  if (map) return UseMap(map);
  for (auto& waiting : std::exchange(waiting_, {})) waiting->reject(Failed(router_.refusal()));
}

void Client::Impl::UseMap(const SharedMap& fresh) {
  // Keep a link to every node: if one dies, another one sends the next map.
  for (const auto& node : fresh->nodes) {
    if (node.state == NodeState::kLeft || node.addresses.empty()) {
      links_.Forget(node.name);
    } else {
      links_.Want(node.name, node.addresses.front(), node.boot);
    }
  }
  worker_links_.OnMap(*fresh);
  router_.OnMap(fresh);
  for (auto& waiting : std::exchange(waiting_, {})) waiting->fulfill();
  on_map_(*fresh);
}

void Client::Impl::OnLinkDown(const std::string& node, const LinkLoss& loss) {
  troubles_[node] = loss.detail;
  finder_.OnLinkDown(node);
  if (loss.was_up && loss.end == LinkEnd::kSilent) {
    host_.log().Warning("link replaced", {{"node", node}, {"detail", loss.detail}});
  }
  if (loss.was_up) router_.OnLinkDown(node, loss.detail);
  if (loss.refused == wire::Refusal::Reason::CLUSTER_ID) finder_.OnOtherCluster(node);
}

std::string Client::Impl::Troubles() const {
  std::string text;
  for (const auto& [node, trouble] : troubles_) absl::StrAppend(&text, "; ", node, ": ", trouble);
  return text;
}

std::string Client::Impl::TroubleWith(const std::string& node) const {
  auto it = troubles_.find(node);
  return it == troubles_.end() ? "" : absl::StrCat(": ", it->second);
}

void Client::Impl::NeedNewerMap(uint64_t) {
  // Ask for a newer map, although nodes also send newer maps without being asked: a node may wait a
  // moment before it does so, or die before that.
  const absl::Time now = host_.clock().Now();
  if (now - asked_ < kAskForMapEvery) return;
  asked_ = now;
  // Ask only one node for the map, because all nodes know the same map, and each answer contains
  // the whole map.
  std::vector<Link*> links;
  for (const auto& node : links_.wanted()) {
    if (auto* link = links_.Find(node)) {
      links.push_back(link);
    } else {
      links_.Hurry(node);
    }
  }
  if (links.empty()) return;
  capnp::MallocMessageBuilder message;
  message.initRoot<wire::MapPull>().setHave(map() ? map()->version : 0);
  links[next_asked_++ % links.size()]->stream().Send(wire::KIND_MAP_PULL, message);
}

kj::Promise<void> Client::Impl::Unsuspend(const ActorId& actor, absl::Duration limit) {
  CallHeader header{
      .actor = actor, .interface_id = kActivationInterface, .method_id = kUnsuspendMethod};
  return caller_.Call(std::move(header), EmptyResults(), host_.clock().Now() + limit)
      .ignoreResult();
}

// ---- Client

Client::Client(Host& host, ClientOptions options)
    : impl_(std::make_unique<Impl>(host, std::move(options))) {}
Client::Client(ClientOptions options) {
  if (options.own_thread) {
    thread_ = std::make_shared<Thread>(std::move(options));
  } else {
    const ThrowsErrors throws_errors;
    const ThreadOwner::Shared owner = Loop::OwnerOf(options);
    const ThreadOwner::Scope scope(owner);
    loop_ = std::make_unique<Loop>(owner, options);
  }
}
Client::~Client() {
  if (thread_) thread_->Stop();
  if (loop_ == nullptr) return;
  const ThreadOwner::Scope scope(loop_->owner);
  loop_ = nullptr;
}

Client::Impl& Client::impl() const {
  return thread_ ? thread_->impl() : loop_ ? loop_->client : *impl_;
}
void Client::Post(kj::Function<Task<void>()> work) {
  if (!thread_) Throw(Failed("a client without a thread needs no Run(): call the function itself"));
  KJ_IF_MAYBE (why, thread_->Post(kj::mv(work))) Throw(*why);
}

Task<void> Client::OnLoop(kj::Function<kj::Promise<void>(Impl&)> work) {
  if (thread_ == nullptr || thread_->is_current()) return work(impl());
  return Run([this, work = kj::mv(work)]() mutable { return AsTask(work(impl())); });
}
void Client::RunLoop(kj::FunctionParam<void(kj::WaitScope&)> wait) {
  Require(loop_ != nullptr, "a client with a Host does not run its event loop: use co_await");
  const ThrowsErrors throws_errors;
  const ThreadOwner::Scope scope(loop_->owner);
  wait(loop_->machine->wait_scope());
}
kj::Promise<void> Client::RunElsewhere(kj::Function<void()> work) {
  // A client without a thread may get here outside of Wait().
  const ThreadOwner::Scope scope(loop_ != nullptr ? loop_->owner : nullptr);
  return impl().host().Offload(kj::mv(work));
}

kj::Own<CallOrigin> Client::Origin() const {
  return thread_ ? thread_->ShareAcrossThreads() : impl().Origin();
}
kj::Own<CallScope> ClientAccess::BeginScope(std::string_view what) const {
  return client_.impl().BeginScope(what);
}
kj::Own<ObserverPlace> Client::AddObserver(uint64_t type, kj::Own<ActorBase> object) const {
  auto mailbox = impl().Observe(type, kj::mv(object));
  ActorId name = mailbox->name();
  auto tie = ClientAccess(*this).Tie([mailbox = kj::mv(mailbox)]() mutable { mailbox->End(); });
  return kj::heap<TiedPlace>(std::move(name), std::move(tie));
}
std::shared_ptr<void> ClientAccess::Tie(kj::Function<void()> end) const {
  auto run = [end = client_.impl().endings().Add(kj::mv(end))] { end->Run(); };
  const auto untie = [run, thread = client_.thread_](void*) {
    thread ? thread->RunAndWait(run) : run();
  };
  return std::shared_ptr<void>(nullptr, untie);
}
std::optional<Route> ClientAccess::RouteTo(std::string_view node) const {
  return client_.impl().RouteTo(node);
}
Host& ClientAccess::host() const { return client_.impl().host(); }
const SharedMap& ClientAccess::map() const { return client_.impl().map(); }
void ClientAccess::OnMapChange(kj::Function<void(const ClusterState&)> watcher) const {
  client_.impl().OnMapChange(kj::mv(watcher));
}
kj::Promise<Payload> ClientAccess::Status(std::string node, absl::Duration limit) const {
  return client_.impl().Status(std::move(node), limit);
}
Task<void> Client::Connected(absl::Duration limit) {
  return OnLoop([limit](Impl& client) { return client.Connected(limit); });
}
Task<void> Client::Unsuspend(const ActorId& actor, absl::Duration limit) {
  return OnLoop([actor, limit](Impl& client) { return client.Unsuspend(actor, limit); });
}
Task<void> Client::Sleep(absl::Duration duration) {
  return OnLoop([duration](Impl& client) { return client.timer().afterDelay(ToKj(duration)); });
}
bool Client::Knows(uint64_t type) const {
  return thread_ ? thread_->Knows(type) : impl().Knows(type);
}
void Client::Know(capnp::InterfaceSchema schema) {
  thread_ ? thread_->Know(schema) : impl().Know(schema);
}

}  // namespace troupe
