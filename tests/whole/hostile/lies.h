// Lies: draws well-formed requests of all kinds, with false fields. Names and ids come from small
// sets, and grants from earlier answers, so that the requests meet each other.
#pragma once

#include "hostile_fixture.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/queries/client/cluster_scan.h"
#include "troupe/queries/queries.capnp.h"
#include "troupe/rpc/message_bytes.h"
#include "troupe/rpc/wire_id.h"

namespace troupe {

class Lies {
 public:
  // `client` only makes refs. `liar` must get no answer after the end of this object.
  Lies(Liar& liar, Client& client, Random random) : liar_(liar), client_(client), random_(random) {}

  void TellOne() {
    (this->*OneOf({&Lies::Lock, &Lies::Lock, &Lies::Lock, &Lies::Commit, &Lies::EndLock,
                   &Lies::PassRef, &Lies::UseTopic, &Lies::UseGroup, &Lies::CallMethod,
                   &Lies::CallFramework, &Lies::Scan, &Lies::SendOtherFrame}))();
  }
  size_t locks() const { return held_.size(); }  // That it has ever got.

 private:
  struct Held {
    ActorId actor;
    LockName name;
  };

  template <typename T>
  T OneOf(std::initializer_list<T> all) {
    return all.begin()[random_.Below(all.size())];
  }
  uint16_t Below(uint16_t bound) { return static_cast<uint16_t>(random_.Below(bound)); }
  uint64_t Number() {
    return OneOf<uint64_t>({0, 1, 2, random_.Next(), INT64_MAX, 1ull << 63, UINT64_MAX});
  }
  uint64_t Type() {
    return OneOf({capnp::typeId<Purse>(), capnp::typeId<Porter>(), capnp::typeId<Counter>(),
                  kUnhostedType, Number()});
  }
  ActorId AnyActor() {
    return {Type(), OneOf<std::string>({"p0", "p1", "", "\x1b[2J\n\xff", PoolKey(), ChildKey("x"),
                                        ObserverKey{ObserverClient(liar_.id()), 0, 1}.Encode()})};
  }
  ActorId Victim() {
    return random_.Chance(0.1) ? AnyActor() : PurseId(absl::StrCat("p", Below(3)));
  }
  Id128 Run() { return {1, Below(2)}; }
  Held SomeLock() {
    if (held_.empty() || random_.Chance(0.2)) return {Victim(), {Run(), {Number(), Number()}}};
    return held_.rbegin()[random_.Below(std::min<size_t>(held_.size(), 3))];
  }
  Porter::Ref SomeRef() { return ReferTo<Porter>(ClientAccess(client_).Origin(), AnyActor()); }

  void Send(const ActorId& actor, uint64_t interface_id, uint16_t method, const Payload& params,
            Liar::OnResults then = nullptr) {
    CallHeader header = liar_.Header(actor, interface_id, method);
    const auto lies = [this] { return random_.Chance(0.04); };
    if (lies()) header.id = ClientCall{{1, Number()}, kChosenId};
    if (lies()) header.id = ActorCall{Victim(), Run(), random_.Chance(0.5)};
    if (lies()) header.chain = {{Victim(), Number()}};
    if (lies()) header.by_actor = true;
    if (lies()) header.patience = wire::Patience::MAY_HAVE_RUN;
    if (lies())
      header.sending = {{2, Number()}, 0, Number(), Number(), Number(), Number(), {Number()}};
    if (lies())
      header.metadata = header.metadata.With(OneOf({+kCertificate, +kTokenHash, +kAnonymous}), "x");
    liar_.Send(header, params, std::move(then));
  }

