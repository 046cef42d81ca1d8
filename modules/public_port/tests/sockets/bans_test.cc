// Bans: they end all that a user has at once, on all nodes, and hold through failures.
#include "troupe/public_port/bans.h"

#include "lounge.troupe.h"
#include "socket_fixture.h"
#include "troupe/public_port/ban_list.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::Not;
using ::testing::StartsWith;

class LoungeActor final : public Lounge::Actor, public troupe::WithPresence {
  Task<void> Admit(std::string user) override {
    state_.members.push_back(user);
    co_return;
  }
  Task<std::vector<std::string>> Present() const override {
    const auto& users = PresentUsers(context());
    co_return std::vector(users.begin(), users.end());
  }

  Task<void> BanForADay(std::string user) override {
    co_await troupe::Bans(context()).Ban(user, absl::Hours(24));
  }

  Task<void> Forget(std::string user) override {  // Without a kick.
    std::erase(state_.members, user);
    co_return;
  }

  Task<bool> IsMember(std::string user) const override {
    co_return std::ranges::count(state_.members, user) > 0;
  }
  Task<void> Expel(std::string user) override {
    std::erase(state_.members, user);  // So the rules will not let the user back in.
    const auto topic = troupe::GetTopic<Crier>(context(), context().key());
    const std::vector<troupe::ActorId> places = {context().id(), topic.id()};
    co_await troupe::Bans(context()).Kick(user, places);
  }
};

class BansTest : public SocketFixture {
 protected:
  // Far below the time after which a worker looks at the list by itself.
  static constexpr absl::Duration kAtOnce = absl::Milliseconds(100);

  void StartWithBans() {
    options_.users.allow = {"Stall.add", "read Crier if Lounge.isMember",
                            "join Lounge if Lounge.isMember"};
    registry_.Host<LoungeActor>();
    registry_.Host<BanList>();
    registry_.With<StateMaps>();
    Start();
    client_ = &cluster_->AddClient("admin");
    for (const char* room : {"hall", "bar"}) {
      for (const char* user : {"ann", "eve"}) cluster_->Await(Room(room).Admit(user));
    }
    Connect();  // Makes the machine whose clock Token() reads.
  }
  Lounge::Ref Room(const char* name = "hall") { return client_->Get<Lounge>(name); }
  Bans bans() { return Bans(*client_); }
  std::string CallAs(const std::string& user, const std::string& node) {
    return Connect(node).Ask(Post("/actors/Stall/x/add", "{}", As(Token(user))));
  }
  // Each node has two workers, which take its connections in turns.
  void ExpectEverywhere(const std::string& user, const std::string& status) {
    for (const char* node : {"a", "a", "b", "b", "c", "c"})
      EXPECT_THAT(CallAs(user, node), StartsWith("HTTP/1.1 " + status)) << user << " at " << node;
  }
  // The subscription has the id `id`, and the presence the next.
  static void Enter(SocketPeer& peer, const std::string& room = "hall", int id = 1) {
    EXPECT_THAT(peer.Ask("{'type':'subscribe','id':", id, ",'path':'/topics/Crier/", room, "'}"),
                HasSubstr("subscribed"));
    EXPECT_THAT(peer.Ask("{'type':'join','id':", id + 1, ",'path':'/actors/Lounge/", room, "'}"),
                HasSubstr("result"));
  }
  PublicPeer Stream(const std::string& user, const std::string& node,
                    const std::string& room = "hall") {
    PublicPeer events = Connect(node);
    EXPECT_THAT(events.Ask(Get("/topics/Crier/" + room, As(Token(user)))), HasSubstr(" 200 "));
    return events;
  }
  void Say(const char* room, const char* text) {
    cluster_->Await(client_->Get<Stall>("x").Say(room, text));
  }
  std::string PlaceOf(const std::string& user, const std::string& node = "a") {
    return PlaceIn(Login(user, node).Ask(Subscribe(1)));
  }
  // Expects that a socket and a stream get all that was said after `place`, or only a gap.
  void ExpectToResume(const std::string& user, const std::string& place, const std::string& heard) {
    for (const char* node : {"a", "b", "c"}) {
      SocketPeer peer = Login(user, node);
      EXPECT_THAT(peer.Ask(Subscribe(1, place)), HasSubstr("subscribed"));
      EXPECT_THAT(peer.Hear(), HasSubstr(heard)) << user << " at " << node;
      EXPECT_EQ(peer.Hear(absl::Seconds(1)), "silence") << user << " at " << node;
      PublicPeer events = Connect(node);
      events.Send(Get("/topics/Crier/hall?last_event_id=" + place, As(Token(user))));
      EXPECT_THAT(events.ReadUntil(heard), HasSubstr(heard)) << user << " at " << node;
    }
  }

