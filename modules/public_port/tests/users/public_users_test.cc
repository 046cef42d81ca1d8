// PublicUsers: tokens and rights over time, while files, keys and memberships change.
#include "troupe/public_port/users/public_users.h"
#include "troupe/actors/client_access.h"

#include <openssl/evp.h>
#include <unistd.h>

#include <filesystem>
#include <fstream>
#include <map>

#include "absl/strings/escaping.h"
#include "club.h"
#include "troupe/actors/calls/caller_address.h"
#include "troupe/actors/node/status_of_node.h"
#include "troupe/fetch/web_client.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/public_port/users/node_users.h"

namespace troupe {
namespace {

class PublicUsersTest : public ClubTest {
 protected:
  PublicUsersTest() { std::filesystem::create_directories(folder); }
  ~PublicUsersTest() noexcept override { std::filesystem::remove_all(folder); }

  void Start() {
    node.emplace(harness.cluster().world().machine("test"), Registry(), options);
    users.emplace(ClientAccess(harness.client()).host(), *node,
                  ClientAccess(harness.client()).Origin());
  }
  std::string Token(const char* name) {
    return SignToken({name, {{"a", "1"}, {"b", "2"}}, harness.Now() + absl::Hours(1)}, options.jwt);
  }
  SharedUser Login(const char* name) {
    return harness.Await(users->Identify(*name ? Token(name) : "", kAddress));
  }
  std::string Identify(const std::string& token) {
    return harness.Fails(users->Identify(token, kAddress));
  }
  std::string Call(const char* user, const char* name, const char* key, const char* json = "") {
    const TypeSchema club(EncodeTypeSchema(capnp::Schema::from<Club>()));
    JsonCalls calls(
        ClientAccess(harness.client()).Origin(), [this] { return harness.cluster().NewestMap(); },
        nullptr);
    const auto& method = *club.Find(name);
    return harness.Fails(users->Check(Login(user), {Verb::kCall, club.id(), key, method.schema},
                                      calls.ParamsOf(method, json)));
  }
  void BeginToRead(const char* topic) {
    reading = users->WhileAllowed(Login("ann"), {Verb::kRead, capnp::typeId<Till>(), topic})
                  .eagerlyEvaluate([this](kj::Exception&& why) { end_of_reading = Words(why); });
  }
  // Swaps a symbolic link, as Kubernetes does.
  std::string Write(const std::string& text) {
    const std::string version = folder + std::to_string(++versions);
    std::ofstream(version) << text;
    std::filesystem::create_symlink(version, folder + "next");
    std::filesystem::rename(folder + "next", folder + "file");
    return folder + "file";
  }
  std::string NoticeAfter(int seconds) {
    harness.Advance(absl::Seconds(seconds));
    capnp::MallocMessageBuilder message;
    StatusOfNode status{message.initRoot<wire::StatusFrame>(), {}};
    node->AddStatus(status);
    return status.frame.asReader().getNotice().cStr();
  }

