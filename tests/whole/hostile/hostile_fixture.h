// HostileFixture: a simulated cluster with permissions, an honest client, and a Liar.
#pragma once

#include "liar.h"
#include "porter.troupe.h"
#include "purse_fixture.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/ops/waits/waits.h"
#include "troupe/patterns/group.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/permissions/authorization.h"
#include "troupe/runtime/fail.h"
#include "troupe/transactions/protocol/transaction_message.h"
#include "troupe/watches/watches.h"
#include "troupe/workflows/workflow.h"

namespace troupe {

class PorterActor final : public Porter::Actor, public WithWatches {
 public:
  static Task<void> ByWorkflow(Workflow&, Porter::Ref to) { co_await to.Knock(); }

 private:
  Task<void> ByTell(std::string, Porter::Ref to) override { co_return context().Tell(to).Knock(); }
  Task<void> ByCall(std::string, Porter::Ref to) override {
    auto knocked = to.WithDeadline(absl::Milliseconds(100)).Knock();
    co_await knocked;
  }
  Task<void> KeepWatch(std::string, Porter::Ref to) override {
    co_return WatchActor(context(), to);
  }
  Task<void> Knock() override {
    if (context().id().key == "closed") co_await Fail(Overloaded("closed\x1b[2J"));
  }
  Task<void> Doze() override {
    const int ms = context().id().key == "sleepy" ? 20'000 : 200;
    co_await context().Sleep(absl::Milliseconds(ms));
  }
  Task<void> OnNotice(const Notice&) override { co_return; }
  void Save(PorterState::Builder) const override {}
  void Load(PorterState::Reader) override {}
};

inline constexpr char kFewRights[] = "the-token-of-few-rights";
inline constexpr char kNoRights[] = "the-token-of-no-rights";
inline constexpr uint16_t kLookMethod = 2;
inline constexpr uint64_t kUnhostedType = 0xabcdefabcdef1234;

inline ActorId PurseId(std::string key) { return {capnp::typeId<Purse>(), std::move(key)}; }

class HostileFixture : public PurseFixture {
 protected:
  using Action = wire::WaitsRequest::Action;

  // The honest client is anonymous.
  HostileFixture() {
    registry_.Host<PorterActor>();
    registry_.Know<LatePorter>();
    registry_.Host<Topic>();
    registry_.Host<Group>();
    auto permissions = Permissions::Parse(R"(
        anonymous = ["*"]
        [[principal]]
        name = "few"
        token = "the-token-of-few-rights"
        storage_quota = true
        allow = ["Purse.look", "Purse.$lock", "Porter", "Porter.$lock", "Topic", "Group"]
        [[principal]]
        name = "none"
        token = "the-token-of-no-rights"
        allow = [])",
                                          "permissions.toml");
    registry_.With<Authorization>(permissions);
  }
  ~HostileFixture() noexcept override {}

  void Begin(const char* token, sim::ClusterOptions options) {
    liar_ = nullptr;
    cluster_ = nullptr;
    options.world.log_lines_max = 1 << 20;
    Start({"a", "b", "c"}, options);
    Fund();
    liar_ = std::make_unique<Liar>(*cluster_, token);
  }

  // Returns a line for each lock and each lane of one-way calls.
  std::string Waits(Action action = Action::LIST, const std::string& actors = "*") {
    const ClusterWaits waits = cluster_->Await(AskForWaits(*client_, action, actors));
    EXPECT_THAT(waits.errors, ::testing::IsEmpty());
    std::string out;
    for (const auto& [actor, calls, detail] : waits.entries)
      absl::StrAppend(&out, actor, " ", calls, " ", detail, "\n");
    return out;
  }
  std::string Status() {
    return ToTable(cluster_->Await(AskForStatus(*client_, absl::Seconds(1))), Paint::kPlain);
  }

  std::unique_ptr<Liar> liar_;
};

}  // namespace troupe
