// Tests that a failover does not change what methods do, however they call each other
// (docs/channels.md C9 to C12). Each method is a script of words:
//
//   +x                   appends x to the actor's state
//   sleep 10             milliseconds
//   play B ( ... )       calls that method of the actor B with a script; likewise `read`
//   tell B ( ... )
//   start play B ( ... ) does not wait for the answer until `join`
//   try play B ( ... )   goes on after an error, which it notes as "!"
//   within 10            the deadline of the next call
//   refuse               fails with OVERLOADED, but only the first time
#include <sstream>

#include "cluster_fixture.h"
#include "mime.troupe.h"
#include "seeds.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

struct Playbook {
  std::map<std::string, std::string> keys;  // By the names in scripts.
  std::set<std::string> refused;
  std::set<std::string> read;  // The scripts with which read() has begun.
  int failing_activations = 0;
  int slow_activations = 0;
  std::string expired;  // The key of an actor that erases itself when it is next activated.
};

class MimeActor : public Mime::Actor {
 public:
  explicit MimeActor(Playbook& book) : book_(book) {}

 private:
  Task<std::string> Newer(std::string script) override { return Play(script); }
  Task<std::string> Read(std::string script) const override {
    book_.read.insert(script);
    return const_cast<MimeActor&>(*this).Play(script);
  }
  Task<std::string> Play(std::string script) override {
    std::istringstream in(script);
    std::vector<Task<void>> started;
    for (std::string word; in >> word;) {
      if (word[0] == '+') {
        text_ += word.substr(1);
      } else if (word == "start") {
        started.push_back(Do(Next(in), in));
      } else if (word == "join") {
        for (auto& call : started) co_await call;
        started.clear();
      } else if (word == "try") {
        auto tried = Settled(Do(Next(in), in));
        const auto result = co_await tried;
        if (!result.ok()) text_ += "!";
      } else if (word == "refuse") {
        if (book_.refused.insert(script).second) co_await Fail(Overloaded("not now"));
      } else {
        auto done = Do(word, in);
        co_await done;
      }
    }
    co_return text_;
  }

  Task<void> Do(std::string word, std::istream& in, std::optional<absl::Duration> limit = {}) {
    const std::string argument = Next(in);
    if (word == "sleep") return context().Sleep(absl::Milliseconds(std::stoi(argument)));
    if (word == "within") return Do(Next(in), in, absl::Milliseconds(std::stoi(argument)));
    const std::string script = InBrackets(in);
    const auto to = context().Get<Mime>(book_.keys.at(argument), {.deadline = limit});
    if (word != "tell")
      return (word == "play" ? to.Play(script) : to.Read(script)).AsPromise().ignoreResult();
    context().Tell(to).Play(script);
    return kj::Promise<void>(kj::READY_NOW);
  }
  static std::string Next(std::istream& in) { return *std::istream_iterator<std::string>(in); }
  static std::string InBrackets(std::istream& in) {
    std::string script, word = Next(in);
    for (int depth = 1; in >> word && (depth += (word == "(") - (word == ")")) > 0;)
      script += word + " ";
    return script;
  }

  void Save(MimeState::Builder out) const override { out.setText(text_.c_str()); }
  void Load(MimeState::Reader in) override { text_ = in.getText().cStr(); }

  Playbook& book_;
  std::string text_;
};

class FrailMime final : public MimeActor {
 public:
  explicit FrailMime(Playbook& book) : MimeActor(book), faults_(book) {}
  Task<void> OnActivate() override {
    if (faults_.failing_activations-- > 0) co_await Fail("the database is down");
    if (faults_.slow_activations-- > 0) co_await context().Sleep(absl::Seconds(45));
    if (context().key() != faults_.expired) co_return;
    faults_.expired.clear();
    context().Erase();
  }

 private:
  Playbook& faults_;
};