  Client* client_ = nullptr;
};
INSTANTIATE_TEST_SUITE_P(Seeds, BansTest, ::testing::ValuesIn(SeedsOr(1, 2)));

TEST_P(BansTest, ABanEndsSocketsStreamsAndPresencesAtOnceOnAllNodes) {
  StartWithBans();
  SocketPeer ann = Login("ann"), eves[] = {Login("eve", "a"), Login("eve", "b"), Login("eve", "c")};
  Enter(ann);
  for (SocketPeer& eve : eves) Enter(eve);
  PublicPeer events = Stream("eve", "b"), slow = Connect("c");
  const std::string request = Post("/actors/Stall/x/add", "{}", As(Token("eve")));
  slow.Send(request.substr(0, request.size() - 1));

  cluster_->Await(Room().BanForADay("eve"));
  cluster_->Run(kAtOnce);
  EXPECT_THAT(cluster_->Await(Room().Present()), ElementsAre("ann"));
  Say("hall", "secret");
  EXPECT_THAT(ann.Hear(), HasSubstr("secret"));
  for (SocketPeer& eve : eves) {
    EXPECT_THAT(eve.Hear(), AllOf(HasSubstr("'status':403"), HasSubstr("eve is banned until 2"),
                                  HasSubstr("'reason':'banned'")));
    EXPECT_THAT(eve.Hear(), StartsWith("close 1008"));
  }
  EXPECT_THAT(events.ReadUntil("banned"), AllOf(HasSubstr("troupe-end"), Not(HasSubstr("secret"))));
  EXPECT_THAT(slow.Ask("}"), StartsWith("HTTP/1.1 403"));
  EXPECT_THAT(Open().Ask("{'type':'hello','token':'", Token("eve"), "'}"), HasSubstr("is banned"));
  ExpectEverywhere("eve", "403");
  ExpectEverywhere("ann", "200");
}