  static constexpr char kFine[] = "(no error)", kAddress[] = "10.0.0.1";
  const std::string folder =
      ::testing::TempDir() + "troupe-users-" + std::to_string(getpid()) + "/";
  int versions = 0;
  UsersOptions options{.types = {capnp::Schema::from<Club>(), capnp::Schema::from<Till>()},
                       .jwt = {.secret = std::string(32, 's')}};
  std::optional<NodeUsers> node;
  std::optional<PublicUsers> users;
  std::string end_of_reading;
  kj::Promise<void> reading = nullptr;
};

TEST_F(PublicUsersTest, UsersReachOnlyTheirOwnKeysAndNoInheritedMethod) {
  options.allow = {"Club/{user}"};
  options.anonymous = {"Club.noted"};
  Start();
  EXPECT_EQ(Call("ann", "note", "ann"), kFine);
  EXPECT_EQ(Call("eve", "note", "ann"),
            "not allowed: user eve may not call Club/ann with Club.note");
  EXPECT_THAT(Call("", "note", ""), HasSubstr("a token is needed to call"));
  EXPECT_EQ(Call("", "noted", "ann"), kFine);
  EXPECT_EQ(Call("eve", "noted", "ann"), kFine);
  for (const char* method : {"paid", "cancelWorkflow"})
    EXPECT_EQ(Call("ann", method, "ann"), "the public port offers no such method or topic");
}

TEST_F(PublicUsersTest, EachRefInTheParametersNeedsARule) {
  options.allow = {"Club", "pass Club/{user}"};
  Start();
  for (const char* json : {R"({"club":"Club/ann"})", R"({"parties":[{},{"host":"Club/ann"}]})",
                           R"({"parties":[{"host":null,"guests":[null,"Club/ann"]}]})"}) {
    EXPECT_EQ(Call("ann", "invite", "a", json), kFine);
    EXPECT_THAT(Call("eve", "invite", "a", json), HasSubstr("may not pass a ref to Club/ann"));
  }
  EXPECT_NE(Call("ann", "invite", "a", R"({"club":"Porter/ann"})"), kFine);
}

TEST_F(PublicUsersTest, AMemberReadsThroughAFailoverUntilTheActorSaysNo) {
  options.allow = {"read Till/news-* if Club.isMember/*", "Club.note if Club.isMember"};
  options.recheck = absl::Milliseconds(300);
  Start();
  auto club = harness.Get<Club>("chess");
  harness.Await(club.Admit("ann"));
  EXPECT_EQ(Call("ann", "note", "chess"), kFine);
  EXPECT_THAT(Call("eve", "note", "chess"), HasSubstr("not allowed"));
  EXPECT_THAT(Call("ann", "note", "broken"), HasSubstr("not allowed"));
  BeginToRead("news-chess");
  harness.Failover(club);
  harness.Advance(absl::Seconds(2));
  EXPECT_EQ(end_of_reading, "");
  harness.Await(club.Admit("bob"));
  harness.Advance(absl::Seconds(1));
  EXPECT_THAT(end_of_reading, HasSubstr("may not read Till/news-chess"));
}

TEST_F(PublicUsersTest, ReadingEndsIfTheActorCannotBeAskedForLong) {
  options.allow = {"read Till if Club.isMember"};
  Start();
  harness.Await(harness.Get<Club>("chess").Admit("ann"));
  BeginToRead("chess");
  harness.cluster().Isolate("test");
  harness.Advance(absl::Seconds(18));
  EXPECT_EQ(end_of_reading, "");
  harness.Advance(absl::Seconds(15));
  EXPECT_EQ(end_of_reading, "cannot check the right now: try again");
}

TEST_F(PublicUsersTest, ARememberedTokenExpiresAndEndsReading) {
  options.allow = {"read Till"};
  options.jwt.leeway = absl::Seconds(3) - absl::Hours(1);
  Start();
  const std::string token = Token("ann");
  EXPECT_EQ(Identify(token), kFine);
  BeginToRead("a");
  harness.Advance(absl::Seconds(4));
  EXPECT_EQ(Identify(token), "the token is not valid: it has expired");
  EXPECT_EQ(end_of_reading, Identify(token));
}

TEST_F(PublicUsersTest, CallsCarryTheAddressAndOnlyTheChosenClaims) {
  options.passed_claims = {"b"};
  Start();
  EXPECT_EQ(Login("ann")->metadata,
            MetadataOfUser("ann", {{"b", "2"}}).With(kCallerAddress, kAddress));
  EXPECT_THAT(Identify(Token("\x1b[2J")), HasSubstr("without control characters"));
}

TEST_F(PublicUsersTest, OfManyGroupsCallsCarryOnlyTheChosenOnes) {
  options.passed_claims = {"groups=admin", "groups=other", "teams"};
  Start();
  const auto token_with = [&](const char* list) {
    User user{"ann", {{"groups", "admin"}}, harness.Now() + absl::Hours(1)};
    for (int i = 0; i < 200; ++i) user.claims.emplace(list, std::string(36, 'g'));
    return SignToken(user, options.jwt);
  };
  EXPECT_EQ(harness.Await(users->Identify(token_with("groups"), kAddress))->claims.count("groups"),
            201u);
  EXPECT_EQ(
      WhoCalls(harness.Await(users->Identify(token_with("groups"), kAddress))->metadata).claims,
      (Claims{{"groups", "admin"}}));
  EXPECT_THAT(Identify(token_with("teams")), HasSubstr("name only the values that methods need"));
}

TEST_F(PublicUsersTest, ABadFileKeepsTheOldRulesAndAGoodOneEndsReading) {
  options.rules_file = Write("allow = ['read Till']");
  Start();
  BeginToRead("a");
  for (const char* bad : {"", "# Rules\n", "allow = ['Cl", "allow = ['Clb']", "alow = []"}) {
    Write(bad);
    EXPECT_THAT(NoticeAfter(2), HasSubstr("the old public rules stay in use: " + folder)) << bad;
  }
  Write("anonymous = []");  // The first half of a file.
  harness.Advance(kFileWatchPeriod * 0.9);
  std::filesystem::remove(options.rules_file);
  EXPECT_THAT(NoticeAfter(2), HasSubstr("cannot read"));
  EXPECT_EQ(end_of_reading, "");
  Write("allow = ['Club', 'read Till/b']");
  EXPECT_EQ(NoticeAfter(2), "");
  EXPECT_THAT(end_of_reading, HasSubstr("may not read"));
  EXPECT_EQ(Call("ann", "note", "a"), kFine);
}

TEST_F(PublicUsersTest, AWithdrawnSecretVoidsRememberedTokens) {
  options.jwt = {.secret_file = Write(std::string(32, 'a'))};
  Start();
  const std::string token = Token("ann");
  EXPECT_EQ(Identify(token), kFine);
  Write(std::string(32, 'b'));
  harness.Advance(absl::Seconds(2));
  EXPECT_THAT(Identify(token), HasSubstr("its signature is wrong"));
  EXPECT_EQ(Identify(Token("ann")), kFine);
}

TEST_F(PublicUsersTest, ReadingOutlastsANewSecretAndEndsWithItsOwn) {
  const std::string first(32, 'a'), second(32, 'b');
  options.allow = {"read Till"};
  options.jwt = {.secret_file = Write(first)};
  Start();
  BeginToRead("a");
  Write(second + "\n" + first);
  harness.Advance(absl::Seconds(2));
  EXPECT_EQ(end_of_reading, "");
  Write(second);
  harness.Advance(absl::Seconds(2));
  EXPECT_EQ(end_of_reading, "the token is not valid: it has expired with its key");
}

Task<std::optional<User>> AskTheClub(const LoginAttempt& attempt) {
  if (attempt.token == "slow") co_await attempt.host.timer().afterDelay(kj::HOURS);
  const bool is_member = co_await attempt.Get<Club>(attempt.token).IsMember("ann");
  if (!is_member) co_return std::nullopt;
  co_return User{"ann"};
}

TEST_F(PublicUsersTest, AFunctionMayAskActorsAndItsErrorsStayInside) {
  options.allow = {"read Till"};
  options.authenticate = AskTheClub;
  Start();
  harness.Await(harness.Get<Club>("session").Admit("ann"));
  EXPECT_EQ(Identify("session"), kFine);
  EXPECT_EQ(Identify(Token("bob")), kFine);
  harness.Await(harness.Get<Club>("session").Admit(""));
  for (const char* token : {"broken", "slow"})
    EXPECT_EQ(Identify(token), "cannot check the token now: try again");
  EXPECT_EQ(Identify("session"), kFine);
  harness.Advance(options.recheck);
  EXPECT_EQ(Identify("session"), "the token is not valid: it is unknown");
}

// A provider's key, and a token that it has signed.
struct ProvidedKey {
  explicit ProvidedKey(const std::string& id) {
    EVP_PKEY* const key = EVP_PKEY_Q_keygen(nullptr, nullptr, "ED25519");
    EVP_MD_CTX* const signing = EVP_MD_CTX_new();
    unsigned char bytes[64];
    size_t size = sizeof bytes;
    const auto encoded = [&] {
      return absl::WebSafeBase64Escape(std::string(bytes, bytes + size));
    };
    EVP_PKEY_get_raw_public_key(key, bytes, &size);
    published = {200,
                 {},
                 R"({"keys":[{"kty":"OKP","crv":"Ed25519","kid":")" + id + R"(","x":")" +
                     encoded() + "\"}]}"};
    token = absl::WebSafeBase64Escape(R"({"alg":"EdDSA","kid":")" + id + "\"}") + "." +
            absl::WebSafeBase64Escape(R"({"sub":"ann","iss":"i","aud":"a","exp":1e10})");
    EVP_DigestSignInit(signing, nullptr, nullptr, nullptr, key);
    EVP_DigestSign(signing, bytes, &(size = sizeof bytes),
                   reinterpret_cast<const unsigned char*>(token.data()), token.size());
    token += "." + encoded();
    EVP_MD_CTX_free(signing);
    EVP_PKEY_free(key);
  }
  WebAnswer published;
  std::string token;
};

