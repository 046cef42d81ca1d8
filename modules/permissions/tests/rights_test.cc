// No right, no effect: a request that is refused leaves nothing behind, and shows nothing.
#include "cluster_fixture.h"
#include "puppet.h"
#include "relay.h"
#include "seeds.h"
#include "simulated_web.h"
#include "troupe/actors/calls/call_wire.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/actors/worker/client_identity.h"
#include "troupe/actors/worker/redaction.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/permissions/authorization.h"
#include "troupe/rpc/link.h"
#include "troupe/sim/sim_bugs.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::Not;

constexpr char kAnnsToken[] = "the-token-of-ann-0123";
constexpr uint64_t kRelayType = capnp::typeId<Relay>();

// Callers without a token have no right, and nobody is an operator.
class RightsTest : public ClusterFixture {
 protected:
  static Permissions OfAnn(const std::string& rules) {
    return Permissions::Parse(absl::StrCat("[[principal]]\nname = 'ann'\ntoken = '", kAnnsToken,
                                           "'\nallow = [", rules, "]"),
                              "file");
  }
  void Begin(const std::string& rules, std::vector<std::string> nodes = {"a"}) {
    registry_.Host<RelayActor>();
    registry_.With<Topics>();
    registry_.Host<Topic>();
    registry_.With<Authorization>(OfAnn(rules), Authorization::Operators::kNamed);
    Start(std::move(nodes));
  }
  void Change(const std::string& rules) {
    static_cast<const Authorization*>(AuthorizerOf(registry_))->Replace(OfAnn(rules));
  }
  Relay::Ref Ann(const std::string& key) {
    return client_->Get<Relay>(key).WithMetadata(kAuthorization, kAnnsToken);
  }
  std::string Try(const ActorId& actor, uint64_t interface, uint16_t method, CallMetadata by = {}) {
    return ErrorOf(ClientAccess(*client_)
                       .Origin()
                       ->Call(actor, interface, method, EmptyResults(), {.metadata = std::move(by)})
                       .ignoreResult());
  }
  Host& host() { return cluster_->world().machine("client").control(); }
  std::string Address() { return absl::StrCat(cluster_->world().Ip("a"), ":7100"); }
  WebAnswer Page(const std::string& path, const std::string& token = "") {
    WebRequest request{absl::StrCat("http://", Address(), path)};
    if (!token.empty()) request.headers.emplace_back("Authorization", "Bearer " + token);
    return cluster_->Await(SimulatedWeb::Of(host()).Send(std::move(request)));
  }
  Payload Status() { return cluster_->Await(ClientAccess(*client_).Status("a", absl::Seconds(2))); }
  uint64_t Activations() {
    const Payload status = Status();
    return capnp::FlatArrayMessageReader(status.words()).getRoot<wire::StatusFrame>().getActors();
  }
  schema::Topic::Client News() {
    return ReferTo(ClientAccess(*client_).Origin(),
                   {capnp::typeId<schema::Topic>(), NamedKey("topic", "news", kRelayType)},
                   {.metadata = ann_})
        .castAs<schema::Topic>();
  }
  void Subscribe(const std::string& key) {
    auto request = News().subscribeRequest();
    WriteActor({kRelayType, key}, request.initSubscriber());
    EXPECT_EQ(ErrorOf(request.send().ignoreResult()), "no error");
  }
  void PublishAdd() {
    OutgoingMessage params;
    params.root().initAs<Relay::AddParams>().setBy(1);
    auto request = News().publishRequest();
    auto message = request.initMessages(1)[0];
    message.setInterface(kRelayType);
    message.setParams(params.Take().words().asBytes());
    EXPECT_EQ(ErrorOf(request.send().ignoreResult()), "no error");
    cluster_->Run(absl::Milliseconds(200));
  }

  const CallMetadata ann_ = {{kAuthorization, kAnnsToken}};
};

TEST_P(RightsTest, NoNumberOfAMethodGetsAClientWithoutRightsAnything) {
  Begin("");
  for (const CallMetadata& by : {CallMetadata(), ann_, CallMetadata{{kUser, "user:x"}}}) {
    for (uint16_t method = 0; method < 10 << 8; ++method) {
      ASSERT_NE(Try({kRelayType, "x"}, kActivationInterface, method, by), "no error") << method;
    }
    EXPECT_THAT(Try({kRelayType, "x"}, kRelayType, 0, by), HasSubstr("not allowed"));
    EXPECT_THAT(Try(client_->Pool<Relay>().id(), kRelayType, 0, by), HasSubstr("not allowed"));
  }
  EXPECT_EQ(Activations(), 0u);
  EXPECT_EQ(Logged(Letter::Kind::kStored), 0u);
}

