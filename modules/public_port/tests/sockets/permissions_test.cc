// The public port of a cluster whose own permissions allow nothing.
#include "socket_fixture.h"
#include "troupe/permissions/authorization.h"
#include "troupe/public_port/ban_list.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class WardenActor final : public Warden::Actor {
  Task<bool> Admits(std::string user) const override { co_return user == "ann"; }
};

Task<std::optional<User>> AskTheWarden(const LoginAttempt& attempt) {
  const bool admits = co_await attempt.Get<Warden>("login").Admits(attempt.token);
  if (!admits) co_return std::nullopt;
  User user{attempt.token};
  co_return user;
}

class PublicPermissionsTest : public SocketFixture {};
INSTANTIATE_TEST_SUITE_P(Seeds, PublicPermissionsTest, ::testing::ValuesIn(SeedsOr(1, 1)));

TEST_P(PublicPermissionsTest, ThePortNeedsNoPermissionsAndLendsNone) {
  registry_.With<Authorization>(Permissions::Parse("anonymous = []", "test"));
  registry_.Host<WardenActor>({.role = "back"});
  registry_.Host<BanList>();  // No user is let in unless the port may read it.
  registry_.With<StateMaps>();
  roles_["a"] = {"default"};  // So it has to ask for the schema.
  options_.users.types = {capnp::Schema::from<Warden>()};
  options_.users.allow = {"Warden", "Stall.add", "publish Crier", "read Crier if Warden.admits"};
  options_.users.authenticate = AskTheWarden;
  Start();
  EXPECT_THAT(Ask(Get("/actors/Warden/x/admits?user=ann", As("ann"))), HasSubstr(":true}"));
  EXPECT_THAT(Connect("a", "phone", "7100").Ask(Post("/actors/Stall/x/add", "{}")),
              HasSubstr(" 401 "));

  PublicPeer events = Connect();
  EXPECT_THAT(events.Ask(Get("/topics/Crier/hall", As("ann"))), HasSubstr(" 200 "));
  auto ann = Login("ann"), bob = Login("bob", "b", 1);
  EXPECT_THAT(ann.Ask(Subscribe(1)), HasSubstr("subscribed"));
  EXPECT_THAT(bob.Ask(Subscribe(1)), HasSubstr("'status':403"));
  EXPECT_THAT(bob.Ask("{'type':'join','id':2,'path':'/actors/Stall/x'}"), HasSubstr("result"));
  EXPECT_THAT(ann.Hear(), HasSubstr("bob joins"));
  cluster_->Kill("c");
  EXPECT_EQ(bob.Ask(Add(3, "x", ",'oldest':3")), Value(3, 1));
  EXPECT_THAT(bob.Ask(Publish(4, "hello", ",'oldest':4")), HasSubstr("'number':2"));
  EXPECT_THAT(ann.Hear(), HasSubstr("hello"));
  EXPECT_THAT(events.ReadUntil("hello"), HasSubstr("hello"));
}

}  // namespace
}  // namespace troupe