  void Lock() {
    const ActorId actor = Victim();
    const TransactionStamp stamp{Run(), static_cast<int64_t>(Number()),
                                 absl::Milliseconds(OneOf({0, 200, 5000, INT32_MAX})), Victim(),
                                 random_.Chance(0.1) ? SomeLock().name.grant : Grant()};
    const uint16_t method = random_.Chance(0.9) ? kLookMethod : Below(8);
    Send(actor, kActivationInterface, kTransactedMethod,
         Encode(TransactedCall{stamp, actor.type, method, EmptyResults()}),
         [this, actor, id = stamp.id](const Payload& results) {
           const TransactedAnswer answer = DecodeTransactedAnswer(results);
           if (const auto* done = std::get_if<TransactedAnswer::Done>(&answer.body))
             held_.push_back({actor, {id, done->grant}});
         });
  }
  void Commit() {
    const Held first = SomeLock();
    CommitRequest request{first.name.id, first.name.grant, {}};
    for (int left = OneOf({0, 1, 2, 63}); left > 0; --left) {
      const Held other = SomeLock();
      request.others.push_back({random_.Chance(0.5) ? other.actor : AnyActor(), other.name.grant});
    }
    Send(first.actor, kActivationInterface, kCommitMethod, Encode(request));
  }
  void EndLock() {
    const Held lock = SomeLock();
    Send(lock.actor, kActivationInterface,
         OneOf({kReleaseMethod, kFinishMethod, kAskMethod, kOverMethod}), Encode(lock.name));
  }
  void PassRef() {
    OutgoingMessage message;
    auto params = message.root().initAs<Porter::ByTellParams>();
    params.setId(absl::StrCat(Below(100)).c_str());
    params.setTo(SomeRef());
    const uint64_t type = capnp::typeId<Porter>();
    Send({type, "p0"}, type, Below(4), message.Take());
  }
  // The methods of topics and groups that name an actor have it in their first pointer.
  Payload NamingAnActor() {
    OutgoingMessage message;
    auto params = message.root().initAs<schema::Topic::SubscribeParams>();
    params.setFrom(Number());
    WriteActor(AnyActor(), params.initSubscriber());
    return message.Take();
  }
  void UseTopic() {
    const uint64_t type = capnp::typeId<schema::Topic>();
    const ActorId topic{type, NamedKey("topic", "news", capnp::typeId<Porter>())};
    if (random_.Chance(0.6))
      return Send(topic, type, random_.Chance(0.5) ? 1 : Below(9), NamingAnActor());
    OutgoingMessage message;
    auto one = message.root().initAs<schema::Topic::PublishParams>().initMessages(1)[0];
    one.setInterface(OneOf({capnp::typeId<Porter>(), Type()}));
    one.setMethod(OneOf<uint16_t>({0, 4, 99, kFinishMethod, kEraseMethod}));
    one.setParams(DataOf(EmptyResults().bytes()));
    Send(topic, type, 0, message.Take());
  }
  void UseGroup() {
    const uint64_t type = capnp::typeId<schema::Group>();
    const uint16_t method = Below(3);
    Send({type, NamedKey("group", "all", capnp::typeId<Porter>())}, type, method, NamingAnActor());
  }
  void CallMethod() {
    const ActorId actor = AnyActor();
    const uint64_t interface_id = OneOf({actor.type, capnp::typeId<schema::HasWorkflows>()});
    if (interface_id != kActivationInterface) Send(actor, interface_id, Below(10), EmptyResults());
  }
  // The simulator has no certificates, so each of its clients may call the methods for operators.
  void CallFramework() {
    const auto table = static_cast<TableId>(1 + Below(10));
    const unsigned flags = OneOf<unsigned>({kRecorded | kForClients, Below(32) * 8u});
    const uint16_t part = PartMethod(table, static_cast<uint8_t>(Below(4)), flags);
    const uint16_t method =
        OneOf({part, part, kEraseMethod, kSchemaMethod, kScanMethod, kWaitersMethod,
               static_cast<uint16_t>(kInspectMethod + 1 + Below(20))});
    Send(Victim(), kActivationInterface, method, EmptyResults());
  }
  void Scan() {
    OutgoingMessage message;
    auto request = message.root().initAs<wire::ScanRequest>();
    request.setMost(static_cast<uint32_t>(Number()));
    request.setWithState(true);
    Send(Victim(), kActivationInterface, kScanMethod, message.Take());
  }
  // The liar offers observers, but answers none of their calls.
  void SendOtherFrame() {
    Link* const link = liar_.LinkTo(OneOf({"a", "b", "c"}));
    if (link == nullptr) return;
    capnp::MallocMessageBuilder frame;
    const uint16_t kind = OneOf({wire::KIND_OBSERVE, wire::KIND_MAP_PULL, wire::KIND_ANSWER});
    if (kind == wire::KIND_OBSERVE)
      WriteId(liar_.id(), frame.initRoot<wire::ObserveFrame>().initSecret());
    if (kind == wire::KIND_MAP_PULL) frame.initRoot<wire::MapPull>();
    if (kind == wire::KIND_ANSWER) return SendAnswer(link->stream(), Number(), EmptyResults(), 0);
    link->stream().Send(kind, frame);
  }

  Liar& liar_;
  Client& client_;
  Random random_;
  std::vector<Held> held_;
};

}  // namespace troupe
