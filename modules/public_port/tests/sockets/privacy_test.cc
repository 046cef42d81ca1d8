// What users and operators must not see: the messages of a topic from before a user came, those of
// erased actors, and the fields with $Troupe.secret.
#include <sstream>

#include "troupe/queries/queries.h"
#include "vault_fixture.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::HasSubstr;
using ::testing::Not;

class PrivacyTest : public VaultFixture {
 protected:
  // The topic "hall" is the own topic of the vault "hall".
  void Say(const std::string& text, const std::string& vault = "hall") {
    const std::string topic = vault == "hall" ? "" : "hall";
    EXPECT_THAT(CallVault("ann", vault + "/say", "{'topic':'" + topic + "','text':'" + text + "'}"),
                HasSubstr(" 200 "));
    cluster_->Run(absl::Milliseconds(100));
  }
  // Returns all that a new socket hears after this place.
  std::string ReadAfter(const std::string& user, const std::string& place,
                        const std::string& node = "a") {
    SocketPeer peer = Login(user, node);
    std::string all;
    for (auto one = peer.Ask(Subscribe(1, place)); one != "silence";
         one = peer.Hear(absl::Seconds(1)))
      all += one;
    return all;
  }
};
INSTANTIATE_TEST_SUITE_P(Seeds, PrivacyTest, ::testing::ValuesIn(SeedsOr(1, 1)));

TEST_P(PrivacyTest, ANewMemberReadsNothingOlderAndAnOldOneMissesNothing) {
  Start();
  const std::string of_empty = PlaceIn(Login("ann").Ask(Subscribe(1)));
  Say("before");
  const std::string of_bob = PlaceIn(Login("bob").Ask(Subscribe(1)));
  Say("after");
  cluster_->Kill("a");
  EXPECT_THAT(
      ReadAfter("ann", of_empty, "b"),
      AllOf(HasSubstr("'text':'before'"), HasSubstr("'text':'after'"), Not(HasSubstr("missed"))));
  EXPECT_THAT(ReadAfter("bob", of_bob, "c"),
              AllOf(Not(HasSubstr("before")), HasSubstr("'text':'after'")));

  const std::string moved_back = absl::StrReplaceAll(of_bob, {{"-1-", "-0-"}});
  ASSERT_NE(moved_back, of_bob);
  for (const std::string& place : {std::string("0-0"), of_empty, moved_back}) {
    EXPECT_THAT(ReadAfter("bob", place, "b"), AllOf(HasSubstr("'missed'"), Not(HasSubstr("text"))));
    PublicPeer events = Connect("b");
    events.Send(Get("/topics/Crier/hall?last_event_id=" + place, As(Token("bob"))));
    EXPECT_THAT(events.ReadUntil("\n:\n"), AllOf(HasSubstr("missed"), Not(HasSubstr("said"))));
  }
}

TEST_P(PrivacyTest, ARuleGivesTheHistory) {
  options_.users.allow = {"read Crier", "history Crier/{user} if Stall.welcomes"};
  Start();
  Say("before");
  EXPECT_THAT(ReadAfter("hall", "0-0"), AllOf(HasSubstr("before"), Not(HasSubstr("missed"))));
  EXPECT_THAT(ReadAfter("bob", "0-0"), Not(HasSubstr("before")));
  PublicPeer events = Connect();
  events.Send(Get("/topics/Crier/hall?last_event_id=0-0", As(Token("hall"))));
  EXPECT_THAT(events.ReadUntil("before"), HasSubstr("before"));
}

TEST_P(PrivacyTest, ErasingAnActorErasesTheMessagesOfItsOwnTopicsOnly) {
  options_.users.allow.push_back("history Crier");
  Start();
  SocketPeer reader = Login("ann");  // Keeps the messages in the cache of its worker.
  const std::string start = PlaceIn(reader.Ask(Subscribe(1)));
  Say("private");
  Say("of a guest", "hal");
  EXPECT_THAT(CallVault("ann", "hal/erase"), HasSubstr(" 200 "));
  EXPECT_THAT(ReadAfter("bob", "0-0"), AllOf(HasSubstr("private"), HasSubstr("of a guest")));

  EXPECT_THAT(CallVault("ann", "hall/erase", "{'lastWords':'closed'}"), HasSubstr(" 200 "));
  EXPECT_THAT(reader.Hear() + reader.Hear(), HasSubstr("of a guest"));
  EXPECT_THAT(reader.Hear(), HasSubstr("closed")) << "a connected reader notices no gap";
  for (const std::string& place : {start, start, std::string("0-0")}) {
    EXPECT_THAT(ReadAfter("ann", place),
                AllOf(HasSubstr("'count':2"), HasSubstr("closed"), Not(HasSubstr("private"))));
  }
}

TEST_P(PrivacyTest, OnlyTheCallerSeesItsSecrets) {
  registry_.With<Queries>();
  Start({"a"}, 1);
  const std::string ann = "'a':{'name':'ann','password':'hunter2'}";
  EXPECT_THAT(CallVault("ann", "v/open", "{'keys':{" + ann + "}}"), HasSubstr(" 200 "));
  EXPECT_THAT(Connect("a", "phone", "7100")
                  .Ask("GET /actors/Vault?state=true HTTP/1.1\r\nHost: localhost\r\n\r\n"),
              AllOf(HasSubstr(R"("name":"ann","password":"<secret>")"), Not(HasSubstr("hunter"))));

  // The words of a declared error go into logs. Its value goes to the caller.
  EXPECT_THAT(CallVault("ann", "v/open", "{'keys':{" + ann + ",'b':{}}}"),
              AllOf(HasSubstr(R"(value = (name = \"ann\", password = <secret>)"),
                    HasSubstr(R"("password":"hunter2")")));

  EXPECT_THAT(CallVault("ann", "v/open", "{'pin':471100}"),
              HasSubstr("field pin: expected a whole number from 0 to 65535, got <secret>"));
  EXPECT_THAT(CallVault("ann", "v/open", "{'keys':{'a':{'answers':{'pet':7}}}}"),
              HasSubstr("field keys.a.answers: expected a string, got <secret>"));
  EXPECT_THAT(CallVault("ann", "v/open", "{'pin':1,'keys':{'a':{'name':7}}}"), HasSubstr("got 7"));

  std::ostringstream printed;
  printed << Keyholder::Value{"ann", "hunter2", {{"pet", "rex"}}};
  EXPECT_EQ(printed.str(), R"((name = "ann", password = <secret>, answers = <secret>))");
}

}  // namespace
}  // namespace troupe
