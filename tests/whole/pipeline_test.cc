// Tests of calls to refs that have not arrived yet (promise pipelining).
#include "capnp/rpc-twoparty.h"
#include "cluster_fixture.h"
#include "kiosk.h"
#include "troupe/actors/gateway.capnp.h"
#include "troupe/actors/worker/gateway.h"

namespace troupe {
namespace {

class PipelineTest : public ClusterFixture {
 protected:
  absl::Time Now() { return cluster_->world().machine("client").control().clock().Now(); }
};

// A standard Cap'n Proto RPC client asks for an actor, calls it, and calls the ref that this call
// returns. It sends all three requests without waiting for an answer, so they must take only one
// round trip.
TEST_P(PipelineTest, AChainOfCallsCostsOneRoundTrip) {
  registry_.Host<KioskActor>();
  Start({"a", "b", "c"});
  auto& host = cluster_->world().machine("client").control();
  auto dialed =
      cluster_->Await(host.network().Dial(cluster_->world().Ip("a") + ":7100", absl::Seconds(1)));
  constexpr absl::Duration kOneWay = absl::Milliseconds(100);
  cluster_->world().SetLink("client", "a", {.latency_min = kOneWay, .latency_max = kOneWay});
  capnp::TwoPartyClient rpc(*dialed.stream);
  const absl::Time start = Now();
  auto asked = rpc.bootstrap().castAs<gateway::Node>().actorRequest();
  asked.setType(capnp::typeId<Kiosk>());
  asked.setKey(kj::StringPtr("main").asBytes());
  auto other = asked.send().getActor().castAs<Kiosk>().otherRequest();
  other.setKey("main");
  auto looked = other.send().getKiosk().lookRequest().send();
  EXPECT_EQ(cluster_->Await(looked.then([](auto&& results) { return results.getPaid(); })), 0u);
  EXPECT_LT(Now() - start, 2 * kOneWay + absl::Milliseconds(50));
}

// Answers each call with a ref to an actor, and remembers the metadata of the calls.
class Remembering final : public CallOrigin {
 public:
  explicit Remembering(std::vector<std::string>& seen) : seen_(seen) {}
  kj::Promise<Payload> Call(const ActorId& target, uint64_t, uint16_t, Payload,
                            const SendOptions& options) override {
    seen_.push_back(absl::StrCat(target.key, " as ", std::string(options.metadata.Find("who"))));
    OutgoingMessage message;
    const ActorId next{target.type, target.key + "+"};
    message.root().initAs<Kiosk::OtherResults>().setKiosk(
        ReferTo(kj::addRef(*this), next, {}).castAs<Kiosk>());
    return message.Take();
  }