TEST_P(BansTest, ARevokedTokenEndsItsOwnSessionOnlyAndStaysRefused) {
  StartWithBans();
  const auto token = [this](const char* user, const char* id) {
    const absl::Time now = cluster_->world().machine("phone").control().clock().WallNow();
    return SignToken({user, {{"jti", id}}, now + absl::Hours(1)}, options_.users.jwt);
  };
  const auto call = [this](const std::string& with, const char* node) {
    return Connect(node).Ask(Post("/actors/Stall/x/add", "{}", As(with)));
  };
  const std::string laptop = token("ann", "laptop"), phone = token("ann", "phone");
  // Each socket changes its token, after which the first one no longer counts.
  SocketPeer ended = Open("a"), kept = Open("b");
  EXPECT_THAT(ended.Ask("{'type':'hello','token':'", phone, "'}"), HasSubstr("welcome"));
  EXPECT_THAT(ended.Ask("{'type':'token','token':'", laptop, "'}"), HasSubstr("welcome"));
  EXPECT_THAT(kept.Ask("{'type':'hello','token':'", laptop, "'}"), HasSubstr("welcome"));
  EXPECT_THAT(kept.Ask("{'type':'token','token':'", phone, "'}"), HasSubstr("welcome"));
  Enter(kept);
  PublicPeer events = Connect("c");
  EXPECT_THAT(events.Ask(Get("/topics/Crier/hall", As(laptop))), HasSubstr(" 200 "));

  cluster_->Await(bans().Revoke("ann", "laptop", absl::Hours(2)));
  cluster_->Await(bans().Revoke("ann", "laptop", absl::Milliseconds(1)));  // Shortens nothing.
  cluster_->Run(kAtOnce);
  Say("hall", "secret");
  EXPECT_THAT(kept.Hear(), HasSubstr("secret"));
  EXPECT_THAT(ended.Hear(), AllOf(HasSubstr("'status':401"), HasSubstr("it was revoked")));
  EXPECT_THAT(events.ReadUntil("revoked"),
              AllOf(HasSubstr("troupe-end"), Not(HasSubstr("secret"))));
  EXPECT_THAT(Open().Ask("{'type':'hello','token':'", laptop, "'}"), HasSubstr("it was revoked"));
  EXPECT_EQ(cluster_->Await(bans().BannedUntil("ann")), std::nullopt);

  cluster_->Kill("c");  // It then reads the whole list, and not its changes.
  cluster_->Run(absl::Seconds(1));
  cluster_->Restart("c");
  ASSERT_TRUE(cluster_->AwaitStable());
  for (const char* node : {"a", "a", "b", "b", "c", "c"}) {
    EXPECT_THAT(call(laptop, node), StartsWith("HTTP/1.1 401")) << node;
    EXPECT_THAT(call(phone, node), StartsWith("HTTP/1.1 200")) << node;
    EXPECT_THAT(call(token("eve", "laptop"), node), StartsWith("HTTP/1.1 200")) << node;
  }
  EXPECT_ANY_THROW(cluster_->Await(bans().Revoke("ann", "", absl::Hours(1))));
  EXPECT_ANY_THROW(cluster_->Await(bans().Revoke("ann", "phone", absl::ZeroDuration())));
  ExpectEverywhere("ann", "200");
}

TEST_P(BansTest, ABanEndsByItselfOrWhenItIsLifted) {
  StartWithBans();
  cluster_->Await(bans().Ban("ann", absl::Seconds(3)));
  cluster_->Await(bans().Ban("eve", absl::Seconds(3)));
  cluster_->Await(bans().Ban("eve"));
  cluster_->Run(kAtOnce);
  ExpectEverywhere("ann", "403");
  cluster_->Run(absl::Seconds(3));
  ExpectEverywhere("ann", "200");
  cluster_->Await(bans().Disconnect("bob"));  // Any change drops the bans that have ended.
  EXPECT_EQ(cluster_->Await(bans().BannedUntil("ann")), std::nullopt);
  EXPECT_EQ(cluster_->Await(bans().BannedUntil("eve")), absl::InfiniteFuture());
  ExpectEverywhere("eve", "403");
  cluster_->Await(bans().Unban("eve"));
  cluster_->Run(kAtOnce);
  ExpectEverywhere("eve", "200");
  EXPECT_ANY_THROW(cluster_->Await(bans().Ban("")));
  EXPECT_ANY_THROW(cluster_->Await(bans().Ban("eve", absl::ZeroDuration())));
}

TEST_P(BansTest, ABanHoldsThroughTheRestartOfEachNodeWithoutAGap) {
  StartWithBans();
  cluster_->Await(bans().Ban("eve"));
  for (const char* node : {"a", "b", "c"}) {
    cluster_->Kill(node);
    cluster_->Run(absl::Seconds(1));
    cluster_->Restart(node);
    // Eve knocks from the first moment at which the port answers.
    for (std::string answer; !answer.starts_with("HTTP/1.1 403");
         cluster_->Run(absl::Milliseconds(2))) {
      answer = CallAs("eve", node);
      ASSERT_THAT(answer, Not(StartsWith("HTTP/1.1 200"))) << node;
    }
    ASSERT_TRUE(cluster_->AwaitStable());
  }
  ExpectEverywhere("eve", "403");
  ExpectEverywhere("ann", "200");
}

