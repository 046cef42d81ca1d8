#include "troupe/actors/node/node_listener.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/node/public_files.h"
#include "troupe/actors/worker/arrivals.h"
#include "troupe/actors/worker/monitors.h"
#include "troupe/actors/worker/worker.h"
#include "troupe/rpc/send_and_close.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/tls/strangers.h"
#include "troupe/runtime/tls/wrong_protocol.h"

namespace troupe {
namespace {

constexpr absl::Duration kShortOfFilesFor = absl::Seconds(10);

// Tells a program that connects, such as `troupe status`, why this node cannot serve it now.
kj::Promise<void> TellNotReady(Host& host, kj::Own<kj::AsyncIoStream> stream, Introduction ours,
                               std::function<std::string(const std::string& certificate)> why) {
  auto judge = [why = std::move(why)](const Introduction& theirs) {
    return RefusalReason{wire::Refusal::Reason::BUSY, why(theirs.certificate)};
  };
  return AcceptLink(host, kj::mv(stream), std::move(ours), kj::mv(judge)).ignoreResult();
}

// Refuses a connection that is not encrypted, although this node has certificates.
kj::Promise<void> TellNotEncrypted(Host& host, kj::Own<kj::AsyncIoStream> stream, Introduction ours,
                                   const Greeting& greeting) {
  const auto why = absl::StrCat("node ", ours.node,
                                " takes only encrypted connections, and this one is not: start the "
                                "program with certificates of the cluster");
  if (greeting.kind == Greeting::Kind::kOther) return Failed(why);
  return RefuseLink(host, kj::mv(stream), std::move(ours),
                    {wire::Refusal::Reason::ENCRYPTION, why});
}

kj::Promise<void> TellNoCertificates(Host& host, kj::Own<kj::AsyncIoStream> stream) {
  return SendAndClose(host.timer(), kj::mv(stream), AnswerToUnwantedTls())
      .catch_([](kj::Exception&&) {})
      .then([]() -> kj::Promise<void> {
        return Failed(
            "the peer uses encryption, and this node has no certificates (setting certs)");
      });
}

// Counts one connection as long as this object exists.
class Counted {
 public:
  explicit Counted(std::shared_ptr<std::atomic<size_t>> count) : count_(std::move(count)) {
    ++*count_;
  }
  Counted(Counted&&) = default;
  ~Counted() {
    if (count_ != nullptr) --*count_;
  }

