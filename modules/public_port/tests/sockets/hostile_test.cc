// A user with few rights, and anonymous users, send valid requests in any order. Others must be
// served, nothing forbidden may happen, and a minute later nothing of theirs may be open.
#include <optional>
#include <random>

#include "absl/strings/str_split.h"
#include "socket_fixture.h"

namespace troupe {
namespace {

using ::testing::EndsWith;
using ::testing::HasSubstr;
using ::testing::Not;

class HostilePublicTest : public SocketFixture {
 protected:
  std::string Any(std::initializer_list<std::string> all) {
    return all.begin()[dice_() % all.size()];
  }
  std::string AnyKey() {
    return Any({"eve", "attic", "ann", "%61nn", "hall", "eve%2F..%2Fann", "%00"});
  }
  std::string AnyToken() { return dice_() % 4 == 0 ? "" : Token("eve", "attic"); }

  struct Deed {
    std::string type, path, params;
  };
  Deed AnyDeed() {
    const std::string key = AnyKey(), stall = "/actors/Stall/" + key;
    const Deed all[] = {{"call", stall + "/add", R"({"by":1})"},
                        {"call", stall + "/slow", R"({"ms":200})"},
                        {"call", stall + "/refuse", "{}"},
                        {"call", stall + "/say", R"({"topic":"hall","text":"forged"})"},
                        {"call", stall + "/meet", R"({"other":"Stall/ann"})"},
                        {"call", "/actors/Topic/" + key + "/publish", "{}"},
                        {"publish", "/topics/Crier/" + key + "/said", R"({"text":"forged"})"},
                        {"subscribe", "/topics/Crier/" + key, ""},
                        {"join", stall, ""}};
    return all[dice_() % std::size(all)];
  }

  std::string AnyRequest() {
    const Deed deed = AnyDeed();
    const std::string token = AnyToken();
    std::string headers = token.empty() ? "" : As(token);
    headers += Any({"", "Idempotency-Key: 0123456789abcdefghij\r\n", "Request-Timeout: 0.001\r\n",
                    "Last-Event-ID: 1-99999\r\n", "Troupe-User: user:ann\r\n"});
    return deed.params.empty() ? Get(deed.path, headers) : Post(deed.path, deed.params, headers);
  }

  std::string AnyMessage(uint64_t id) {
    const uint64_t earlier = 1 + dice_() % id;
    if (dice_() % 30 == 0) return "{'type':'token','token':'" + AnyToken() + "'}";
    if (dice_() % 6 == 0)
      return absl::StrCat("{'type':'", Any({"unsubscribe", "leave", "schema"}), "','id':", earlier,
                          "}");
    const Deed deed = AnyDeed();
    std::string out =
        absl::StrCat("{'type':'", deed.type, "','id':", id, ",'path':'", deed.path, "'");
    if (deed.type == "subscribe") out += Any({"", ",'after':'0-0'", ",'after':'1-99999'"});
    if (deed.params.empty()) return out + "}";
    return absl::StrCat(out, ",'params':", deed.params, ",'oldest':", earlier,
                        Any({"", ",'retried':true", ",'timeout':0.001", ",'failFast':true",
                             ",'idempotencyKey':'0123456789abcdefghij'"}),
                        "}");
  }

  // All sockets name the session of the honest user, with numbers in any order.
  void Attack() {
    Attacker& one = attackers_[dice_() % attackers_.size()];
    if (!one.peer || dice_() % 12 == 0) {
      const std::string node = Any({"a", "b", "c"});
      one.is_socket = dice_() % 3 != 0;
      one.id = 0;
      one.peer.emplace(one.is_socket ? Open(node) : SocketPeer{Connect(node)});
      const uint64_t connection = 1 + dice_() % 9;
      if (one.is_socket)
        one.peer->Say("{'type':'hello','token':'", AnyToken(),
                      "','session':'0123456789abcdef','connection':", connection, "}");
    }
    PublicPeer& tcp = one.peer->tcp;
    one.is_socket ? one.peer->Say(AnyMessage(++one.id)) : tcp.Send(AnyRequest());
    while (tcp.ReadSome(absl::Milliseconds(5))) continue;
    EXPECT_THAT(tcp.seen, Not(HasSubstr("for friends")));
    if (tcp.ended) one.peer.reset();
  }

  void ExpectNothingOpen(const std::string& node) {
    const std::string metrics = Connect(node, "monitor", "7100").Ask(Get("/metrics"));
    EXPECT_THAT(metrics, HasSubstr("\ntroupe_public_connections 0\n"));
    const std::vector<std::string> lines = absl::StrSplit(metrics, '\n');
    for (const std::string& line : lines) {
      if (!line.starts_with("troupe_calls_unanswered")) continue;
      EXPECT_THAT(line, EndsWith(" 0"));
    }
  }

  struct Attacker {
    std::optional<SocketPeer> peer;
    bool is_socket = false;
    uint64_t id = 0;
  };
  std::vector<Attacker> attackers_{6};
  std::mt19937_64 dice_{GetParam()};
};

TEST_P(HostilePublicTest, ValidRequestsInAnyOrderHarmNobodyAndLeaveNothing) {
  options_.users.allow = {"Stall.add/{user}",          "Stall.slow/{user}", "Stall.refuse/*",
                          "Stall.meet/{user}",         "join Stall/{user}", "read Crier/{rooms}",
                          "publish Crier.said/{rooms}"};
  options_.users.anonymous = {"Stall.add/attic", "read Crier/attic"};
  Start();
  const std::string start = PlaceIn(Login("ann").Ask(Subscribe(1)));
  for (int round = 1; round <= 30; ++round) {
    auto ann = Login("ann", Any({"a", "b", "c"}), round);
    for (int i = 0; i < 40; ++i) Attack();
    const absl::Time begun = Now();
    ASSERT_EQ(ann.Ask(Add(2 * round, "ann", ",'oldest':1")), Value(2 * round, round));
    ASSERT_THAT(ann.Ask(Publish(2 * round + 1, "for friends", ",'oldest':1")),
                HasSubstr("'number'"));
    EXPECT_LT(Now() - begun, absl::Seconds(1));
  }
  attackers_.clear();
  cluster_->Run(absl::Minutes(1));
  for (const char* node : {"a", "b", "c"}) ExpectNothingOpen(node);

  auto ann = Login("ann");
  int honest = 0, present = 0;
  for (std::string heard = ann.Ask(Subscribe(1, start)); heard != "silence";
       heard = ann.Hear(absl::Seconds(1))) {
    EXPECT_THAT(heard, Not(HasSubstr("forged")));
    honest += heard.find("for friends") != heard.npos;
    present += heard.find("eve joins") != heard.npos;
    present -= heard.find("eve leaves") != heard.npos;
  }
  EXPECT_EQ(honest, 30);
  EXPECT_EQ(present, 0);
}

INSTANTIATE_TEST_SUITE_P(Seeds, HostilePublicTest, ::testing::ValuesIn(SeedsOr(1, 2)));

}  // namespace
}  // namespace troupe