TEST_P(BansTest, ANodeThatWasCutOffLearnsWhatItHasMissed) {
  StartWithBans();
  cluster_->Await(bans().Ban("ann"));
  PublicPeer events = Stream("eve", "c");
  cluster_->Partition({{"a", "b", "admin"}, {"c"}});
  cluster_->Run(absl::Seconds(3));
  cluster_->Await(bans().Ban("eve"));
  cluster_->Await(bans().Unban("ann"));
  cluster_->Heal();
  ASSERT_TRUE(cluster_->AwaitStable());
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(events.ReadUntil("banned"), HasSubstr("eve is banned"));
  ExpectEverywhere("eve", "403");
  ExpectEverywhere("ann", "200");
}

// More changes than the list keeps, and more bans than fit into one page.
TEST_P(BansTest, ANodeThatIsFarBehindReadsAllBansAgain) {
  StartWithBans();
  cluster_->Await(bans().Ban("ann"));
  PublicPeer events = Stream("eve", "c");
  cluster_->Partition({{"a", "b", "admin"}, {"c"}});
  cluster_->Run(absl::Seconds(3));
  cluster_->Await(bans().Ban("eve"));
  cluster_->Await(bans().Unban("ann"));
  for (int batch = 0; batch < 42; ++batch) {
    std::vector<Task<void>> calls;
    for (int i = 0; i < 100; ++i) calls.push_back(bans().Ban(absl::StrCat("bot-", batch, "-", i)));
    for (Task<void>& call : calls) cluster_->Await(std::move(call));
  }
  cluster_->Heal();
  ASSERT_TRUE(cluster_->AwaitStable());
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(events.ReadUntil("banned"), HasSubstr("eve is banned"));
  for (const char* user : {"bot-0-0", "eve"}) ExpectEverywhere(user, "403");
  ExpectEverywhere("ann", "200");
}

TEST_P(BansTest, AKickEndsOneRoomAndLeavesTheRest) {
  StartWithBans();
  SocketPeer ann = Login("ann", "a"), eve = Login("eve", "b");
  Enter(ann);
  Enter(eve);
  Enter(eve, "bar", 3);
  PublicPeer in_hall = Stream("eve", "c"), in_bar = Stream("eve", "c", "bar");

  cluster_->Await(Room().Expel("eve"));
  cluster_->Run(kAtOnce);
  EXPECT_THAT(cluster_->Await(Room().Present()), ElementsAre("ann"));
  EXPECT_THAT(cluster_->Await(Room("bar").Present()), ElementsAre("eve"));
  Say("hall", "secret");
  Say("bar", "cheers");
  EXPECT_THAT(ann.Hear(), HasSubstr("secret"));
  const auto kicked = [](const char* id) { return AllOf(HasSubstr(id), HasSubstr("'kicked'")); };
  EXPECT_THAT((std::vector{eve.Hear(), eve.Hear()}),
              testing::UnorderedElementsAre(kicked("'id':1,"), kicked("'id':2,")));
  EXPECT_THAT(eve.Hear(), HasSubstr("cheers"));
  EXPECT_THAT(in_hall.ReadUntil("kicked"),
              AllOf(HasSubstr("troupe-end"), Not(HasSubstr("secret"))));
  EXPECT_THAT(in_bar.ReadUntil("cheers"), HasSubstr("cheers"));
  EXPECT_THAT(eve.Ask(Subscribe(5)), HasSubstr("'status':403"));
  cluster_->Await(Room().Admit("eve"));
  Enter(eve, "hall", 6);
}