TEST_F(PublicUsersTest, KeysAtAnAddressRotateAndOutlastAnOutage) {
  const ProvidedKey first("1"), second("2"), forged("3");
  WebAnswer answer = first.published;
  int fetches = 0;
  const absl::Time start = harness.Now();
  WebClient::Of(ClientAccess(harness.client()).host())
      .SetFake([&](const WebRequest&) -> Task<WebAnswer> {
        ++fetches;
        co_return answer;
      });
  options.jwt = {.keys = "https://login.example.com/keys", .issuer = "i", .audience = "a"};
  Start();
  EXPECT_EQ(Identify(first.token), kFine);
  answer = second.published;
  EXPECT_EQ(Identify(second.token), kFine);
  std::vector<kj::Promise<SharedUser>> flood;
  for (int i = 0; i < 100; ++i) flood.push_back(users->Identify(first.token, kAddress));
  for (auto& one : flood)
    EXPECT_THAT(harness.Fails(kj::mv(one)), HasSubstr("no key has its `kid`"));
  EXPECT_LE(fetches, 1 + (harness.Now() - start) / kKeysRefetchPause);

  answer = {200, {}, "<html>We will be back soon, and are sorry for the trouble.</html>"};
  EXPECT_EQ(Identify(forged.token), "cannot check the token now: try again");
  EXPECT_THAT(NoticeAfter(1), HasSubstr("cannot fetch the keys of users from https://login"));
  EXPECT_EQ(Identify(second.token), kFine);
  answer = second.published;
  EXPECT_EQ(NoticeAfter(4), "");
}

