#include "troupe/rpc/link.h"

#include <algorithm>
#include <cstring>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/rpc/full_packet.h"
#include "troupe/rpc/link_rpc.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/wire_id.h"
#include "troupe/runtime/certificates.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/tls/wrong_protocol.h"

namespace troupe {
namespace {

constexpr char kMagic[8] = {'T', 'R', 'O', 'U', 'P', 'E', '\r', '\n'};
constexpr size_t kPreambleBytes = sizeof(Preamble);

kj::StringPtr Ptr(const std::string& s) { return kj::StringPtr(s.c_str(), s.size()); }

std::string Text(capnp::Text::Reader text) { return std::string(text.begin(), text.size()); }

// Decides when this side asks for a sign of life, and how long it waits for the answer. The side
// that accepted the link asks later, so that normally only the dialer asks. A client gets more time
// to answer than a node, because a client program may not run its event loop for a while.
PulseOptions OptionsOf(const Introduction& peer, Side side) {
  PulseOptions options;
  if (side == Side::kAccepted) options.idle += options.idle / 2;
  if (peer.role == Role::kClient) options.silent = absl::Minutes(1);
  return options;
}

}  // namespace

// Version 1: troupe 1.0. docs/formats.md says when a version is added or dropped.
LinkVersions SpokenLinkVersions() { return {.lowest = 1, .highest = 1}; }

void Encode(const Introduction& from, wire::Hello::Builder out) {
  out.setLowestVersion(from.versions.lowest);
  out.setHighestVersion(from.versions.highest);
  out.setKnownLevel(from.known_level);
  out.setClusterName(Ptr(from.cluster_name));
  WriteId(from.cluster, out.initCluster());
  out.setGeneration(from.generation);
  out.setRole(from.role == Role::kNode ? wire::Hello::Role::NODE : wire::Hello::Role::CLIENT);
  out.setNode(Ptr(from.node));
  WriteId(from.nonce, out.initNonce());
  out.setBoot(from.boot);
  out.setAddress(Ptr(from.address));
  out.setTarget(Ptr(from.target));
  out.setMapVersion(from.map_version);
  out.setIsExtra(from.is_extra);
  auto process = out.initProcess();
  process.setPid(from.process.pid);
  process.setStartTime(from.process.start_time);
  process.setPidNamespace(from.process.pid_namespace);
  process.setBootIdHash(from.process.boot_id_hash);
}

Introduction Decode(wire::Hello::Reader in) {
  Introduction out;
  out.versions = {in.getLowestVersion(), in.getHighestVersion()};
  out.known_level = in.getKnownLevel();
  out.cluster_name = Text(in.getClusterName());
  out.cluster = ReadId(in.getCluster());
  out.generation = in.getGeneration();
  out.role = in.getRole() == wire::Hello::Role::NODE ? Role::kNode : Role::kClient;
  out.node = Text(in.getNode());
  out.nonce = ReadId(in.getNonce());
  out.boot = in.getBoot();
  out.address = Text(in.getAddress());
  out.target = Text(in.getTarget());
  out.map_version = in.getMapVersion();
  out.is_extra = in.getIsExtra();
  auto process = in.getProcess();
  out.process = {process.getPid(), process.getStartTime(), process.getPidNamespace(),
                 process.getBootIdHash()};
  return out;
}

namespace {

uint16_t AgreedVersion(const Introduction& ours, const Introduction& theirs) {
  return std::min(ours.versions.highest, theirs.versions.highest);
}

std::optional<RefusalReason> JudgeVersions(const Introduction& ours, const Introduction& theirs) {
  const uint16_t lowest = std::max(ours.versions.lowest, theirs.versions.lowest);
  if (theirs.versions.lowest != 0 && AgreedVersion(ours, theirs) >= lowest) return std::nullopt;
  return RefusalReason{
      wire::Refusal::Reason::VERSION,
      absl::StrCat(ours.node, " speaks the link versions ", ours.versions.lowest, " to ",
                   ours.versions.highest, ", and ", theirs.node, " speaks ", theirs.versions.lowest,
                   " to ", theirs.versions.highest, "; upgrade the older one")};
}

}  // namespace

std::optional<RefusalReason> Judge(const Introduction& ours, const Introduction& theirs) {
  using Reason = wire::Refusal::Reason;
  if (auto other = JudgeVersions(ours, theirs)) return other;
  if (theirs.cluster_name != ours.cluster_name) {
    return RefusalReason{Reason::CLUSTER_NAME,
                         absl::StrCat("node ", ours.node, " is of cluster \"", ours.cluster_name,
                                      "\", ", theirs.node, " is of \"", theirs.cluster_name,
                                      "\"; check --cluster and --join")};
  }
  if (theirs.role == Role::kNode && theirs.nonce == ours.nonce) {
    return RefusalReason{Reason::OWN_ADDRESS,
                         absl::StrCat("node ", ours.node, " dialed its own address")};
  }
  if (!theirs.target.empty() && theirs.target != ours.node) {
    return RefusalReason{Reason::WRONG_TARGET,
                         absl::StrCat("this is node ", ours.node, ", not ", theirs.target)};
  }
  if (!theirs.cluster.IsZero() && !ours.cluster.IsZero() && theirs.cluster != ours.cluster) {
    return RefusalReason{
        Reason::CLUSTER_ID,
        absl::StrCat("node ", ours.node, " is in cluster ", ours.cluster.ToString(), ", ",
                     theirs.node, " is in ", theirs.cluster.ToString(),
                     "; one of them has the data directory or the seeds of another cluster")};
  }
  if (theirs.role == Role::kNode && theirs.generation != 0 && theirs.generation < ours.generation) {
    return RefusalReason{Reason::GENERATION,
                         absl::StrCat("the cluster was recovered by `troupe recover --node`, and ",
                                      theirs.node, " does not know of that yet")};
  }
  return std::nullopt;
}

namespace {

// `dialer` is the role of the side that has dialed. The links of clients need not carry full
// packets, so that `troupe status` can still ask a node behind a broken network.
void SendHello(FrameStream& stream, uint16_t kind, const Introduction& ours, Role dialer) {
  capnp::MallocMessageBuilder message;
  Encode(ours, message.initRoot<wire::Hello>());
  if (dialer == Role::kNode) FillPacket(message);
  stream.Send(kind, message);
}

DialedLink FinishDial(Host& host, std::unique_ptr<FrameStream> stream, const Introduction& ours,
                      kj::Own<Frame> answer) {
  if (answer->kind() == wire::KIND_WELCOME) {
    auto peer = Decode(answer->header<wire::Hello>());
    if (auto refusal = JudgeVersions(ours, peer))
      return {DialOutcome::kConnected, {}, refusal->reason, std::move(refusal->detail)};
    const uint16_t version = AgreedVersion(ours, peer);
    auto link = kj::heap<Link>(host, std::move(stream), std::move(peer), Side::kDialed, version);
    return {DialOutcome::kConnected, kj::mv(link), std::nullopt, ""};
  }
  KJ_REQUIRE(answer->kind() == wire::KIND_REFUSAL,
             "the peer answered the hello with neither a welcome nor a refusal", answer->kind());
  auto refusal = answer->header<wire::Refusal>();
  return {DialOutcome::kConnected, {}, refusal.getReason(), Text(refusal.getDetail())};
}

// Sends the preamble on a dialed connection, and then encrypts the connection.
kj::Promise<kj::Own<kj::AsyncIoStream>> EncryptDialed(Host& host, kj::Own<kj::AsyncIoStream> stream,
                                                      const Preamble& preamble) {
  auto sent = kj::heap<Preamble>(preamble);
  auto& raw = *stream;
  return raw.write(sent->bytes, sizeof sent->bytes)
      .attach(kj::mv(sent))
      .then([&host, stream = kj::mv(stream)]() mutable {
        return host.network().Encrypt(kj::mv(stream), Side::kDialed);
      })
      .then([](Encrypted&& encrypted) { return kj::mv(encrypted.stream); });
}

kj::Promise<DialedLink> SayHello(Host& host, kj::Own<kj::AsyncIoStream> raw,
                                 kj::ArrayPtr<const kj::byte> preamble, const Introduction& ours) {
  auto stream = std::make_unique<FrameStream>(kj::mv(raw), host.clock(), ReadWhen::kAlways);
  stream->SendPreamble(preamble);
  SendHello(*stream, wire::KIND_HELLO, ours, ours.role);
  auto answer = stream->ReadOne(kHelloBytesMax);
  return answer.then([&host, stream = std::move(stream), ours](kj::Own<Frame> frame) mutable {
    return FinishDial(host, std::move(stream), ours, kj::mv(frame));
  });
}

kj::Promise<DialedLink> Introduce(Host& host, kj::Own<kj::AsyncIoStream> stream,
                                  const std::string& address, const Preamble& preamble,
                                  Introduction ours) {
  const bool encrypts = host.network().encrypts();
  auto dialed = encrypts ? EncryptDialed(host, kj::mv(stream), preamble)
                               .then([&host, ours = std::move(ours)](auto&& encrypted) {
                                 return SayHello(host, kj::mv(encrypted), nullptr, ours);
                               })
                         : SayHello(host, kj::mv(stream), preamble.bytes, ours);
  return dialed.catch_([address, encrypts](kj::Exception&& e) {
    return DialedLink{DialOutcome::kConnected,
                      {},
                      std::nullopt,
                      absl::StrCat(encrypts ? "no encrypted connection to " : "no welcome from ",
                                   address, ": ", Words(e))};
  });
}

}  // namespace

Preamble MakePreamble(LinkKind link_kind, uint16_t worker, bool encrypted) {
  Preamble out;
  std::memcpy(out.bytes, kMagic, sizeof kMagic);
  out.bytes[8] = static_cast<kj::byte>(link_kind);
  out.bytes[9] = encrypted ? 1 : 0;
  out.bytes[10] = static_cast<kj::byte>(worker & 0xff);
  out.bytes[11] = static_cast<kj::byte>(worker >> 8);
  return out;
}

kj::Promise<DialedLink> DialLink(Host& host, const Route& route, LinkKind link_kind,
                                 uint16_t worker, Introduction ours, absl::Duration limit) {
  const std::string& address = route.address;
  auto deadline = host.timer().afterDelay(ToKj(limit)).then([address, limit] {
    return DialedLink{
        DialOutcome::kTimedOut,
        {},
        std::nullopt,
        absl::StrCat("no welcome from ", address, " within ", absl::FormatDuration(limit))};
  });
  return DialRoute(host, route, limit)
      .then([&host, address, link_kind, worker,
             ours = std::move(ours)](Dialed&& dialed) mutable -> kj::Promise<DialedLink> {
        if (dialed.outcome != DialOutcome::kConnected) {
          return DialedLink{dialed.outcome, {}, std::nullopt, std::move(dialed.detail)};
        }
        const auto preamble = MakePreamble(link_kind, worker, host.network().encrypts());
        return Introduce(host, kj::mv(dialed.stream), address, preamble, std::move(ours));
      })
      .exclusiveJoin(kj::mv(deadline));
}

kj::Promise<Greeting> ReadGreeting(Host& host, kj::AsyncIoStream& stream) {
  struct Buffer {
    kj::byte bytes[kPreambleBytes];
  };
  auto buffer = kj::heap<Buffer>();
  auto* bytes = buffer->bytes;
  // The first eight bytes tell whether the peer uses troupe's protocol. If it does, eight more
  // bytes of preamble follow.
  auto greeting =
      stream.tryRead(bytes, sizeof kMagic, sizeof kMagic)
          .then([bytes, &stream](size_t n) -> kj::Promise<Greeting> {
            if (n < sizeof kMagic)
              return Disconnected("the peer closed the connection before it sent a hello");
            if (std::memcmp(bytes, kMagic, sizeof kMagic) != 0) {
              Greeting other;
              other.first_bytes.assign(reinterpret_cast<const char*>(bytes), n);
              // A Cap'n Proto message of 23 segments begins with the same byte as TLS, but its
              // second byte is zero.
              other.encrypted = BeginsTls(other.first_bytes[0]) && bytes[1] != 0;
              return other;
            }
            return stream.read(bytes + n, kPreambleBytes - n).then([bytes] {
              KJ_REQUIRE(bytes[8] <= 3, "the peer asked for an unknown kind of link", bytes[8]);
              KJ_REQUIRE(bytes[9] <= 1, "the peer asked for an unknown encryption", bytes[9]);
              Greeting troupe;
              troupe.kind = Greeting::Kind::kTroupe;
              troupe.link_kind = static_cast<LinkKind>(bytes[8]);
              troupe.encrypted = bytes[9] == 1;
              troupe.worker = static_cast<uint16_t>(bytes[10] | bytes[11] << 8);
              return troupe;
            });
          })
          .attach(kj::mv(buffer));
  return host.timer().timeoutAfter(ToKj(kHelloLimit), kj::mv(greeting));
}

namespace {

// Returns a reason to refuse the peer if it says that it is a node, but its certificate is not one
// of a node.
std::optional<RefusalReason> JudgeCertificate(const Introduction& theirs, bool is_node) {
  if (theirs.role != Role::kNode || is_node) return std::nullopt;
  return RefusalReason{
      wire::Refusal::Reason::CERTIFICATE,
      absl::StrCat(theirs.node, " says that it is a node, but its certificate is one of \"",
                   theirs.certificate, "\" and not of \"", kNodeCertificateName, "\"")};
}

kj::Promise<kj::Own<Link>> AnswerHello(Host& host, Encrypted connection, Introduction ours,
                                       JudgePeer judge) {
  auto stream =
      std::make_unique<FrameStream>(kj::mv(connection.stream), host.clock(), ReadWhen::kPeerReads);
  auto hello = stream->ReadOne(kHelloBytesMax);
  return hello.then([&host, stream = std::move(stream), ours = std::move(ours),
                     judge = kj::mv(judge), certificate = std::move(connection.peer),
                     is_node = connection.is_node](
                        kj::Own<Frame> frame) mutable -> kj::Promise<kj::Own<Link>> {
    KJ_REQUIRE(frame->kind() == wire::KIND_HELLO, "the first frame is not a hello", frame->kind());
    auto theirs = Decode(frame->header<wire::Hello>());
    theirs.certificate = std::move(certificate);
    // `judge` may have side effects, so it must not see a peer that has no version in common.
    auto refusal = JudgeVersions(ours, theirs);
    if (!refusal) refusal = JudgeCertificate(theirs, is_node);
    if (!refusal) {
      auto own_refusal = judge(theirs);
      refusal = Judge(ours, theirs);
      if (!refusal) refusal = std::move(own_refusal);
    }
    if (!refusal) {
      SendHello(*stream, wire::KIND_WELCOME, ours, theirs.role);
      const uint16_t version = AgreedVersion(ours, theirs);
      return kj::heap<Link>(host, std::move(stream), std::move(theirs), Side::kAccepted, version);
    }
    capnp::MallocMessageBuilder message;
    auto out = message.initRoot<wire::Refusal>();
    out.setReason(refusal->reason);
    out.setDetail(Ptr(refusal->detail));
    stream->Send(wire::KIND_REFUSAL, message);
    auto flushed = stream->Flushed();
    return flushed.then([stream = std::move(stream), refusal = *refusal]() -> kj::Own<Link> {
      Throw(Failed(refusal.detail));
    });
  });
}

}  // namespace

kj::Promise<kj::Own<Link>> AcceptLink(Host& host, kj::Own<kj::AsyncIoStream> raw, Introduction ours,
                                      JudgePeer judge) {
  auto answer = [&host, ours = std::move(ours),
                 judge = kj::mv(judge)](Encrypted&& connection) mutable {
    return AnswerHello(host, kj::mv(connection), std::move(ours), kj::mv(judge));
  };
  auto& network = host.network();
  auto accepted = network.encrypts()
                      ? network.Encrypt(kj::mv(raw), Side::kAccepted).then(kj::mv(answer))
                      : answer({kj::mv(raw), "", true});
  return host.timer().timeoutAfter(ToKj(kHelloLimit), kj::mv(accepted));
}

kj::Promise<void> RefuseLink(Host& host, kj::Own<kj::AsyncIoStream> stream, Introduction ours,
                             RefusalReason reason) {
  auto refused = AnswerHello(host, {kj::mv(stream), "", true}, std::move(ours),
                             [reason = std::move(reason)](const Introduction&) { return reason; });
  return host.timer().timeoutAfter(ToKj(kHelloLimit), kj::mv(refused)).ignoreResult();
}

namespace {

class Prefixed final : public kj::AsyncIoStream {
 public:
  Prefixed(std::string first, kj::Own<kj::AsyncIoStream> inner)
      : first_(std::move(first)), inner_(kj::mv(inner)) {}