 private:
  std::shared_ptr<std::atomic<size_t>> count_;
};

}  // namespace

absl::Status NodeListener::Bind(const std::string& address) {
  auto listener = host_.network().Listen(address);
  if (absl::IsAlreadyExists(listener.status())) return listener.status();
  if (!listener.ok()) {
    return absl::InvalidArgumentError(
        absl::StrCat(listener.status().message(), " (setting listen)"));
  }
  listener_ = kj::mv(*listener);
  address_ = listener_->address();
  return absl::OkStatus();
}

void NodeListener::Accept(Membership& membership, kj::TaskSet& tasks) {
  tasks.add(AcceptLoop(membership, tasks));
}

kj::Promise<void> NodeListener::AcceptLoop(Membership& membership, kj::TaskSet& tasks) {
  return listener_->Accept().then([this, &membership, &tasks](Accepted&& accepted) {
    const uint64_t file = FileBudget::DescriptorOf(*accepted.stream);
    if (!host_.services().Get<PublicFiles>(host_).WhyShort(workers_.files(), file).empty()) {
      short_of_files_until_ = host_.clock().Now() + kShortOfFilesFor;
    }
    const std::string peer = accepted.peer_address;
    tasks.add(newcomers_.Run(peer, Greet(kj::mv(accepted), membership, tasks).AsPromise())
                  .catch_([this, peer](kj::Exception&& e) { LogRefusal(host_, peer, Words(e)); }));
    auto turn = kj::newPromiseAndFulfiller<void>();
    Arrivals::Admit(host_, [begun = kj::mv(turn.fulfiller)]() mutable { begun->fulfill(); });
    return turn.promise.then([this, &membership, &tasks] { return AcceptLoop(membership, tasks); });
  });
}

Task<void> NodeListener::Greet(Accepted accepted, Membership& membership, kj::TaskSet& tasks) {
  auto reading = ReadGreeting(host_, *accepted.stream);
  std::optional<Greeting> greeting = co_await reading;
  // HandOver() refuses a peer whose encryption does not fit.
  if (greeting->link_kind == LinkKind::kRelay &&
      greeting->encrypted == host_.network().encrypts()) {
    auto answering = host_.timer().timeoutAfter(
        ToKj(kHelloLimit), relay_.Answer(accepted, membership, tasks).AsPromise());
    greeting = co_await answering;
    if (!greeting) co_return;
  }
  auto handing =
      HandOver(kj::mv(accepted.stream), accepted.peer_address, std::move(*greeting), membership);
  // Do not throw here. An exception would be a third of the cost of a refused connection.
  auto handed = co_await Settled(handing);
  if (!handed.ok()) LogRefusal(host_, accepted.peer_address, Words(handed.error()));
}

kj::Promise<void> NodeListener::HandOver(kj::Own<kj::AsyncIoStream> stream, const std::string& peer,
                                         Greeting greeting, Membership& membership) {
  const bool encrypts = host_.network().encrypts();
  const bool is_http = !greeting.first_bytes.empty() && BeginsHttp(greeting.first_bytes[0]);
  if (encrypts && !greeting.encrypted && !is_http) {
    return TellNotEncrypted(host_, kj::mv(stream), membership.Introduce(), greeting);
  }
  if (!encrypts && greeting.encrypted) return TellNoCertificates(host_, kj::mv(stream));
  if (greeting.kind == Greeting::Kind::kTroupe && greeting.link_kind == LinkKind::kControl) {
    return AcceptLink(
               host_, kj::mv(stream), membership.Introduce(),
               [&membership](const Introduction& theirs) { return membership.JudgePeer(theirs); })
        .then([this, &membership](kj::Own<Link> link) {
          if (link->peer().role == Role::kClient) link->stream().CountIn(buffers_);
          membership.OnControlLink(kj::mv(link));
        });
  }
  if (greeting.kind == Greeting::Kind::kTroupe && greeting.link_kind == LinkKind::kBulk) {
    const auto taker = std::ranges::find_if(extensions_, &NodeExtension::takes_bulk);
    if (taker == extensions_.end()) return Failed("no module of this node takes bulk connections");
    // The peer may be a client, or not authenticated at all. If it is a node, it tries again.
    if (workers_.files().IsOwn(FileBudget::DescriptorOf(*stream))) {
      return Failed("this node has no file descriptors left for bulk connections");
    }
    return (*taker)->OnBulkStream(kj::mv(stream), peer);
  }
  const auto& blocked = workers_.blocked();
  size_t index = greeting.worker % workers_.size();
  if (greeting.kind == Greeting::Kind::kOther && !blocked[index].empty()) {
    index = (std::ranges::find(blocked, "") - blocked.begin()) % blocked.size();
  }
  if (!workers_.running() || !blocked[index].empty()) {
    return TurnAway(kj::mv(stream), std::move(greeting), membership, blocked[index]);
  }
  if (*handed_over_ >= (IsShortOfFiles() ? strangers_max_ : kNewConnectionsMax)) {
    return Failed("the node is too busy to take more connections");
  }
  auto detached = host_.network().Detach(kj::mv(stream));
  auto take = [detached = kj::mv(detached), greeting = std::move(greeting), peer,
               counted = Counted(handed_over_)](Worker& worker) mutable {
    if (greeting.kind == Greeting::Kind::kTroupe) {
      worker.OnDataStream(kj::mv(detached), peer);
    } else {
      worker.OnOtherStream(kj::mv(detached), peer, std::move(greeting.first_bytes));
    }
  };
  workers_.Post(index,
                [&host = machine_.worker(index), take = kj::mv(take)](Worker& worker) mutable {
                  Arrivals::Admit(host, [&worker, take = kj::mv(take)]() mutable { take(worker); });
                });
  return kj::READY_NOW;
}

// Answers a connection that no worker can take. `blocked` says what blocks the worker, and is empty
// if the workers do not run yet.
kj::Promise<void> NodeListener::TurnAway(kj::Own<kj::AsyncIoStream> stream, Greeting greeting,
                                         const Membership& membership, const std::string& blocked) {
  if (greeting.kind == Greeting::Kind::kTroupe) {
    const Introduction ours = membership.Introduce();
    std::string notice = membership.notice();
    if (notice.empty()) notice = "it is starting";
    const std::string why =
        blocked.empty()
            ? absl::StrCat("node ", ours.node, " is no member of a cluster yet: ", notice,
                           "; no write is served there until it has joined")
            : absl::StrCat("on node ", ours.node, ", ", blocked);
    // `blocked` names an actor, which only operators may see.
    const std::string in_short =
        blocked.empty() ? why : absl::StrCat("a worker of node ", ours.node, " is blocked");
    return TellNotReady(
        host_, kj::mv(stream), ours,
        [why, in_short, authorizer = authorizer_](const std::string& certificate) {
          return WhyNotFor(authorizer, certificate, {Right::Kind::kOperator}).empty() ? why
                                                                                      : in_short;
        });
  }
  const char* why = blocked.empty()
                        ? "this node is no member of a cluster yet, so no write is served here"
                        : "all workers of this node are blocked";
  auto whole = PrefixedStream(std::move(greeting.first_bytes), kj::mv(stream));
  if (!host_.network().encrypts()) return text_.TurnAway(node_, kj::mv(whole), why);
  auto opened = greeting.encrypted ? EncryptForAnyone(host_, kj::mv(whole))
                                   : kj::Promise<Encrypted>(Encrypted{kj::mv(whole), ""});
  kj::Timer& timer = host_.timer();
  return timer.timeoutAfter(ToKj(kHelloLimit), kj::mv(opened))
      .then([this, &timer, why](Encrypted&& connection) {
        if (!connection.peer.empty()) return text_.TurnAway(node_, kj::mv(connection.stream), why);
        return AnswerMonitor(timer, kj::mv(connection.stream),
                             [] { return kj::Promise<bool>(false); });
      });
}

}  // namespace troupe