TEST_F(PublicUsersTest, ANewKeyUnderAnOldKidCountsAtOnceAndForgersCauseFewFetches) {
  const ProvidedKey first("1"), second("1");
  WebAnswer answer = first.published;
  int fetches = 0;
  const absl::Time start = harness.Now();
  WebClient::Of(ClientAccess(harness.client()).host())
      .SetFake([&](const WebRequest&) -> Task<WebAnswer> {
        ++fetches;
        co_return answer;
      });
  options.jwt = {.keys = "https://login.example.com/keys", .issuer = "i", .audience = "a"};
  Start();
  EXPECT_EQ(Identify(first.token), kFine);
  answer = second.published;
  EXPECT_EQ(Identify(second.token), kFine);
  std::vector<kj::Promise<SharedUser>> flood;
  for (int i = 0; i < 20; ++i) flood.push_back(users->Identify(first.token, kAddress));
  for (auto& one : flood) EXPECT_THAT(harness.Fails(kj::mv(one)), HasSubstr("signature is wrong"));
  EXPECT_LE(fetches, 1 + (harness.Now() - start) / kKeysRefetchPause);
}

TEST_F(PublicUsersTest, AProviderMayWithdrawAllKeys) {
  const ProvidedKey first("1"), second("2");
  WebAnswer answer = first.published;
  WebClient::Of(ClientAccess(harness.client()).host())
      .SetFake([&](const WebRequest&) -> Task<WebAnswer> { co_return answer; });
  options.jwt = {.keys = "https://login.example.com/keys", .issuer = "i", .audience = "a"};
  Start();
  EXPECT_EQ(Identify(first.token), kFine);
  answer.body = R"({"keys":[]})";
  for (const std::string& token : {second.token, first.token})  // A new `kid` causes a fetch.
    EXPECT_THAT(Identify(token), HasSubstr("no key has its `kid`"));
}

TEST_F(PublicUsersTest, KeysAreFetchedThroughRedirectsButNotInTheClearOrInALoop) {
  const ProvidedKey key("1");
  std::map<std::string, WebAnswer> web;
  web["http://b.example/keys"] = web["https://b.example/keys"] = key.published;
  const auto redirect = [&web](const char* from, const char* to) {
    web[from] = WebAnswer{302, {{"location", to}}, ""};
  };
  WebClient::Of(ClientAccess(harness.client()).host())
      .SetFake([&](const WebRequest& request) -> Task<WebAnswer> { co_return web[request.url]; });
  redirect("https://a.example/old", "/new");
  redirect("https://a.example/new", "http://b.example/keys");
  options.jwt = {.keys = "https://a.example/old", .issuer = "i", .audience = "a"};
  Start();
  EXPECT_THAT(NoticeAfter(1), HasSubstr("got status 302"));
  redirect("https://a.example/new", "/old");
  EXPECT_THAT(NoticeAfter(4), HasSubstr("got status 302"));
  redirect("https://a.example/new", "https://b.example/keys");
  EXPECT_EQ(Identify(key.token), kFine);
}

TEST(NodeUsers, RefusesAnUnsafeAddressOfKeys) {
  const auto check = [](JwtOptions jwt) {
    return NodeUsers::Check(Registry(), {.jwt = jwt}).ToString();
  };
  EXPECT_THAT(check({.keys = "https://a.b"}),
              HasSubstr("keys from an address need --public-jwt-issuer"));
  EXPECT_THAT(check({.keys = "http://a.b", .issuer = "i", .audience = "a"}),
              HasSubstr("expected an https address"));
}

}  // namespace
}  // namespace troupe