// The actors A to E are on different nodes, and Z shares no node with A.
class ScriptTest : public ClusterFixture {
 protected:
  virtual void Host() {
    registry_.Host<MimeActor>([this] { return std::make_unique<MimeActor>(book_); });
  }
  void SetUp() override {
    Host();
    Start({"a", "b", "c", "d", "e", "f", "g"},
          {.seed = GetParam(), .config = {.shards = 64}, .registries = registries_});
    std::set<std::string> taken;
    for (const char* name : {"A", "B", "C", "D", "E"})
      Place(name, [&] { return taken.insert(NodeOf(name)).second; });
    Place("Z", [&] {
      return std::ranges::none_of(ReplicasOf("Z"),
                                  [&](auto& node) { return ReplicasOf("A").contains(node); });
    });
  }
  void Place(const std::string& name, absl::FunctionRef<bool()> fits) {
    do book_.keys[name] = std::to_string(++keys_);
    while (!fits() && keys_ < 10'000);
    ASSERT_TRUE(keys_ < 10'000 && StateOf(name).empty());
  }
  ActorId IdOf(const std::string& name) { return {capnp::typeId<Mime>(), book_.keys.at(name)}; }
  std::string NodeOf(const std::string& name) { return cluster_->PrimaryOf(IdOf(name)); }
  std::set<std::string> ReplicasOf(const std::string& name) {
    const auto map = cluster_->NewestMap();
    std::set<std::string> nodes;
    for (ReplicaId replica : map->shards[ShardOf(IdOf(name), *map)].isr)
      nodes.insert(map->FindBoot(replica)->name);
    return nodes;
  }
  Mime::Ref At(const std::string& name, int limit_ms = 60'000) {
    return client_->Get<Mime>(book_.keys.at(name)).WithDeadline(absl::Milliseconds(limit_ms));
  }
  std::string StateOf(const std::string& name) { return cluster_->Await(At(name).Read("")); }
  void RunFor(int ms, Task<std::string> call) {
    tasks_.add(kj::mv(call).AsPromise().ignoreResult().catch_([](kj::Exception&&) {}));
    cluster_->Run(absl::Milliseconds(ms));
  }
  void LoseZ() {
    const auto nodes = ReplicasOf("Z");
    for (const auto& node : nodes) cluster_->Kill(node, SimDiskAfter::kKeep);
    for (const auto& node : nodes) cluster_->Restart(node);
    cluster_->Run(absl::Seconds(8));
  }
  void Recover() {
    cluster_->Await(AskNode(cluster_->world().machine("client").control(), cluster_->AddressOf("a"),
                            "troupe", {OperatorRequest::Kind::kRecoverShards, {}},
                            absl::Seconds(20)));
    cluster_->Run(absl::Seconds(2));
  }

  // Adds what the script must append to `expected_`. Each callee is a new actor, so nothing races.
  std::string RandomScript(Random& random, const std::string& self, int depth) {
    std::string script;
    for (uint64_t left = 2 + random.Below(3); left > 0; --left) {
      const std::string word = std::to_string(++keys_);
      absl::StrAppend(&script, "+", word, ", ", random.Chance(0.4) ? "sleep 60 " : "");
      expected_[self] += word + ",";
      if (depth == 0) continue;
      book_.keys[word] = absl::StrCat("{", random.Below(4), "}", word);
      if (random.Chance(0.5)) StateOf(word);  // Only an active actor can be called directly.
      const std::string how = std::array{"play", "start play", "tell"}[random.Below(3)];
      const std::string inner = RandomScript(random, word, depth - 1);
      absl::StrAppend(&script, "read ", word, " ( ) ", how, " ", word, " ( ", inner, ") ");
    }
    return script + "join ";
  }

  Playbook book_;
  std::map<std::string, const Registry*> registries_;
  int keys_ = 0;
  std::map<std::string, std::string> expected_;
};

TEST_P(ScriptTest, RandomMethodsDoTheSameThroughFailovers) {
  Random random(GetParam());
  for (int round = 0; round < 12 && !HasFailure(); ++round) {
    const std::string script = RandomScript(random, "A", 3);
    SCOPED_TRACE(script);
    auto done = At("A").Play(script).AsPromise().ignoreResult().eagerlyEvaluate(nullptr);
    cluster_->Run(absl::Milliseconds(random.Below(400)));
    const std::string victim = NodeOf(
        random.Chance(0.3) ? "A"
                           : std::next(expected_.begin(), random.Below(expected_.size()))->first);
    random.Chance(0.5) ? cluster_->Kill(victim) : cluster_->PowerOff(victim);
    EXPECT_EQ(ErrorOf(kj::mv(done)), "no error");
    cluster_->Run(absl::Seconds(4));
    cluster_->Restart(victim);
    ASSERT_TRUE(cluster_->AwaitStable());
    for (const auto& [name, text] : expected_) EXPECT_EQ(StateOf(name), text) << name;
    expected_ = {{"A", expected_["A"]}};
    EXPECT_EQ(Logged(Letter::Kind::kStep), 0u);
  }
}

TEST_P(ScriptTest, ACallThatComesBackFailsAtOnceAlsoAfterAFailover) {
  RunFor(500, At("A").Play("+1 play B ( sleep 1000 try play A ( +2 ) ) +3"));
  cluster_->Kill(NodeOf("A"));
  const absl::Time killed = cluster_->world().Now();
  EXPECT_EQ(StateOf("A") + StateOf("B"), "13!");
  EXPECT_LT(cluster_->world().Now() - killed, absl::Seconds(3));
}

TEST_P(ScriptTest, AShardThatMovesRunsTheCallsThatItsTurnsWaitFor) {
  int affinity = 0;
  do book_.keys["F"] = absl::StrCat("{", ++affinity, "}f");
  while (NodeOf("F") == NodeOf("B"));
  book_.keys["G"] = absl::StrCat("{", affinity, "}g");
  // A move waits a second for a method with an effect. This one ends well before that, but only if
  // the moving shard still runs the call to G.
  RunFor(20, At("F").Play("play B ( sleep 500 play G ( +g ) ) +f"));
  const std::string from = NodeOf("F");
  cluster_->Leave(from);
  EXPECT_TRUE(cluster_->RunUntil([&] { return NodeOf("F") != from; }, absl::Milliseconds(900)));
  EXPECT_EQ(StateOf("G"), "g");
  EXPECT_EQ(StateOf("F"), "f");
}

TEST_P(ScriptTest, AMethodThatEndsJustAsItsShardStopsWaitingForItTakesEffectOnce) {
  int affinity = 0;
  do book_.keys["F"] = absl::StrCat("{", ++affinity, "}f");
  while (NodeOf("F") == NodeOf("B"));
  book_.keys["G"] = absl::StrCat("{", affinity, "}g");
  RunFor(20, At("F").Play("play B ( sleep 1000 play G ( +g ) ) +f"));
  const std::string from = NodeOf("F");
  cluster_->Leave(from);
  EXPECT_TRUE(cluster_->RunUntil([&] { return NodeOf("F") != from; }, absl::Seconds(2)));
  EXPECT_EQ(StateOf("F"), "f");  // Waits for the replay, if there is one.
  EXPECT_EQ(StateOf("G"), "g");
}

TEST_P(ScriptTest, AMethodThatHasBegunEndsThoughItsDeadlinePassesBeforeTheFailover) {
  RunFor(1200, At("A", 1000).Play("+debit play B ( +credit ) sleep 2000"));
  cluster_->Kill(NodeOf("A"));
  EXPECT_EQ(StateOf("A") + StateOf("B"), "debitcredit");
}

TEST_P(ScriptTest, AReadCallsNobodyWhileTheStateThatItSeesIsNotSafe) {
  for (const auto& node : ReplicasOf("A")) {
    if (node != NodeOf("A")) cluster_->Partition(NodeOf("A"), node);
  }
  RunFor(0, At("A").Play("+x"));
  RunFor(50, At("A").Read("read Z ( +x )"));
  EXPECT_FALSE(book_.read.contains("+x "));
}

TEST_P(ScriptTest, AReadPassesOnWhoWaitsForItAndForHowLong) {
  book_.keys.insert({{"F", "{s}f"}, {"G", "{s}g"}});
  for (const std::string reader : {"B", "G", "G"}) {  // The last is called directly.
    for (const char* first : {"", "sleep 1 "}) {
      const auto through = [&](const char* script) {
        return ErrorOf(At("F", 500)
                           .Play(absl::StrCat("read ", reader, " ( ", first, script, " )"))
                           .AsPromise()
                           .ignoreResult());
      };
      EXPECT_THAT(through("read F ( )"), ::testing::HasSubstr("call cycle"));
      through("sleep 600 read C ( +c )");
    }
  }
  EXPECT_FALSE(book_.read.contains("+c "));
}

TEST_P(ScriptTest, AKeyKeepsNoPassingErrorOfAMethodThatHasLeftNoTrace) {
  const Mime::Ref mime = client_->Get<Mime>(book_.keys.at("A"));
  EXPECT_EQ(ErrorOf(mime.WithIdempotencyKey("k")->Play("+a refuse").AsPromise().ignoreResult()),
            "not now");
  for (int i = 0; i < 2; ++i)
    EXPECT_EQ(cluster_->Await(mime.WithIdempotencyKey("k")->Play("+a refuse")), "a");
}

TEST_P(ScriptTest, AnErrorThatAKeyKeepsIsFinal) {
  const Mime::Ref mime = client_->Get<Mime>(book_.keys.at("A"));
  for (int i = 0; i < 2; ++i) {
    EXPECT_THAT(
        ErrorOf(
            mime.WithIdempotencyKey("k")->Play("play B ( +b ) refuse").AsPromise().ignoreResult()),
        ::testing::HasSubstr("changed something else, which stays: not now"));
  }
  EXPECT_EQ(StateOf("B"), "b");
}

TEST_P(ScriptTest, ACallThatMayHaveRunIsNotCalledUnsent) {
  auto call = At("A", 1000).Play("sleep 2000").AsPromise().ignoreResult();
  cluster_->Run(absl::Milliseconds(500));
  for (const char* node : {"a", "b", "c", "d", "e", "f", "g"}) cluster_->Kill(node);
  EXPECT_THAT(ErrorOf(kj::mv(call)), ::testing::Not(::testing::HasSubstr("not sent")));
}

TEST_P(ScriptTest, ARefusedCallDoesNotRunBehindALaterOneAfterAFailover) {
  RunFor(20, At("B").Play("sleep 3000"));
  RunFor(1000, At("A").Play("start within 2500 play B ( +1 ) start play B ( +2 ) join"));
  cluster_->Kill(NodeOf("A"));
  cluster_->Run(absl::Seconds(4));
  EXPECT_EQ(StateOf("B"), "2");
}

TEST_P(ScriptTest, ACallThatWasNotSentIsNotSentAfterAFailover) {
  RunFor(500, At("A").Play("try within 0 play B ( +b ) play C ( ) sleep 1000"));
  cluster_->Kill(NodeOf("A"));
  EXPECT_EQ(StateOf("A"), "!");
  EXPECT_EQ(StateOf("B"), "");
}

TEST_P(ScriptTest, AReplayedMethodHearsOfTheSameLostShard) {
  RunFor(500, At("A").Play("try play Z ( +z sleep 3000 ) sleep 15000"));
  LoseZ();
  Recover();
  cluster_->Kill(NodeOf("A"));
  EXPECT_EQ(StateOf("A"), "!");
  EXPECT_EQ(StateOf("Z"), "");
}

TEST_P(ScriptTest, CallsToALostShardDoNotPileUp) {
  LoseZ();
  for (int i = 0; i < 10; ++i)
    RunFor(200, At("A").Play("within 100 play Z ( +" + std::string(100'000, 'z') + " )"));
  EXPECT_EQ(Logged(Letter::Kind::kAsk), 0u);
}

TEST_P(ScriptTest, ARetryForWhichTheNodeHasNoRoomIsNotRefused) {
  RunFor(50, At("A").Play("sleep 30000"));
  std::vector<kj::Promise<void>> calls;
  for (int i = 0; i < 20; ++i)  // More than half of what a worker holds.
    calls.push_back(At("A").Play("+x" + std::string(7 << 20, ' ')).AsPromise().ignoreResult());
  cluster_->Run(absl::Seconds(8));
  cluster_->Partition("client", NodeOf("A"));
  cluster_->Run(absl::Seconds(18));
  cluster_->Heal();
  for (auto& call : calls) EXPECT_EQ(ErrorOf(kj::mv(call)), "no error");
  EXPECT_EQ(StateOf("A"), std::string(20, 'x'));
}

// Only node "a" has the method newer().
class UpgradeScriptTest : public ScriptTest {
  void Host() override {
    ScriptTest::Host();
    newer_.Host<CounterActor>();
    newer_.Host<MimeActor>([this] { return std::make_unique<MimeActor>(book_); });
    registries_["a"] = &newer_;
    const uint64_t mime = capnp::typeId<Mime>();
    const_cast<ActorType*>(registry_.Find(mime))->methods.erase({mime, 1});
  }

 protected:
  Registry newer_;
};

TEST_P(UpgradeScriptTest, AnOlderProgramThatTakesOverPausesTheRunForANewerOne) {
  Place("A", [&] { return NodeOf("A") == "a"; });
  auto call = At("A", 5000).Newer("play B ( +b ) sleep 2000 +a").AsPromise().ignoreResult();
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill(NodeOf("A"));
  EXPECT_THAT(ErrorOf(kj::mv(call)), ::testing::ContainsRegex("no answer.*schema older"));
  EXPECT_THAT(ErrorOf(At("A", 1000).Play("+x").AsPromise().ignoreResult()),
              ::testing::HasSubstr("which is paused"));
  cluster_->Restart("a");
  for (const char* node : {"b", "c", "d", "e", "f", "g"}) {
    cluster_->SetProgram(node, newer_);
    ASSERT_TRUE(cluster_->AwaitStable());
    cluster_->Kill(node);
    cluster_->Restart(node);
  }
  EXPECT_EQ(StateOf("A") + StateOf("B"), "ab");
}

class FrailScriptTest : public ScriptTest {
  void Host() override {
    registry_.Host<FrailMime>([this] { return std::make_unique<FrailMime>(book_); });
  }
};

TEST_P(FrailScriptTest, AMethodThatHasBegunEndsThoughItsActorFailsToActivateAtFirst) {
  auto call = At("A").Play("play B ( +b ) sleep 2000 +a").AsPromise().ignoreResult();
  cluster_->Run(absl::Milliseconds(500));
  book_.failing_activations = 3;
  cluster_->Kill(NodeOf("A"));
  EXPECT_EQ(ErrorOf(kj::mv(call)), "no error");
  EXPECT_EQ(StateOf("A") + StateOf("B"), "ab");
}

TEST_P(FrailScriptTest, AMethodThatHasBegunRunsOnceThoughOnActivateErasesItsActor) {
  cluster_->Await(At("A").Play("+old"));
  RunFor(500, At("A").Play("play B ( +b ) sleep 2000 +a"));
  book_.expired = book_.keys["A"];
  cluster_->Kill(NodeOf("A"));
  cluster_->Run(absl::Seconds(10));
  EXPECT_EQ(StateOf("A") + StateOf("B"), "ab");
}

TEST_P(FrailScriptTest, AMethodWithAnEffectOutlastsItsDeadlineAndItsActorsSuspension) {
  RunFor(500, At("A", 10'000).Play("play B ( +b ) sleep 2000 +a"));
  book_.failing_activations = 1000;
  cluster_->Kill(NodeOf("A"));
  cluster_->Run(absl::Minutes(1));
  book_.failing_activations = 0;
  cluster_->Kill(NodeOf("A"));
  EXPECT_EQ(StateOf("A") + StateOf("B"), "ab");
}

TEST_P(FrailScriptTest, AMethodThatExpiresDuringOnActivateRunsOnceWhenItIsRetried) {
  const auto play = [this] {
    return client_->Get<Mime>(book_.keys["A"])
        .WithIdempotencyKey("once")
        ->Play("play B ( +b ) sleep 2000 +a");
  };
  RunFor(500, play());
  book_.slow_activations = 1;
  cluster_->Kill(NodeOf("A"));
  cluster_->Run(absl::Minutes(7));  // The idle actor is deactivated.
  cluster_->Await(play());
  EXPECT_EQ(StateOf("A") + StateOf("B"), "ab");
}

INSTANTIATE_TEST_SUITE_P(Seeds, UpgradeScriptTest, ::testing::ValuesIn(SeedsOr(1, 1)));
INSTANTIATE_TEST_SUITE_P(Seeds, FrailScriptTest,
                         ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));
INSTANTIATE_TEST_SUITE_P(Seeds, ScriptTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