  kj::Promise<size_t> tryRead(void* buffer, size_t min_bytes, size_t max_bytes) override {
    const size_t n = std::min(max_bytes, first_.size() - given_);
    if (n == 0) return inner_->tryRead(buffer, min_bytes, max_bytes);
    std::memcpy(buffer, first_.data() + given_, n);
    given_ += n;
    if (n >= min_bytes) return n;
    return inner_->tryRead(static_cast<char*>(buffer) + n, min_bytes - n, max_bytes - n)
        .then([n](size_t more) { return n + more; });
  }
  kj::Promise<void> write(const void* buffer, size_t size) override {
    return inner_->write(buffer, size);
  }
  kj::Promise<void> write(kj::ArrayPtr<const kj::ArrayPtr<const kj::byte>> pieces) override {
    return inner_->write(pieces);
  }
  kj::Promise<void> whenWriteDisconnected() override { return inner_->whenWriteDisconnected(); }
  void shutdownWrite() override { inner_->shutdownWrite(); }
  void abortRead() override { inner_->abortRead(); }
  kj::Maybe<int> getFd() const override { return inner_->getFd(); }

 private:
  std::string first_;
  size_t given_ = 0;
  kj::Own<kj::AsyncIoStream> inner_;
};

}  // namespace

kj::Own<kj::AsyncIoStream> PrefixedStream(std::string first, kj::Own<kj::AsyncIoStream> stream) {
  return kj::heap<Prefixed>(std::move(first), kj::mv(stream));
}

// ---- An open link: delivers received frames

Link::Link(Host& host, std::unique_ptr<FrameStream> stream, Introduction peer, Side side,
           uint16_t version) noexcept
    : host_(host),
      stream_(std::move(stream)),
      peer_(std::move(peer)),
      version_(version),
      pulse_(OptionsOf(peer_, side)) {}

Link::~Link() noexcept(false) = default;

LinkRpc& Link::rpc() {
  if (rpc_.get() == nullptr) rpc_ = kj::heap<LinkRpc>(*stream_);
  return *rpc_;
}

void Link::Start(Receiver& receiver) {
  receiver_ = &receiver;
  running_ = ReadAll()
                 .exclusiveJoin(Watch())
                 .then([this](Ending&& end) {
                   // The receiver may destroy this link, and with it the promise that is running
                   // this code. A promise must not be destroyed by its own code, so detach it
                   // first.
                   auto running = kj::mv(running_);
                   running.detach([](kj::Exception&&) {});
                   rpc_ = nullptr;
                   receiver_->OnEnd(*this, end.how, std::move(end.detail));
                 })
                 .eagerlyEvaluate([](kj::Exception&& e) { KJ_LOG(ERROR, "link receiver", e); });
}

kj::Promise<Link::Ending> Link::ReadAll() {
  return stream_->Run(*this).then(
      [] {
        return Ending{LinkEnd::kClosed, "closed"};
      },
      [](kj::Exception&& e) {
        const bool reset = e.getType() == kj::Exception::Type::DISCONNECTED;
        return Ending{reset ? LinkEnd::kReset : LinkEnd::kMalformed, Words(e)};
      });
}

void Link::OnFrame(Frame& frame) {
  if (frame.kind() == wire::KIND_SIGN) {
    if (frame.header<wire::Sign>().getQuestion()) SendSign(/*question=*/false);
    return;
  }
  KJ_REQUIRE(frame.kind() >= kFirstNews,
             "the peer sent a kind of frame that may not follow the hello", frame.kind());
  receiver_->OnFrame(*this, frame);
}

void Link::SendSign(bool question) {
  capnp::MallocMessageBuilder message;
  message.initRoot<wire::Sign>().setQuestion(question);
  stream_->Send(wire::KIND_SIGN, message);
}

// ---- Checks that the link still works (docs/protocol.md P1.8)

kj::Promise<Link::Ending> Link::Watch() {
  enum class Woken : uint8_t { kByTime, kBySending };
  const absl::Duration wait = pulse_.wait();
  auto woken = host_.timer().afterDelay(ToKj(wait)).then([] { return Woken::kByTime; });
  if (wait > kPulseLook) {
    woken = woken.exclusiveJoin(stream_->NextSend().then([] { return Woken::kBySending; }));
  }
  return woken.then([this](Woken by) -> kj::Promise<Ending> {
    if (by == Woken::kBySending) {
      pulse_.OnSent();
    } else if (auto end = Look()) {
      return std::move(*end);
    }
    return Watch();
  });
}

std::optional<Link::Ending> Link::Look() {
  LinkPulse::Seen seen{stream_->bytes_read(), {}};
  if (!pulse_.IsNew(seen.read)) seen.delivery = host_.network().DeliveryOf(stream_->raw());
  switch (pulse_.Look(seen)) {
    case LinkPulse::Verdict::kWell:
      return std::nullopt;
    case LinkPulse::Verdict::kAsk:
      SendSign(/*question=*/true);
      return std::nullopt;
    case LinkPulse::Verdict::kBroken:
      host_.network().ResetWhenDropped(stream_->raw());
      return Ending{
          LinkEnd::kSilent,
          "nothing that is sent arrives any more; the network may be partitioned, or a firewall "
          "or NAT has forgotten the connection"};
    case LinkPulse::Verdict::kSilent:
      host_.network().ResetWhenDropped(stream_->raw());
      return Ending{LinkEnd::kSilent,
                    "the other side takes what is sent, but has not answered for too long"};
  }
  return std::nullopt;
}

}  // namespace troupe
