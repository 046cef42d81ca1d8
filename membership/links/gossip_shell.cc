#include "troupe/membership/links/gossip_shell.h"

#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/membership/control.capnp.h"
#include "troupe/rpc/codec.h"

namespace troupe {
namespace {

namespace control = wire::control;

// Trouble() keeps reporting a node for this long after the last lost datagram to it. In a small
// cluster, every member is pinged within this time, so a lasting problem stays in the report.
constexpr absl::Duration kNoDatagramsTold = absl::Seconds(30);
constexpr absl::Duration kNoDatagramsLong = absl::Seconds(5);
constexpr int kNoDatagramsInARow = 2;
constexpr absl::Duration kDropTold = absl::Seconds(10);
constexpr absl::Duration kSayDropped = absl::Minutes(1);

constexpr char kStranded[] = "stranded";
constexpr char kExpect[] = "expect=";

std::string MetadataOf(const MembershipOptions& options) {
  return absl::StrCat(kExpect, options.expect);
}

}  // namespace

bool SaysStranded(const Member& member) { return member.metadata == kStranded; }

uint32_t ExpectOf(const Member& member) {
  if (!member.metadata.starts_with(kExpect)) return 0;
  uint32_t expect = 0;
  return absl::SimpleAtoi(member.metadata.substr(sizeof kExpect - 1), &expect) ? expect : 0;
}

GossipShell::GossipShell(Self& self, ControlLinks& links, Owner& owner)
    : self_(self),
      links_(links),
      owner_(owner),
      alarm_(self.host,
             [this] {
               Tell([](Swim& swim, absl::Time now, SwimActions& actions) {
                 swim.OnTimer(now, actions);
               });
             }),
      tasks_(self.log(), "gossip task failed") {}

absl::Status GossipShell::Start(const std::string& bind) {
  SwimSelf self;
  self.name = self_.name();
  self.nonce = self_.nonce;
  self.rpc_address = self_.address;
  self.gossip_address = self_.address;
  self.metadata = MetadataOf(self_.options);
  self.cluster = self_.cluster;
  if (auto status = Swim::Check(self_.options.swim, self); !status.ok()) return status;
  // The random id is the salt for the encryption. Each process has a different salt, because the id
  // comes from the operating system.
  seal_ = std::make_unique<GossipSeal>(self_.options.cluster_name, self_.host.RandomId(),
                                       self_.options.gossip_secrecy);
  seal_->SetKeys(self_.options.gossip_keys);
  auto socket = self_.host.network().Bind(bind);
  if (!socket.ok()) return socket.status();
  socket_ = kj::mv(*socket);
  swim_ = std::make_unique<Swim>(self_.options.swim, std::move(self),
                                 self_.host.random().Fork("swim"), self_.Now());
  alarm_.Set(swim_->NextDeadline());
  tasks_.add(Receive());
  return absl::OkStatus();
}

void GossipShell::SayStranded(bool stranded) {
  Tell([&](Swim& swim, absl::Time now, SwimActions&) {
    KJ_ASSERT(swim.SetMetadata(now, stranded ? kStranded : MetadataOf(self_.options)).ok());
  });
}

kj::Promise<void> GossipShell::Receive() {
  return socket_->Receive().then([this](DatagramEvent&& event) {
    const Datagram& datagram = event.datagram;
    if (const auto note = CrashNote::Parse(datagram.bytes)) {
      owner_.OnCrashNote(*note);
      return Receive();
    }
    Tell([&](Swim& swim, absl::Time now, SwimActions& actions) {
      if (event.kind == DatagramEvent::Kind::kRefused) {
        swim.OnDatagramRefused(now, datagram.from, actions);
      } else if (auto plain = Open(GossipSeal::Carrier::kDatagram, datagram.from, datagram.bytes)) {
        swim.OnDatagram(now, datagram.from, *plain, actions);
      }
    });
    return Receive();
  });
}

void GossipShell::Tell(const Event& event) {
  SwimActions actions;
  event(*swim_, self_.Now(), actions);
  Perform(std::move(actions));
}

absl::Status GossipShell::SetKeys(GossipKeys keys) {
  if (keys.empty() != seal_->keys().empty()) {
    return absl::FailedPreconditionError(
        "a running node can exchange its gossip keys, but it cannot get its first key or lose all "
        "keys");
  }
  seal_->SetKeys(std::move(keys));
  self_.log().Info("gossip keys", {{"ids", absl::StrJoin(seal_->keys().Ids(), ",")}});
  return absl::OkStatus();
}

std::optional<std::vector<std::byte>> GossipShell::Open(GossipSeal::Carrier carrier,
                                                        std::string_view from,
                                                        std::span<const std::byte> bytes) {
  auto plain = seal_->Open(carrier, bytes);
  if (plain.ok()) return std::move(*plain);
  const absl::Time now = self_.Now();
  dropped_at_ = now;
  drop_ = absl::StrCat("gossip from ", std::string(from),
                       " is dropped: ", std::string(plain.status().message()));
  if (now >= say_dropped_) {
    say_dropped_ = now + kSayDropped;
    self_.log().Warning("gossip dropped", {{"from", from},
                                           {"reason", std::string(plain.status().message())},
                                           {"dropped", seal_->counters().dropped()}});
  }
  return std::nullopt;
}

void GossipShell::OnNoDatagrams(const std::string& node, int in_a_row) {
  // A closed port loses all datagrams. A network that loses only some needs no operator, because
  // the links answer for them.
  if (in_a_row < kNoDatagramsInARow) {
    deaf_.erase(node);
    return;
  }
  const absl::Time now = self_.Now();
  std::erase_if(deaf_,
                [now](const auto& item) { return now - item.second.second > kNoDatagramsTold; });
  deaf_.try_emplace(node, now, now).first->second.second = now;
}

std::string GossipShell::Trouble() const {
  const absl::Time now = self_.Now();
  if (now - dropped_at_ < kDropTold) return drop_;
  std::vector<std::string> deaf;
  for (const auto& [node, times] : deaf_) {
    // Only report losses that last for some time, because a busy machine loses some datagrams,
    // too.
    const bool long_since = times.second - times.first > kNoDatagramsLong;
    if (long_since && now - times.second < kNoDatagramsTold) deaf.push_back(node);
  }
  if (deaf.empty()) return "";
  return absl::StrCat("datagrams (UDP) to ", absl::StrJoin(deaf, ", "),
                      " are lost, although connections (TCP) work: open the port for UDP, too");
}

void GossipShell::Perform(SwimActions actions) {
  // If a send fails, Swim may add probes to this list. The loop still ends, because there is at
  // most one probe of each member at a time.
  for (size_t i = 0; i < actions.datagrams.size(); ++i) {
    const auto datagram = std::move(actions.datagrams[i]);
    const auto sealed = seal_->Seal(GossipSeal::Carrier::kDatagram, datagram.bytes);
    const SendOutcome outcome = socket_->Send(datagram.to, sealed);
    if (outcome == SendOutcome::kSent) continue;
    swim_->OnSendFailed(self_.Now(), datagram.to,
                        outcome == SendOutcome::kUnreachable ? Swim::SendFailure::kUnreachable
                                                             : Swim::SendFailure::kLocal,
                        actions);
  }
  for (const auto& wanted : actions.push_pulls) PushPullWith(wanted);
  for (const auto& ping : actions.link_pings) PingOverLink(ping);
  alarm_.Set(swim_->NextDeadline());
  for (const SwimNotice& notice : actions.notices) owner_.OnNotice(notice);
}

// ---- Exchanges

void GossipShell::PushPullWith(const SwimActions::StartPushPull& wanted) {
  auto view = seal_->Seal(GossipSeal::Carrier::kExchange, swim_->MakePushPull(wanted.exchange));
  const absl::Duration limit = self_.options.swim.push_pull_timeout;
  const uint64_t exchange = wanted.exchange;
  auto failed = [this, exchange] {
    Tell([&](Swim& swim, absl::Time now, SwimActions& actions) {
      swim.OnPushPullFailed(now, exchange, actions);
    });
  };
  if (!wanted.name.empty() && links_.PeerOf(wanted.name) != nullptr) {
    auto request = links_.To(wanted.name).exchangeRequest();
    request.setView(codec::AsKj(view));
    tasks_.add(links_.Call(wanted.name, request, limit)
                   .then([this, exchange](auto&& answer) { Merge(exchange, answer); })
                   .catch_([failed](kj::Exception&&) { failed(); }));
    return;
  }
  const std::string& address = wanted.address;
  auto ask = [this, exchange, address, view = std::move(view)](Link& link) {
    auto request = link.rpc().Remote<control::Peer>().exchangeRequest();
    request.setView(codec::AsKj(view));
    return request.send().then([this, exchange, address, &link](auto&& answer) {
      owner_.OnSeedAnswer(address, link.peer().node);
      Merge(exchange, answer);
    });
  };
  auto visited = VisitAddress(self_.host, address, self_.Introduce(), limit, kj::mv(ask));
  tasks_.add(visited.then([this, failed, address](Visit&& visit) {
    if (visit.answered) return;
    owner_.OnSeedProblem(address, visit);
    failed();
  }));
}

void GossipShell::Merge(uint64_t exchange, control::ExchangeAnswer::Reader answer) {
  absl::Status merged = absl::UnavailableError("refused");
  auto view = answer.getView().size() == 0 ? std::nullopt
                                           : Open(GossipSeal::Carrier::kExchange, "an exchange",
                                                  codec::AsStd(answer.getView()));
  Tell([&](Swim& swim, absl::Time now, SwimActions& actions) {
    if (!view) return swim.OnPushPullFailed(now, exchange, actions);
    merged = swim.MergePushPull(now, exchange, *view, actions);
  });
  if (!merged.ok()) {
    self_.log().Debug("exchange failed", {{"reason", merged.ToString()},
                                          {"refused", std::string(answer.getRefused().cStr())}});
  }
}

void GossipShell::OnPushPull(const Introduction& peer, std::span<const std::byte> sealed,
                             control::ExchangeAnswer::Builder out) {
  const auto carrier = GossipSeal::Carrier::kExchange;
  auto view = Open(carrier, peer.address, sealed);
  if (!view) return out.setRefused("the gossip keys of the two nodes do not go together");
  Tell([&](Swim& swim, absl::Time now, SwimActions& actions) {
    auto answer = swim.AnswerPushPull(now, peer.address, *view, actions);
    if (answer.ok()) {
      out.setView(codec::AsKj(seal_->Seal(carrier, *answer)));
    } else {
      out.setRefused(std::string(answer.status().message()).c_str());
    }
  });
}

// ---- Pings over links

void GossipShell::PingOverLink(const SwimActions::StartLinkPing& ping) {
  const uint64_t probe = ping.probe;
  const Id128 meant = ping.member.id.nonce;
  auto tell = [this, probe, meant](ControlLinks::Probed probed) {
    const auto outcome =
        probed.nonce == meant ? Swim::LinkPing::kAnswered : Swim::LinkPing::kFailed;
    Tell([&](Swim& swim, absl::Time now, SwimActions& actions) {
      swim.OnLinkPing(now, probe, outcome, actions);
    });
  };
  tasks_.add(links_.Probe(ping.member.id.name, ping.limit).then(kj::mv(tell)));
}

}  // namespace troupe
