#include "troupe/actors/worker/inbound_links.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/calls/wait_method.h"
#include "troupe/actors/channels/parcel.h"
#include "troupe/actors/replication.capnp.h"
#include "troupe/actors/schemas.capnp.h"
#include "troupe/actors/worker/redaction.h"
#include "troupe/membership/map/cluster_codec.h"
#include "troupe/rpc/link_rpc.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/destroy_later.h"
#include "troupe/runtime/tls/strangers.h"

namespace troupe {
namespace {

// Returns true for the small calls by which an operator finds and ends trouble.
bool IsCommand(const CallReader& in, size_t bytes) {
  constexpr size_t kCommandBytesMax = 4 << 10;
  if (in.interface_id() != kActivationInterface || bytes > kCommandBytesMax) return false;
  const CallHeader call{{}, kActivationInterface, in.method_id()};
  return IsErase(call) || (TableOf(call) == 0 && !IsWait(call));
}

// The link is accepted only while less than one part in so many of the room for clients is taken.
// So the extra links of busy clients (client/worker_links.h) leave half of it to first links.
size_t ShareOf(const Introduction& peer) { return peer.is_extra ? 2 : 1; }

}  // namespace

class InboundLinks::Reporter final : public wire::Reporter::Server {
 public:
  Reporter(InboundLinks& links, uint64_t session) : links_(links), session_(session) {}

 private:
  kj::Promise<void> status(StatusContext call) override {
    return links_.StatusFor(session_).then([call](Payload&& status) mutable {
      capnp::FlatArrayMessageReader reader(status.words());
      call.setResults(reader.getRoot<wire::StatusFrame>());
    });
  }

