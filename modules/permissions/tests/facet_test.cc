// Tests of refs by which only some methods of an actor can be called.
#include "cluster_fixture.h"
#include "exported_actors.h"
#include "kiosk.h"
#include "puppet.h"
#include "troupe/actors/names/ticket_key.h"
#include "troupe/fetch/web_client.h"
#include "troupe/permissions/authorization.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class FacetTest : public ClusterFixture {
 protected:
  // Callers without a token may only call share(), which returns a ref for one method, and close(),
  // which revokes such a ref.
  void Begin() {
    auto permissions =
        Permissions::Parse("anonymous = ['Kiosk.share', 'Kiosk.close']", "permissions.toml");
    registry_.Host<KioskActor>();
    registry_.With<Authorization>(*std::move(permissions));
    Start({"a", "b", "c"});
  }
  template <typename T>
  std::string Error(Task<T> task) {
    return ErrorOf(kj::mv(task).AsPromise().ignoreResult());
  }
};

TEST_P(FacetTest, WhoHoldsTheRefMayCallItsMethodsUntilItIsRevoked) {
  Begin();
  auto kiosk = client_->Get<Kiosk>("main");
  EXPECT_THAT(Error(kiosk.Look()), HasSubstr("not allowed"));
  Kiosk::Ref view = cluster_->Await(kiosk.Share("look"));
  EXPECT_EQ(cluster_->Await(view.Look()).paid, 0u);
  EXPECT_THAT(Error(view.Share("buy")), HasSubstr("is for some methods only"));
  // Another client gets the ref as text, for example by HTTP.
  Client& other = cluster_->AddClient("other");
  const Kiosk::Ref copy(AnyRef(other.Origin(), view.id(), {}));
  cluster_->Kill(cluster_->PrimaryOf({capnp::typeId<Kiosk>(), "main"}));
  EXPECT_EQ(cluster_->Await(copy.Look()).paid, 0u);
  const std::string path = absl::StrCat("/actors/Kiosk/", view.key(), "/look");
  auto& web = WebClient::Of(cluster_->world().machine("client").control());
  for (const char* node : {"a", "b", "c"}) {
    if (!cluster_->has(node)) continue;
    const auto answer = cluster_->Await(
        web.Send({absl::StrCat("http://", cluster_->world().Ip(node), ":7100", path)}));
    EXPECT_THAT(answer.body, HasSubstr("\"paid\":0"));
  }
  EXPECT_TRUE(cluster_->Await(kiosk.Close(view)));
  EXPECT_FALSE(cluster_->Await(kiosk.Close(view)));
  EXPECT_THAT(Error(view.Look()), HasSubstr("has been revoked"));
  EXPECT_THAT(Error(kiosk.Share("nonsense")), HasSubstr("has no method \"nonsense\""));
}

TEST_P(FacetTest, NobodyCanMakeOneForHimself) {
  Begin();
  for (const auto& [table, why] : {std::pair("00", "is not valid"), {"05", "has been revoked"}}) {
    const TicketKey guessed{table + std::string(30, '0'), "main"};
    const Kiosk::Ref kiosk(
        AnyRef(client_->Origin(), {capnp::typeId<Kiosk>(), guessed.Encode()}, {}));
    EXPECT_THAT(Error(kiosk.Look()), HasSubstr(why));
  }
}

TEST_P(FacetTest, WorksInARestoredCluster) {
  Begin();
  const ActorId view = cluster_->Await(client_->Get<Kiosk>("main").Share("look")).id();
  ExportedActors actors;
  actors.TakeFrom(*cluster_, *client_);
  cluster_ = nullptr;
  Start({"p", "q"}, {.seed = GetParam() + 1000});
  actors.PutInto(*cluster_, *client_);
  EXPECT_EQ(Error(Kiosk::Ref(AnyRef(client_->Origin(), view, {})).Look()), "no error");
}

TEST_P(FacetTest, ARepeatedMethodHandsOutTheSameRef) {
  std::vector<ActorId> refs;
  PuppetStrings strings{.task = [&refs](ActorContext& context) -> Task<void> {
    const auto ref = Narrow<Puppet>(context, {"count"});
    refs.push_back(ref.id());
    co_await context.Get<Puppet>("holder").Take(ref);
    co_await context.Sleep(absl::Seconds(1));
  }};
  registry_.Host<PuppetActor>([&] { return kj::heap<PuppetActor>(strings); });
  Start({"a", "b", "c"});
  KJ_DEFER(cluster_ = nullptr);
  auto giver = client_->Get<Puppet>("giver");
  auto giving = giver.Act();
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill(cluster_->PrimaryOf(giver.id()));
  EXPECT_EQ(ErrorOf(kj::mv(giving)), "no error");
  EXPECT_EQ(Error(Puppet::Ref(AnyRef(client_->Origin(), refs.at(0), {})).Count()), "no error");
  cluster_->Await(giver.Act());
  EXPECT_NE(refs.at(2), refs[0]);
}

TEST_P(FacetTest, EachAttemptOfAToldCallMakesAnotherRef) {
  std::set<ActorId> refs;
  PuppetStrings strings{.method = [&refs](ActorContext& context) {
    if (context.key() == "teller") return context.Tell<Puppet>("giver").Act();
    refs.insert(Narrow<Puppet>(context, {"count"}).id());
    kj::throwFatalException(Overloaded("not now"));
  }};
  registry_.Host<PuppetActor>([&] { return kj::heap<PuppetActor>(strings); });
  Start({"a"});
  KJ_DEFER(cluster_ = nullptr);
  cluster_->Await(client_->Get<Puppet>("teller").Act());
  cluster_->Run(absl::Seconds(1));
  EXPECT_GT(refs.size(), 1u);
}

TEST_P(FacetTest, MakingARefDoesNotLetAKeyKeepAPassingError) {
  std::set<std::string> failed;
  PuppetStrings strings{.method = [&failed](ActorContext& context) {
    (void)Narrow<Puppet>(context, {"count"});
    if (context.key() == "payer") context.TakeEffectId("bank");
    if (failed.emplace(context.key()).second) kj::throwFatalException(Overloaded("not now"));
  }};
  registry_.Host<PuppetActor>([&] { return kj::heap<PuppetActor>(strings); });
  Start({"a"});
  KJ_DEFER(cluster_ = nullptr);
  auto giver = client_->Get<Puppet>("giver", {.id = Id128{7, 7}});
  EXPECT_NE(ErrorOf(giver.Act()), "no error");
  EXPECT_EQ(ErrorOf(giver.Act()), "no error");
  auto payer = client_->Get<Puppet>("payer", {.id = Id128{7, 7}});
  for (int i = 0; i < 2; ++i)
    EXPECT_THAT(ErrorOf(payer.Act()), ::testing::EndsWith(": not now")) << "it may have paid";
}

INSTANTIATE_TEST_SUITE_P(Seeds, FacetTest, ::testing::Range<uint64_t>(1, 6));

}  // namespace
}  // namespace troupe
