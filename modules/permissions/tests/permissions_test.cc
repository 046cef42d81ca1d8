// Tests of the rules that say who may call what.
#include "capnp/schema-loader.h"
#include "clerk_fixture.h"
#include "seeds.h"
#include "troupe/permissions/authorization.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;
using ::testing::StartsWith;

constexpr char kSomeToken[] = "0123456789abcdef";

TEST(Permissions, AllowByTypeMethodOrAll) {
  const auto permissions = Permissions::Parse(R"(
anonymous = ["Greeter.greet"]
[[principal]]
name = "shop"
token = "0123456789abcdef"
allow = ["Order", "Stock.look"]
[[principal]]
name = "root"
token = "fedcba9876543210"
allow = ["*"]
)",
                                              "p.toml");
  EXPECT_EQ(permissions.WhyNot({}, "Greeter", "Greeter.greet"), "");
  EXPECT_THAT(permissions.WhyNot({}, "Greeter", "Greeter.other"), HasSubstr("needs a token"));
  EXPECT_EQ(permissions.WhyNot({kSomeToken}, "Order", "Order.place"), "");
  EXPECT_EQ(permissions.WhyNot({kSomeToken}, "Stock", "Stock.look"), "");
  EXPECT_THAT(permissions.WhyNot({kSomeToken}, "Stock", "Stock.take"),
              HasSubstr("principal shop may not call Stock.take"));
  EXPECT_EQ(permissions.WhyNot({"fedcba9876543210"}, "Stock", "Stock.take"), "");
  EXPECT_THAT(permissions.WhyNot({"0123456789abcdeF"}, "Order", "Order.place"),
              HasSubstr("no principal of this node has"));
}

TEST(Permissions, KnowACallerByItsCertificate) {
  const auto permissions = Permissions::Parse(R"(
anonymous = ["Greeter"]
[[principal]]
name = "billing department"
certificate = "billing"
allow = ["Invoice"]
)",
                                              "p.toml");
  const Permissions::Proof billing{.certificate = "billing"}, other{.certificate = "other"};
  EXPECT_EQ(permissions.WhyNot(billing, "Invoice", "Invoice.write"), "");
  EXPECT_THAT(permissions.WhyNot(billing, "Order", "Order.place"),
              HasSubstr("principal billing department may not call Order.place"));
  EXPECT_EQ(permissions.WhyNot(other, "Greeter", "Greeter.greet"), "");
  EXPECT_THAT(permissions.WhyNot(other, "Invoice", "Invoice.write"),
              HasSubstr("no principal of this node has the certificate \"other\""));
}

TEST(Permissions, TellTypesOfOneNameApart) {
  auto parse = [](const std::string& rule) {
    return Permissions::Parse("anonymous = ['" + rule + "']", "p.toml");
  };
  capnp::SchemaLoader loader;
  RuleNames names;
  for (const uint64_t id : {1, 2}) {
    capnp::MallocMessageBuilder message;
    auto node = message.initRoot<capnp::schema::Node>();
    node.setId(id);
    node.setDisplayName("Order");
    node.initInterface();
    names.types.push_back(loader.load(node).asInterface());
  }
  EXPECT_THAT([&] { Permissions::Parse("anonymous = ['Order']", "p.toml", names); },
              ::testing::ThrowsMessage<Error>(HasSubstr(
                  "names two types, @0x0000000000000001 and @0x0000000000000002: write the id")));
  const auto one = parse("@0x0000000000000002.place");
  EXPECT_EQ(one.WhyNot({}, "Order", "Order.place", 2), "");
  EXPECT_NE(one.WhyNot({}, "Order", "Order.place", 1), "");
  EXPECT_NE(one.WhyNot({}, "Order", "Order.take", 2), "");
  EXPECT_EQ(parse("@0x0000000000000002").WhyNot({}, "Order", "Order.take", 2), "");
}

TEST(Permissions, SayWhatIsWrongWithTheirFile) {
  auto complaint = [](const std::string& text) -> std::string {
    try {
      Permissions::Parse(text, "p.toml");
      return "";
    } catch (const Error& error) {
      return error.what();
    }
  };
  const std::string shop = "[[principal]]\nname = 'shop'\n";
  EXPECT_THAT(complaint("x"), StartsWith("p.toml line 1: not TOML: "));
  EXPECT_THAT(
      complaint("allow = ['x']"),
      HasSubstr("p.toml line 1: unknown key \"allow\" of permissions, expected anonymous or"));
  EXPECT_THAT(complaint(shop + "tokens = 1"),
              HasSubstr("expected name, token, certificate, operator, storage_quota or allow"));
  EXPECT_THAT(complaint("anonymous = 'x'"), HasSubstr("expected a list of rules, such as"));
  const char* const rule = "expected a rule: a type (for all its methods), TYPE.METHOD, or \"*\"";
  EXPECT_THAT(complaint("anonymous = [1]"), HasSubstr(rule));
  EXPECT_THAT(complaint("anonymous = ['Stock.*']"), HasSubstr("p.toml line 1: rule \"Stock.*\""));
  EXPECT_THAT(complaint("principal = 'x'"),
              HasSubstr("expected [[principal]], with name, token and allow"));
  EXPECT_THAT(complaint("[[principal]]\ntoken = 'x'"), HasSubstr("a principal needs a name"));
  EXPECT_THAT(complaint("[[principal]]\nname = 'x'\noperator = 'true'"),
              HasSubstr("p.toml line 3: expected true or false for \"operator\""));
  EXPECT_THAT(complaint("[[principal]]\nname = 'x'\ncertificate = 5"),
              HasSubstr("p.toml line 3: expected a text for \"certificate\""));
  EXPECT_THAT(complaint(shop + "token = 'short'\nallow = []"),
              HasSubstr("the token of principal shop has 5 bytes, expected at least 16"));
  EXPECT_THAT(complaint(shop + "token = '0123456789abcdef'\ncertificate = 'shop'\nallow = []"),
              HasSubstr("principal shop needs either a token or the name in its certificate"));
  EXPECT_THAT(complaint(shop + "token = '0123456789abcdef'\noperator = true\nallow = []"),
              HasSubstr("principal shop can be an operator only if it has a certificate"));
  const std::string whole = shop + "token = '0123456789abcdef'\n";
  EXPECT_THAT(complaint(whole), HasSubstr("principal shop is allowed nothing: add allow"));
  EXPECT_THAT(complaint(whole + "allow = []\n" + whole + "allow = []\n"),
              HasSubstr("principal shop has the same token as another principal"));
}

class SuspendedActorTest : public ClerkFixture {};

TEST_P(SuspendedActorTest, OnlyWhoMayCallAnActorHearsWhatItFailedOf) {
  constexpr char kToken[] = "0123456789abcdef-shop";
  registry_.With<Authorization>(
      Permissions::Parse("[[principal]]\nname = 'shop'\ntoken = '0123456789abcdef-shop'\n"
                         "allow = ['*']\n",
                         "permissions.toml"));
  HostClerks();
  Start({"a", "b", "c"});
  office_.fails_to_activate.insert("x");
  std::string error;
  for (int i = 0; i < 7; ++i) {
    error = ErrorOf(At("x").WithMetadata(kAuthorization, kToken).Add(1).AsPromise().ignoreResult());
  }
  EXPECT_THAT(error, HasSubstr("Clerk/x is suspended: "));
  EXPECT_THAT(error, HasSubstr("told to fail to activate"));
  EXPECT_THAT(FailToAdd("x"), HasSubstr("not allowed: any method of Clerk needs a token"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, SuspendedActorTest,
                         ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 3))));

}  // namespace
}  // namespace troupe