 private:
  std::vector<std::string>& seen_;
};

TEST_P(PipelineTest, RefsInResultsCarryTheCredentialsOfTheirClient) {
  registry_.Host<KioskActor>();
  Start({"a"});
  std::vector<std::string> seen;
  auto pipe = kj::newTwoWayPipe();
  auto& timer = cluster_->world().machine("client").control().timer();
  PeerBuffers::Room room;
  PeerBuffers buffers(timer, room);
  auto serving =
      ServeGateway(kj::mv(pipe.ends[0]), timer, buffers, kj::refcounted<Remembering>(seen),
                   CallMetadata{{"who", "ann"}}, [this] { return cluster_->NewestMap(); })
          .eagerlyEvaluate([](kj::Exception&&) {});
  capnp::TwoPartyClient rpc(*pipe.ends[1]);
  auto asked = rpc.bootstrap().castAs<gateway::Node>().actorRequest();
  asked.setType(capnp::typeId<Kiosk>());
  asked.setKey(kj::StringPtr("x").asBytes());
  auto first = cluster_->Await(asked.send().getActor().castAs<Kiosk>().otherRequest().send());
  cluster_->Await(first.getKiosk().otherRequest().send().ignoreResult());
  EXPECT_THAT(seen, testing::ElementsAre("x as ann", "x+ as ann"));
}

// Tests calls to refs that have not arrived yet (promise pipelining). Uses troupe's own client,
// through the classes that Cap'n Proto generates.
class EarlyCallTest : public PipelineTest {
 protected:
  EarlyCallTest() { registry_.Host<KioskActor>(); }
  Kiosk::Client At(const std::string& key) { return client_->Get<Kiosk>(key); }
  static auto Other(Kiosk::Client kiosk, const std::string& key) {
    auto request = kiosk.otherRequest();
    request.setKey(key.c_str());
    return request.send();
  }
  static kj::Promise<void> Note(Kiosk::Client kiosk, const std::string& text) {
    auto request = kiosk.notifyRequest();
    request.initRequest().setBody(kj::StringPtr(text.c_str()).asBytes());
    return request.send().ignoreResult();
  }
  std::string NotesOf(const std::string& key) {
    return cluster_->Await(
        At(key).lookRequest().send().then([](auto&& r) -> std::string { return r.getNotes(); }));
  }
  // Returns a key whose actor is on the node.
  std::string KeyOn(const std::string& node) {
    for (int i = 0;; ++i) {
      auto key = absl::StrCat("k", i);
      if (cluster_->PrimaryOf({capnp::typeId<Kiosk>(), key}) == node) return key;
    }
  }
};

TEST_P(EarlyCallTest, AChainOfCallsCostsOneRoundTripForEachCall) {
  Start({"a", "b", "c"});
  cluster_->Await(Note(At("x"), "1"));  // Connects the client.
  constexpr absl::Duration kOneWay = absl::Milliseconds(100);
  for (const char* node : {"a", "b", "c"}) {
    cluster_->world().SetLink("client", node, {.latency_min = kOneWay, .latency_max = kOneWay});
  }
  const absl::Time start = Now();
  auto noted = Note(Other(Other(At("x"), "y").getKiosk(), "z").getKiosk(), "2");
  cluster_->Await(kj::mv(noted));
  EXPECT_LT(Now() - start, 3 * 2 * kOneWay + absl::Milliseconds(50));
  EXPECT_EQ(NotesOf("z"), "2");
}

TEST_P(EarlyCallTest, LaterCallsDoNotOvertakeIt) {
  Start({"a", "b", "c"});
  const std::string near = KeyOn("a"), far = KeyOn("b");
  cluster_->Await(Note(At(near), "0"));
  cluster_->Await(Note(At(far), "0"));
  constexpr absl::Duration kSlow = absl::Milliseconds(200);
  cluster_->world().SetLink("a", "b", {.latency_min = kSlow, .latency_max = kSlow});
  auto asked = Other(At(near), far);
  auto first = Note(asked.getKiosk(), "1"), second = Note(asked.getKiosk(), "2");
  auto third = asked.then([](auto&& results) { return Note(results.getKiosk(), "3"); });
  cluster_->Await(kj::joinPromises(kj::arr(kj::mv(first), kj::mv(second), kj::mv(third))));
  EXPECT_EQ(NotesOf(far), "0123");
}

TEST_P(EarlyCallTest, TakesEffectOnceThroughKills) {
  Start({"a", "b", "c"});
  const std::vector<std::string> nodes = {"a", "b", "c"};
  std::string all;
  for (int round = 0; round < 6; ++round) {
    std::vector<kj::Promise<void>> open;
    for (int i = 0; i < 20; ++i) {
      const auto text = absl::StrCat("<", round, ".", i, ">");
      all += text;
      open.push_back(Note(Other(At(absl::StrCat("k", i)), "notes").getKiosk(), text));
    }
    // Each seed and round waits for a different time, so that the node dies at different moments.
    cluster_->Run(absl::Microseconds(100) * ((GetParam() * 7 + round * 3) % 23));
    const std::string& dies = nodes[round % 3];
    cluster_->Kill(dies);
    for (auto& one : open) cluster_->Await(kj::mv(one));
    cluster_->Restart(dies);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  const std::string notes = NotesOf("notes");
  EXPECT_EQ(notes.size(), all.size()) << "seed " << GetParam();
  for (int round = 0; round < 6; ++round) {
    for (int i = 0; i < 20; ++i) {
      const auto text = absl::StrCat("<", round, ".", i, ">");
      EXPECT_THAT(notes, ::testing::HasSubstr(text)) << "seed " << GetParam();
    }
  }
}

TEST_P(EarlyCallTest, AFailedCallFailsTheCallsToItsResults) {
  Start({"a", "b", "c"});
  EXPECT_THAT(ErrorOf(Note(Other(At("x"), "closed").getKiosk(), "1")),
              ::testing::HasSubstr("that kiosk is closed"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, EarlyCallTest, ::testing::Range<uint64_t>(1, 31));

INSTANTIATE_TEST_SUITE_P(Seeds, PipelineTest, ::testing::Range<uint64_t>(1, 4));

}  // namespace
}  // namespace troupe