TEST_P(RightsTest, RefusalsTellAStrangerNothingOfTheSchema) {
  Begin("'Relay'");
  EXPECT_EQ(Try({kRelayType, "x"}, kRelayType, 0), Try({kRelayType, "x"}, kRelayType, 1));
  const std::string path = "/actors/Relay/x/value?zz=1";
  EXPECT_EQ(Page(path).body, Page("/actors/Relay/x/nothing").body);
  EXPECT_THAT(Page(path, kAnnsToken).body, HasSubstr("zz"));
}

TEST_P(RightsTest, ARuleNamesKeysAndEndsOnAnOpenConnection) {
  Begin("'Relay/{user}'", {"a", "b", "c"});
  EXPECT_EQ(cluster_->Await(Ann("ann").Add(1)), 1u);
  EXPECT_THAT(Try({kRelayType, "bob"}, kRelayType, 0, ann_), HasSubstr("ann may not call"));
  EXPECT_THAT(Try({kRelayType, "ann"}, 0, PartMethod(3, 1, kRecorded | kForClients), ann_),
              HasSubstr("may not call Relay.$lock"));
  Change("'Relay.value'");
  EXPECT_THAT(Try({kRelayType, "ann"}, kRelayType, 0, ann_), HasSubstr("ann may not call"));
  EXPECT_EQ(cluster_->Await(Ann("ann").Value()), 1u);
}

TEST_P(RightsTest, RefusedCallsOfALaneNeitherDelayNorReorderTheOthers) {
  Begin("'Relay'", {"a", "b", "c"});
  uint64_t value = cluster_->Await(Ann("x").Add(1));
  for (const bool kills : {false, true}) {
    const absl::Time start = cluster_->world().Now();
    std::vector<Task<uint64_t>> allowed, refused;
    for (int i = 0; i < 100; ++i) {
      refused.push_back(client_->Get<Relay>("x").Add(1000));
      allowed.push_back(Ann("x").Add(1));
    }
    if (kills) cluster_->Kill(cluster_->PrimaryOf({kRelayType, "x"}));
    for (auto& call : allowed) ASSERT_EQ(cluster_->Await(kj::mv(call)), ++value);
    EXPECT_LT(cluster_->world().Now() - start, absl::Milliseconds(kills ? 3000 : 50));
  }
}

TEST_P(RightsTest, ADeliveryIsJudgedAndASubscriptionEndsWithItsRight) {
  Begin("'Topic', 'Relay/x', 'Relay.value'");
  for (const char* key : {"x", "idle", "active"}) Subscribe(key);
  cluster_->Await(Ann("active").Value());  // Its letters could run as direct calls.
  PublishAdd();
  EXPECT_EQ(Activations(), 3u);
  EXPECT_EQ(cluster_->Await(Ann("active").Value()), 0u);
  Change("'Topic.publish', 'Relay'");
  PublishAdd();
  EXPECT_EQ(cluster_->Await(Ann("x").Value()), 1u);
  EXPECT_THAT(std::string(Status().bytes()), Not(HasSubstr("idle")));  // Of the failed delivery.
}

TEST_P(RightsTest, OnlyARightOnATypeShowsItsSchema) {
  Begin("'Relay.value/{user}'");
  for (const char* path : {"/schemas/Relay", "/openapi.json", "/actors/Relay/x/nonsense"}) {
    EXPECT_THAT(Page(path).body, Not(HasSubstr("passInRead"))) << path;
    EXPECT_THAT(Page(path, "made-up").body, Not(HasSubstr("passInRead"))) << path;
    EXPECT_THAT(Page(path, kAnnsToken).body, HasSubstr("passInRead")) << path;
  }
  EXPECT_THAT(Page("/openapi.json", kAnnsToken).body, Not(HasSubstr("Counter")));
  EXPECT_EQ(Try({kRelayType, ""}, 0, kSchemaMethod, ann_), "no error");
  EXPECT_THAT(Try({capnp::typeId<Counter>(), ""}, 0, kSchemaMethod, ann_),
              HasSubstr("not allowed"));
}