  InboundLinks& links_;
  const uint64_t session_;
};

InboundLinks::InboundLinks(WorkerSelf& self, Owner& owner)
    : self_(self),
      owner_(owner),
      newcomers_(self.options.limits.hellos),
      others_(
          self, newcomers_, [&owner] { return owner.origin(); },
          [&owner] { return owner.NewOriginOfOneCaller(); }),
      observers_(self.host, self.introduction.node, self.options.limits.observers),
      schemas_(OutlinesOf(self.registry), self.introduction.node) {}

// ---- Links

std::optional<RefusalReason> InboundLinks::Judge(const Introduction& theirs,
                                                 const std::string& address) const {
  const size_t most =
      std::min(self_.options.limits.client_sessions, self_.options.memory->ConnectionsMax()) /
      ShareOf(theirs);
  const bool full = clients_.total() >= most || clients_.Of(address) >= MostOfOneAddress(most);
  if (theirs.role == Role::kClient && full) {
    return RefusalReason{wire::Refusal::Reason::BUSY,
                         absl::StrCat("worker ", self_.options.index, " of node ",
                                      self_.introduction.node, " serves ", clients_.total(),
                                      " clients; at most ", most, " can be connected")};
  }
  if (!self_.map || theirs.role == Role::kClient) return std::nullopt;
  const auto* node = self_.map->FindNode(theirs.node);
  if (node == nullptr || theirs.boot == 0 || theirs.boot >= node->boot) return std::nullopt;
  return RefusalReason{
      wire::Refusal::Reason::STALE,
      absl::StrCat("node ", theirs.node, " has been started again; this is its former process")};
}

void InboundLinks::Accept(kj::Own<DetachedStream> stream, std::string peer_address) {
  auto attached = self_.host.network().Attach(kj::mv(stream));
  const std::string address = CountedPart(peer_address);
  auto judge = [this, address, file = FileBudget::DescriptorOf(*attached)](
                   const Introduction& theirs) -> std::optional<RefusalReason> {
    const auto why =
        self_.options.limits.files.WhyNoClient(file * ShareOf(theirs), clients_.Of(address));
    if (theirs.role != Role::kClient || why.empty()) return Judge(theirs, address);
    return RefusalReason{wire::Refusal::Reason::BUSY,
                         absl::StrCat("node ", self_.introduction.node, " ", why)};
  };
  auto link = AcceptLink(self_.host, kj::mv(attached), self_.introduction, std::move(judge));
  self_.tasks.add(newcomers_.Run(peer_address, kj::mv(link))
                      .then([this, address](kj::Own<Link> link) { Open(kj::mv(link), address); },
                            [this, peer_address](kj::Exception&& e) {
                              LogRefusal(self_.host, peer_address, Words(e));
                            }));
}

void InboundLinks::Open(kj::Own<Link> link, const std::string& address) {
  // Check the limit for the number of clients again, because other clients may have connected since
  // Judge() has checked the hello of this client.
  if (auto refusal = Judge(link->peer(), address); refusal.has_value()) {
    StrangerLog(self_.host).Info("connection closed", {{"reason", refusal->detail}});
    return;
  }
  const uint64_t id = next_session_++;
  const auto place = session_of_[link.get()] = sessions_.try_emplace(id).first;
  Session& session = place->second;
  if (link->peer().role == Role::kClient) {
    clients_.Add(address);
    session.address = address;
    link->stream().CountIn(self_.buffers);
    session.identity = ClientIdentity(link->peer().certificate, self_.registry);
    if (!link->peer().certificate.empty()) session.held_bytes = &held_of_[link->peer().certificate];
  }
  session.link = kj::mv(link);
  session.link->Start(*this);
}

void InboundLinks::Close(std::map<uint64_t, Session>::iterator session) {
  auto& link = session->second.link;
  if (link->peer().role == Role::kClient) clients_.Remove(session->second.address);
  session_of_.erase(link.get());
  owner_.OnClosed(*link);
  if (const auto claim = session->second.claim) claims_.erase(*claim);
  observers_.Close(session->first);
  schemas_.Close(session->first);
  DestroyLater(self_.tasks, kj::mv(link));  // Code of the link may be running now.
  sessions_.erase(session);
}

void InboundLinks::OnEnd(Link& link, LinkEnd end, std::string detail) {
  auto known = session_of_.find(&link);
  if (known == session_of_.end()) return;
  if (end == LinkEnd::kMalformed) {
    StrangerLog(self_.host)
        .Warning("link ended: the peer sent a malformed message",
                 {{"peer", link.peer().node}, {"detail", detail}});
  } else if (end == LinkEnd::kSilent) {
    StrangerLog(self_.host).Info("link ended", {{"peer", link.peer().node}, {"detail", detail}});
  }
  Close(known->second);
}

void InboundLinks::OnFrame(Link& link, Frame& frame) {
  auto known = session_of_.find(&link);
  if (known == session_of_.end()) return;
  auto& [id, session] = *known->second;
  switch (frame.kind()) {
    case wire::KIND_CALL:
      return OnCallFrame(id, session, frame);
    case wire::KIND_REPLICA:
      if (link.peer().role == Role::kNode && link.peer().boot != 0) {
        owner_.OnReplicaFrame(link, frame);
      }
      return;
    case wire::KIND_PARCELS:
      if (link.peer().role == Role::kNode) OnParcels(frame);
      return;
    case wire::KIND_MAP_PULL:
      session.wants_map = true;
      if (self_.map && client_maps_.IsNewsFor(frame.header<wire::MapPull>().getHave())) {
        SendMap(session);
      }
      return;
    case wire::KIND_OBSERVE:
      if (link.peer().role == Role::kClient) OnObserveFrame(id, session, frame);
      return;
    case wire::KIND_ANSWER:
      return observers_.OnAnswer(id, frame);
    case wire::KIND_SCHEMAS:
      if (link.peer().role == Role::kClient) schemas_.OnFrame(id, link, frame);
      return;
    case wire::KIND_RPC:
      if (!link.rpc().serves()) {  // Created on demand, because few links need it.
        link.rpc().Serve(kj::heap<Reporter>(*this, id), self_.options.limits.status_pulls);
      }
      return link.rpc().Take(frame);
    default:
      if (link.peer().role == Role::kNode) owner_.OnOtherFrame(link, frame);
  }
}

kj::Promise<Payload> InboundLinks::StatusFor(uint64_t id) {
  if (!sessions_.contains(id)) return Disconnected("the link has ended");
  auto answer = kj::newPromiseAndFulfiller<Payload>();
  sessions_.at(id).status_calls.push_back(kj::mv(answer.fulfiller));
  status_wanted_.push_back(id);
  CollectStatus();
  return kj::mv(answer.promise);
}

// Collecting a status takes time on all threads of the node. So it is done at most every 10 ms, and
// the requests that arrive meanwhile share the next result.
void InboundLinks::CollectStatus() {
  if (status_wanted_.empty() || std::exchange(collects_status_, true)) return;
  auto answer = [this, ids = std::exchange(status_wanted_, {})](Payload status) {
    const Payload redacted = self_.rights.authorizer() ? RedactStatus(status) : status;
    for (const uint64_t id : ids) {
      if (!sessions_.contains(id)) continue;
      Session& session = sessions_.at(id);
      session.status_calls.front()->fulfill(
          Payload(session.identity.WhyNoOperator().empty() ? status : redacted));
      session.status_calls.pop_front();
    }
  };
  self_.control.Status(self_.options.index, std::move(answer));
  self_.tasks.add(self_.host.timer().afterDelay(10 * kj::MILLISECONDS).then([this] {
    collects_status_ = false;
    CollectStatus();
  }));
}

// ---- Calls

// Throws if a message between shards is malformed.
void InboundLinks::OnParcels(Frame& frame) {
  const auto all = frame.payload().asChars();
  std::string parcels;
  parcels.reserve(all.size());
  const absl::Duration age = std::max(self_.Recent() - frame.sent(), absl::ZeroDuration());
  ForEachParcel({all.begin(), all.size()}, [&](const Parcel& parcel, std::string_view body) {
    AppendFlat(parcel, parcels);
    while (parcel.kind == Parcel::Kind::kLetters && !body.empty()) {
      const Letter letter = Letter::Take(body);
      letter.Check();
      KJ_REQUIRE(letter.travels() && parcel.sender < kClientBit &&
                     letter.postmark().from == parcel.from && letter.postmark().to == parcel.to,
                 "a message is on the wrong channel");
      parcels += letter.bytes();
      if (letter.timed()) letter.SetTimeInCopy(letter.time() - age, parcels);
    }
    parcels += body;
  });
  owner_.OnParcels(parcels);
}

void InboundLinks::OnCallFrame(uint64_t id, Session& session, Frame& frame) {
  const CallReader in(frame.flat_header());
  const uint64_t number = in.number();
  const size_t bytes = frame.payload().size() * sizeof(capnp::word) + kWaitingCallBytes;
  ++session.calls;
  const auto refuse = [&](auto why) { Answer(id, number, RefusalOf(in.patience(), why)); };
  const bool of_client = session.link->peer().role == Role::kClient;
  const bool command =
      of_client && IsCommand(in, bytes) && session.identity.WhyNoOperator().empty();
  size_t* const held = command ? nullptr : session.held_bytes;
  size_t& room = command ? held_command_bytes_ : held_call_bytes_;
  // A certificate's own calls count a third more, so it gets only three quarters of the room that
  // other clients leave.
  if (auto full = NoRoomFor(session, bytes, room + (held == nullptr ? 0 : *held / 3)))
    return refuse(Overloaded(*full));
  auto header = in.ReadHeader(session.last_metadata);  // Only now, so that a refusal is cheap.
  // Throws if the payload is not a valid message. So actors never get a message that cannot be
  // read.
  CheckMessage(frame.payload());
  if (of_client) {
    if (auto why = session.identity.Adopt(header, {nullptr, frame.payload()}, self_.map.get()))
      return refuse(*why);
  }
  using Agreement = SchemaLinks::Verdict::Kind;
  const auto& schema = schemas_.Judge(id, header.actor.type);
  if (schema.kind == Agreement::kConflict) return refuse(SchemaConflict(header, schema.conflict));
  absl::Time deadline = DeadlineHere(frame.sent(), in.time_left());
  // Reads that wait for news may fill only half of the room, or a quarter if they are from clients.
  // Beyond that, they are answered without waiting.
  if (IsWait(header) && self_.WhyNoMemoryFor(bytes, (of_client ? 4 : 2) * held_call_bytes_))
    deadline = std::min(deadline, self_.Now() + kDeadlineWithoutWait);
  room += bytes;
  if (held != nullptr) *held += bytes;
  self_.memory.OnTaken(bytes);
  // A frame keeps alive the whole buffer into which it was read, which may be much larger than the
  // call. So copy the parameters if memory is low, or if the call will wait for long.
  const bool copies = self_.memory.level() >= MemoryLevel::kLow || IsWait(header);
  Payload params = copies ? Payload::Copy(frame.payload()) : frame.SharePayload();
  auto call = kj::heap<InboundCall>(std::move(header), std::move(params), deadline,
                                    [this, id, number, bytes, held, &room](CallOutcome&& outcome) {
                                      room -= bytes;
                                      if (held != nullptr) *held -= bytes;
                                      Answer(id, number, std::move(outcome));
                                    });
  if (schema.kind != Agreement::kFits && !IsObserverKey(call->header().actor.key)) {
    return owner_.SendBack(*call, "it is not known yet whether the schemas of caller and node fit");
  }
  owner_.OnCall(kj::mv(call));
}

// The text of the conflict quotes the schema, so only a caller that may see the schema gets it.
kj::Exception InboundLinks::SchemaConflict(const CallHeader& call,
                                           const std::string& conflict) const {
  const bool shown =
      self_.map && !self_.rights.WhyNotKnow(call.metadata, call.actor.type, *self_.map);
  return Failed(absl::StrCat("the caller was built from another schema than node ",
                             self_.introduction.node, ": ", shown ? conflict : kRedacted,
                             ". Build it with the schema of the cluster"));
}

std::optional<std::string> InboundLinks::NoRoomFor(const Session& session, size_t call_bytes,
                                                   size_t held_bytes) const {
  const auto& limits = self_.options.limits;
  if (session.calls > limits.session_calls) {
    return absl::StrCat("more than ", limits.session_calls,
                        " calls are unanswered on one connection to node ", self_.introduction.node,
                        "; call again later");
  }
  return self_.WhyNoMemoryFor(call_bytes, held_bytes);
}

void InboundLinks::Answer(uint64_t session, uint64_t number, CallOutcome&& outcome) {
  ++answered_;
  auto it = sessions_.find(session);
  if (it == sessions_.end()) return;  // The link has ended.
  --it->second.calls;
  SendAnswer(it->second.link->stream(), number, std::move(outcome), self_.map_version());
}

// ---- Observers

void InboundLinks::OnObserveFrame(uint64_t id, Session& session, Frame& frame) {
  const auto shown = frame.header<wire::ObserveFrame>().getSecret();
  const Id128 secret{shown.getHi(), shown.getLo()};
  ObserverRights rights(session.identity, frame.payload());
  if (session.claim) claims_.erase(*session.claim);
  session.claim = claims_.emplace(ObserverClient(secret), std::move(rights));
  observers_.Claim(id, *session.link, secret);
}

void InboundLinks::CallObserver(kj::Own<InboundCall> call) {
  const auto key = ObserverKey::Decode(call->header().actor.key);
  if (!key) {
    return call->Finish(Failed(
        absl::StrCat("the key of ", self_.NameOf(call->header().actor),
                     " begins with bytes that are reserved for observers: use another key")));
  }
  if (auto why = WhyNotObserved(call->header(), key->client)) return call->Finish(*std::move(why));
  observers_.Call(kj::mv(call), *key);
}

// The error is DISCONNECTED, because actors then drop the ref. That of a one-way call reaches
// nobody, so the log has it, too.
std::optional<kj::Exception> InboundLinks::WhyNotObserved(const CallHeader& call,
                                                          const Id128& client) {
  const Authorizer* const authorizer = self_.rights.authorizer();
  if (authorizer == nullptr) return std::nullopt;
  const auto [first, end] = claims_.equal_range(client);
  if (first == end) return std::nullopt;  // The call will find no link.
  const auto why = std::prev(end)->second.WhyNot(call, *authorizer, self_.registry, *self_.map);
  if (!why) return std::nullopt;
  const std::string error =
      absl::StrCat("the client of observer ", call.actor.ToString(),
                   " has no right to the calling actor: ", Words(*why),
                   "; a C++ client of 1.0.0-rc.1 shows no token for this, so build it again");
  StrangerLog(self_.host).Warning("an observer is not called", {{"reason", error}});
  return Disconnected(error);
}

// ---- The map

void InboundLinks::OnMap(const ClusterState* before) {
  client_maps_.OnMap(before, *self_.map);
  others_.OnMap();
  // Close links of nodes that have restarted or left. Frames that were sent before the restart must
  // have no effect any more (P1.6).
  for (auto it = sessions_.begin(); it != sessions_.end();) {
    const auto& peer = it->second.link->peer();
    const auto* node = peer.role == Role::kNode ? self_.map->FindNode(peer.node) : nullptr;
    const bool known = node != nullptr && peer.boot != 0;
    const bool left = known && peer.boot == node->boot && node->state == NodeState::kLeft;
    const bool replaced = left || (known && peer.boot < node->boot);
    auto next = std::next(it);
    if (replaced) Close(it);
    it = next;
  }
}

void InboundLinks::SendMaps(absl::Time now) {
  if (!client_maps_.TakeDue(now)) return;
  for (auto& [id, session] : sessions_) {
    if (session.wants_map) SendMap(session);
  }
}

void InboundLinks::SendMap(Session& session) {
  // Skip a client that does not read its data. The client asks for the map when a node sends one of
  // its calls back.
  if (session.link->stream().backlog() > kBacklogPause) return;
  const uint64_t version = self_.map->version;
  const bool whole = self_.map->bugs.empty() || session.identity.WhyNoOperator().empty();
  auto& encoded = whole ? encoded_ : redacted_;
  if (encoded.version != version) {
    capnp::MallocMessageBuilder message;
    const auto out = message.initRoot<wire::ClusterState>();
    whole ? Write(*self_.map, out) : Write(RedactMap(*self_.map), out);
    encoded = {Payload::Of(message), version};
  }
  capnp::MallocMessageBuilder header;
  header.initRoot<wire::MapFrame>().setVersion(version);
  session.link->stream().Send(wire::KIND_MAP, header, encoded.map.words());
}

}  // namespace troupe