TEST_P(BansTest, AMemberWhoIsAdmittedAgainReadsNothingFromInBetween) {
  StartWithBans();
  const std::string of_ann = PlaceOf("ann"), of_eve = PlaceOf("eve");
  cluster_->Await(Room("bar").Expel("ann"));
  cluster_->Await(Room().Expel("eve"));
  Say("hall", "secret");
  cluster_->Await(Room().Admit("eve"));
  cluster_->Kill("c");  // It then reads the whole list, and not its changes.
  cluster_->Run(absl::Seconds(1));
  cluster_->Restart("c");
  ASSERT_TRUE(cluster_->AwaitStable());
  ExpectToResume("eve", of_eve, "missed");
  ExpectToResume("ann", of_ann, "secret");

  const std::string readmitted = PlaceOf("eve", "c");
  Say("hall", "welcome");
  ExpectToResume("eve", readmitted, "welcome");
  cluster_->Await(bans().Ban("eve", absl::Seconds(1)));
  cluster_->Run(absl::Seconds(2));
  ExpectToResume("eve", readmitted, "missed");
}

TEST_P(BansTest, APlaceAlsoEndsWhenTheRulesRefuseItsReader) {
  StartWithBans();
  for (const char* user : {"bob", "cid"}) cluster_->Await(Room().Admit(user));
  std::map<std::string, std::string> places;
  for (const char* user : {"ann", "bob", "cid", "eve"}) places[user] = PlaceOf(user);
  SocketPeer eve = Login("eve", "b");
  Enter(eve);
  PublicPeer of_ann = Stream("ann", "c");
  for (const auto& [user, place] : places) cluster_->Await(Room().Forget(user));
  // Two are refused while they read, and two when they come back.
  EXPECT_THAT(eve.Hear(absl::Seconds(15)), HasSubstr("'status':403"));
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(of_ann.ReadUntil("troupe-end"), HasSubstr("troupe-end"));
  EXPECT_THAT(Login("bob").Ask(Subscribe(1, places["bob"])), HasSubstr("'status':403"));
  EXPECT_THAT(
      Connect().Ask(Get("/topics/Crier/hall?last_event_id=" + places["cid"], As(Token("cid")))),
      HasSubstr(" 403 "));
  Say("hall", "secret");
  cluster_->Run(kAtOnce);
  for (const auto& [user, place] : places) {
    cluster_->Await(Room().Admit(user));
    ExpectToResume(user, place, "missed");
  }
}

TEST_P(BansTest, AListThatForgetsItsKicksLetsNoOldPlaceCount) {
  StartWithBans();
  const std::string of_eve = PlaceOf("eve");
  cluster_->Await(Room().Expel("eve"));
  Say("hall", "secret");
  cluster_->Await(Room().Admit("eve"));
  std::vector<ActorId> rooms;
  while (rooms.size() < kKickPlacesMax)
    rooms.push_back(Room(std::to_string(rooms.size()).c_str()).id());
  for (int batch = 0; batch < 66; ++batch) {  // Over 100,000 removals, and then more than a page.
    std::vector<Task<void>> calls;
    for (int i = 0; i < 100; ++i) calls.push_back(bans().Kick(absl::StrCat(batch, "-", i), rooms));
    for (Task<void>& call : calls) cluster_->Await(std::move(call));
  }
  cluster_->Kill("c");
  cluster_->Run(absl::Seconds(1));
  cluster_->Restart("c");
  ASSERT_TRUE(cluster_->AwaitStable());
  ExpectToResume("eve", of_eve, "missed");
  const std::string later = PlaceOf("eve");
  Say("hall", "welcome");
  ExpectToResume("eve", later, "welcome");
}

