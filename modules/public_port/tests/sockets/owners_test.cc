// What belongs to one user: its share of the storage, and its idempotency keys.
#include "troupe/permissions/authorization.h"
#include "vault_fixture.h"

namespace troupe {
namespace {

using ::testing::AllOf;
using ::testing::EndsWith;
using ::testing::HasSubstr;

class OwnersTest : public VaultFixture {
 protected:
  // The memory is more than half full. That gives a quota of a few hundred kB.
  void StartWithLittleRoom() {
    Start();
    for (const char* node : {"a", "b", "c"})
      cluster_->world().SetMemory(node, 40'000'000, [] { return 24'000'000; });
    cluster_->Run(absl::Seconds(2));
  }
  // Repeats a call until it is refused, and returns that answer.
  std::string Flood(const std::string& user, const std::string& path, const std::string& json,
                    const std::string& from = "phone") {
    for (int i = 0; i < 40; ++i) {
      const std::string answer = CallVault(user, path, json, from);
      if (!answer.starts_with("HTTP/1.1 200")) return answer;
      cluster_->Run(absl::Milliseconds(100));
    }
    return "never refused";
  }
  std::string KeyOnAnotherNodeThan(const std::string& key) {
    const auto node_of = [this](const std::string& one) {
      return cluster_->PrimaryOf({capnp::typeId<Vault>(), one});
    };
    std::string other = "x";
    while (node_of(other) == node_of(key)) other += "x";
    return other;
  }
  static auto IsOk() { return HasSubstr("HTTP/1.1 200"); }
  static auto IsOverQuota() { return AllOf(HasSubstr("HTTP/1.1 507"), HasSubstr("delete")); }

  const std::string much_ = "{'bytes':50000}";
};
INSTANTIATE_TEST_SUITE_P(Seeds, OwnersTest, ::testing::ValuesIn(SeedsOr(1, 1)));

TEST_P(OwnersTest, WhoeverHasMostIsRefusedButCanStillShrinkAndDelete) {
  StartWithLittleRoom();
  EXPECT_THAT(Flood("eve", "v/append", much_), IsOverQuota());
  EXPECT_THAT(CallVault("ann", "v/append", much_), IsOk());
  EXPECT_THAT(CallVault("eve", "v/count"), IsOk()) << "a change without growth";
  EXPECT_THAT(CallVault("eve", "v/put", "{'bytes':400000}"), IsOk());
  EXPECT_THAT(CallVault("eve", "v/append", much_), IsOk());
  EXPECT_THAT(Flood("eve", "v/append", much_), IsOverQuota());
  EXPECT_THAT(CallVault("eve", "v/erase"), IsOk());
  EXPECT_THAT(CallVault("eve", "v/put", "{'bytes':300000}"), IsOk());
  EXPECT_TRUE(cluster_->world().log().Contains("user:eve has used up its storage quota of "));
}

TEST_P(OwnersTest, AnonymousUsersPayByAddress) {
  StartWithLittleRoom();
  EXPECT_THAT(Flood("", "v/append", much_, "cafe"), IsOverQuota());
  EXPECT_THAT(CallVault("", "v/append", much_, "home"), IsOk());
  Connect();  // Token() needs the clock of this machine.
  EXPECT_THAT(CallVault("ann", "v/append", much_, "cafe"), IsOk());
}

// No call between actors is refused, so each call that was answered has stored all its bytes.
TEST_P(OwnersTest, GrowthOnAnotherNodeStopsTheCallsThatCauseItAndEndsNoneHalfway) {
  StartWithLittleRoom();
  const std::string far = KeyOnAnotherNodeThan("v");
  const std::string json = "{'key':'" + far + "','bytes':50000}";
  for (const std::string method : {"forward", "relay"}) {
    const std::string eve = "eve-" + method;
    int answered = 0;
    for (; answered < 40 && CallVault(eve, "v/" + method, json).starts_with("HTTP/1.1 200");
         ++answered)
      cluster_->Run(absl::Milliseconds(100));
    cluster_->Run(absl::Seconds(20));
    EXPECT_THAT(CallVault(eve, "v/" + method, json), IsOverQuota()) << method;
    EXPECT_THAT(CallVault(eve, far + "/size"), EndsWith(absl::StrCat(":", answered * 50000, "}")));
    EXPECT_THAT(CallVault("ann", "v/" + method, json), IsOk());

    EXPECT_THAT(CallVault(eve, far + "/erase"), IsOk());
    cluster_->Run(absl::Seconds(2));
    EXPECT_THAT(CallVault(eve, "v/" + method, json), IsOk());
    EXPECT_THAT(CallVault(eve, far + "/erase"), IsOk());
  }
}

TEST_P(OwnersTest, UsersOfTwoIssuersShareNoIdempotencyKey) {
  Start({"a"}, 1);
  Connect();
  const auto count = [&](const std::string& issuer, int minutes) {
    JwtOptions options = options_.users.jwt;
    options.issuer = issuer;
    const absl::Time now = cluster_->world().machine("phone").control().clock().WallNow();
    const std::string token = SignToken({"ann", {}, now + absl::Minutes(minutes)}, options);
    return Ask(Post("/actors/Vault/v/count", "{}", As(token) + "Idempotency-Key: k\r\n"));
  };
  EXPECT_THAT(count("one", 5), EndsWith(":1}"));
  EXPECT_THAT(count("two", 5), EndsWith(":2}"));
  EXPECT_THAT(count("one", 9), EndsWith(":1}"));
}

TEST_P(OwnersTest, AtTheClustersPortAKeyOutlastsTheTokenOfItsPrincipal) {
  std::string file;
  for (const std::string token : {"ann-old", "ann-new", "bob-own"}) {
    absl::StrAppend(&file, "[[principal]]\nname = '", token.substr(0, 3), "'\ntoken = '", token,
                    "-0123456789abcdef'\nallow = ['Vault']\n");
  }
  registry_.With<Authorization>(Permissions::Parse(file, "test"));
  Start({"a"}, 1);
  const auto count = [&](const std::string& token) {
    return Connect("a", "phone", "7100")
        .Ask("POST /actors/Vault/v/count HTTP/1.1\r\nHost: localhost\r\nContent-Length: 0\r\n" +
             As(token + "-0123456789abcdef") + "Idempotency-Key: k\r\n\r\n");
  };
  EXPECT_THAT(count("ann-old"), EndsWith(":1}"));
  EXPECT_THAT(count("bob-own"), EndsWith(":2}"));
  EXPECT_THAT(count("ann-new"), EndsWith(":1}"));
}

}  // namespace
}  // namespace troupe