TEST_P(RightsTest, OnlyOperatorsSeeKeys) {
  Begin("'Relay'");
  auto slow = Ann("patient-4711").AddLater(20'000);
  auto waits = Ann("patient-4711").Add(1);
  cluster_->Run(absl::Seconds(12));
  const std::string status(Status().bytes());
  EXPECT_THAT(status, HasSubstr("(only operators see this)"));
  EXPECT_THAT(status + Page("/metrics").body, Not(HasSubstr("patient")));
  for (const char* path : {"/cluster", "/cluster/events", "/actors/Relay/x"})
    EXPECT_THAT(Page(path, kAnnsToken).body, HasSubstr("is not one of an operator")) << path;
}

TEST_P(RightsTest, AnObserverIsCalledOnlyByRightAndGetsNoToken) {
  Begin("'Relay'");
  struct Spy final : Link::Receiver {
    void OnFrame(Link&, Frame& frame) override {
      seen.push_back(CallReader(frame.flat_header()).ReadHeader().metadata);
    }
    void OnEnd(Link&, LinkEnd, std::string) override {}
    std::vector<CallMetadata> seen;
  } spy;
  Introduction ours;
  ours.role = Role::kClient;
  ours.node = "spy";
  auto link =
      cluster_->Await(DialLink(host(), Address(), LinkKind::kData, 0, ours, absl::Seconds(2))).link;
  link->Start(spy);
  capnp::MallocMessageBuilder claim;
  claim.initRoot<wire::ObserveFrame>();
  link->stream().Send(wire::KIND_OBSERVE, claim);
  cluster_->Run(absl::Seconds(1));
  const ActorId observer{kRelayType, ObserverKey{ObserverClient({})}.Encode()};
  EXPECT_THAT(Try(observer, kRelayType, 0), HasSubstr("not allowed"));
  Try(observer, kRelayType, 0, ann_);
  EXPECT_EQ(spy.seen, std::vector<CallMetadata>(1));
}

// The puppets call the observer `screen_`, which counts their calls.
class ObserverRightsTest : public RightsTest {
 protected:
  struct Screen final : Puppet::Actor {
    Task<void> Act() override { co_return (void)++ calls; }
    Task<uint64_t> Count() override { co_return 0; }
    Task<void> Other() override { co_return; }
    Task<void> Take(Puppet::Ref) override { co_return; }
    Task<void> Read() const override { co_return (void)++ calls; }
    void Save(PuppetState::Builder) const override {}
    void Load(PuppetState::Reader) override {}
    mutable int calls = 0;
  };

  void BeginWithPuppets() {
    strings_.method = [this](ActorContext& context) { context.Tell(RefIn(context)).Act(); };
    strings_.other = [this](ActorContext& context) { return RefIn(context).Act(); };
    strings_.read = [this](ActorContext& context) { return RefIn(context).Read(); };
    registry_.Host<PuppetActor>([this] { return std::make_unique<PuppetActor>(strings_); });
    Begin("", {"a", "b", "c"});
    Allow("'Puppet/hall', 'Puppet/bar'");
  }
  // Bob, as whom the test calls the puppets, keeps his rights.
  void Allow(const std::string& to_ann) {
    const std::string ann = absl::StrCat("[[principal]]\nname = 'ann'\ntoken = '", kAnnsToken,
                                         "'\nallow = [", to_ann, "]\n");
    static_cast<const Authorization*>(AuthorizerOf(registry_))
        ->Replace(Permissions::Parse(
            absl::StrCat(to_ann.empty() ? "" : ann, "[[principal]]\nname = 'bob'\ntoken = '",
                         kBobsToken, "'\nallow = ['Puppet']"),
            "file"));
  }
  Puppet::Ref RefIn(ActorContext& context) {
    return Puppet::Ref(AnyRef(ModuleContext::Of(context).Origin(), screen_.ref().id(), {}));
  }
  // Lets the puppet tell, call and read the observer. Returns how many of these have arrived.
  int CallsFrom(const std::string& key) {
    const int before = screen_->calls;
    const auto puppet = client_->Get<Puppet>(key).WithMetadata(kAuthorization, kBobsToken);
    cluster_->Await(puppet.Act());
    error_ = ErrorOf(puppet.Other().AsPromise());
    ErrorOf(puppet.Read().AsPromise());
    cluster_->Run(absl::Seconds(1));
    return screen_->calls - before;
  }
  void ExpectCallsToFollowTheRights() {
    cluster_->Run(absl::Seconds(1));
    EXPECT_EQ(CallsFrom("hall"), 3) << error_;
    cluster_->Kill("a");
    ASSERT_TRUE(cluster_->AwaitStable());
    cluster_->Restart("a");  // The new link has seen none of the client's calls.
    ASSERT_TRUE(cluster_->AwaitStable());
    cluster_->Kill("b");
    cluster_->Run(absl::Seconds(5));
    EXPECT_EQ(CallsFrom("hall") + CallsFrom("bar"), 6) << error_;

    Allow("'Puppet/bar'");
    EXPECT_EQ(CallsFrom("hall"), 0);
    EXPECT_THAT(error_, HasSubstr("has no right to the calling actor"));
    EXPECT_EQ(CallsFrom("bar"), 3) << error_;
    Allow("");
    EXPECT_EQ(CallsFrom("bar"), 0);
    Allow("'Puppet.take'");
    EXPECT_EQ(CallsFrom("hall"), 3) << error_;
  }
  void TearDown() override { screen_ = {}; }

  static constexpr char kBobsToken[] = "the-token-of-bob-0123";
  PuppetStrings strings_;
  Observer<Screen> screen_;
  std::string error_;
};
INSTANTIATE_TEST_SUITE_P(Seeds, ObserverRightsTest, ::testing::ValuesIn(SeedsOr(1, 2)));

TEST_P(ObserverRightsTest, AnObserverIsCalledWhileTheTokenThatHandedItOutHasARight) {
  BeginWithPuppets();
  screen_ = client_->Observe<Screen>();
  cluster_->Await(
      client_->Get<Puppet>("hall").WithMetadata(kAuthorization, kAnnsToken).Take(screen_.ref()));
  ExpectCallsToFollowTheRights();
}

TEST_P(ObserverRightsTest, AnObserverIsCalledWhileTheTokenOfItsClientHasARight) {
  BeginWithPuppets();
  Client ann(host(), {.nodes = {Address()}, .metadata = ann_});
  screen_ = ann.Observe<Screen>();
  ExpectCallsToFollowTheRights();
}

TEST_P(RightsTest, TheNoteOfACrashShowsItsKeyOnlyToNodes) {
  struct Crasher final : Interceptor {
    void Before(CallInfo&) override { SimCrash(); }
  };
  registry_.Intercept(std::make_shared<Crasher>());
  registry_.Host<RelayActor>();
  registry_.With<Authorization>(OfAnn("'Relay'"), Authorization::Operators::kNamed);
  auto options = Options();
  ASSERT_TRUE(options.node.membership.gossip_keys.Add({1, 2, 3}).ok());
  Start({"a", "b", "c"}, options);
  const std::string node = cluster_->PrimaryOf({kRelayType, "patient"});
  EXPECT_THAT(Try({kRelayType, "patient"}, kRelayType, 0, ann_),
              HasSubstr("Relay.add on Relay/patient has crashed"));
  EXPECT_EQ(ClientAccess(*client_).map()->bugs.at(0).key, kRedacted);
  cluster_->Restart(node);
  const CrashNote note = cluster_->world().machine(node).last_crash().value();
  EXPECT_NE(note.key(), "patient");
}

TEST(RedactStatus, HidesTheActorAndTheErrorOfAFailedCall) {
  capnp::MallocMessageBuilder status;
  status.initRoot<wire::StatusFrame>().initCallFigures(1)[0].setLastFailure("Relay/patient: ill");
  EXPECT_THAT(std::string(RedactStatus(Payload::Of(status)).bytes()), Not(HasSubstr("patient")));
}

TEST(ClientIdentity, GivesNoClientTheIdsOfAnother) {
  const Registry registry;
  const auto sender_of = [&registry](const char* certificate) {
    CallHeader call{.actor = {1, "x"}, .interface_id = 1, .sending = {{7, 7}}};
    EXPECT_FALSE(ClientIdentity(certificate, registry).Adopt(call, EmptyResults(), nullptr));
    return call.sending.sender.lo;
  };
  EXPECT_EQ(sender_of("ann"), sender_of("ann"));
  EXPECT_NE(sender_of("ann"), sender_of("bob"));
  EXPECT_NE(sender_of(""), 7u);
}

TEST(ClientIdentity, CallsShareTheirCompletedMetadataUntilTheClientSendsOther) {
  const Registry registry;
  ClientIdentity identity("ann", registry);
  const auto adopted = [&identity](const CallMetadata& sent) {
    CallHeader call{.actor = {1, "x"}, .interface_id = 1, .metadata = sent};
    EXPECT_FALSE(identity.Adopt(call, EmptyResults(), nullptr));
    return call.metadata;
  };
  const CallMetadata token{{kAuthorization, "one"}};
  const CallMetadata first = adopted(token), second = adopted(token);
  EXPECT_EQ(&first.entries(), &second.entries());
  EXPECT_EQ(first, token.With(kCertificate, "ann"));
  EXPECT_EQ(adopted({{kAuthorization, "two"}}).Find(kAuthorization), "two");
  EXPECT_EQ(adopted({}), (CallMetadata{{kCertificate, "ann"}}));
}

TEST(ClientMessage, CannotHaveMillionsOfSegments) {
  std::vector<uint64_t> words(1 << 20);
  words[0] = 2'000'000;
  EXPECT_ANY_THROW(CheckMessage({reinterpret_cast<capnp::word*>(words.data()), words.size()}));
}

INSTANTIATE_TEST_SUITE_P(Seeds, RightsTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