TEST_P(BansTest, ANodeThatIsFarBehindMissesNoKick) {
  StartWithBans();
  cluster_->Await(bans().Kick("ann", {Room().id()}));  // An old kick ends nothing.
  cluster_->Run(kAtOnce);
  SocketPeer ann = Login("ann", "c");
  Enter(ann);
  PublicPeer events = Stream("eve", "c");
  cluster_->Partition({{"a", "b", "admin"}, {"c"}});
  cluster_->Run(absl::Seconds(3));
  cluster_->Await(Room().Expel("eve"));
  cluster_->Await(Room().Admit("eve"));  // So only the kick can end her stream.
  for (int batch = 0; batch < 42; ++batch) {
    std::vector<Task<void>> calls;
    for (int i = 0; i < 100; ++i) calls.push_back(bans().Disconnect("bot"));
    for (Task<void>& call : calls) cluster_->Await(std::move(call));
  }
  cluster_->Heal();
  ASSERT_TRUE(cluster_->AwaitStable());
  cluster_->Run(absl::Seconds(2));
  EXPECT_THAT(events.ReadUntil("kicked out"), HasSubstr("eve was kicked out"));
  EXPECT_THAT(ann.Hear(absl::Seconds(1)), Not(HasSubstr("kicked")));
}

TEST_P(BansTest, ADisconnectedUserComesBackOnlyIfItsSessionIsStillGood) {
  const auto signed_in = std::make_shared<bool>(true);
  options_.users.authenticate = [signed_in](const LoginAttempt&) -> Task<std::optional<User>> {
    return kj::Promise<std::optional<User>>(*signed_in ? std::optional(User{"eve"}) : std::nullopt);
  };
  StartWithBans();
  const std::string hello = "{'type':'hello','token':'session-1'}";
  SocketPeer eves[] = {Open(), Open()};
  for (SocketPeer& eve : eves) EXPECT_THAT(eve.Ask(hello), HasSubstr("welcome"));
  Enter(eves[0]);
  *signed_in = false;
  cluster_->Await(bans().Disconnect("eve"));
  cluster_->Run(kAtOnce);
  EXPECT_THAT(cluster_->Await(Room().Present()), ElementsAre());
  for (SocketPeer& eve : eves) EXPECT_THAT(eve.Hear(), HasSubstr("'reason':'expired-token'"));
  EXPECT_THAT(Open().Ask(hello), HasSubstr("it is unknown"));
  Login("eve");
}

TEST_P(BansTest, SocketsAndStreamsEndWithTheirSessionButNotWithAnOutageOfItsCheck) {
  enum class Session { kOpen, kUnreadable, kDeleted };
  const auto session = std::make_shared<Session>(Session::kOpen);
  options_.users.authenticate = [session](const LoginAttempt&) -> Task<std::optional<User>> {
    using Answer = kj::Promise<std::optional<User>>;
    if (*session == Session::kUnreadable) return Answer(Failed("the database is down"));
    return Answer(*session == Session::kOpen ? std::optional(User{"eve"}) : std::nullopt);
  };
  StartWithBans();
  SocketPeer eve = Open();
  EXPECT_THAT(eve.Ask("{'type':'hello','token':'session-1'}"), HasSubstr("welcome"));
  PublicPeer events = Connect("b");
  EXPECT_THAT(events.Ask(Get("/topics/Crier/hall", As("session-1"))), HasSubstr(" 200 "));
  const auto hear_within_27_seconds = [&eve] {
    std::string heard = "silence";
    for (int i = 0; i < 3 && heard == "silence"; ++i) heard = eve.Hear(absl::Seconds(9));
    return heard;
  };
  EXPECT_EQ(hear_within_27_seconds(), "silence");
  *session = Session::kUnreadable;
  for (int i = 0; i < 2; ++i) EXPECT_EQ(hear_within_27_seconds(), "silence");
  Say("hall", "still here");
  EXPECT_THAT(events.ReadUntil("still here"), HasSubstr("still here"));

  *session = Session::kDeleted;
  EXPECT_THAT(hear_within_27_seconds(), HasSubstr("'reason':'expired-token'"));
  cluster_->Run(absl::Seconds(12));
  EXPECT_THAT(events.ReadUntil("expired-token"), HasSubstr("troupe-end"));
}

}  // namespace
}  // namespace troupe
