// EndingsFixture: a simulated cluster whose actors run the functions of a test, and all that an
// operator can see of their failures.
#pragma once

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "endings.troupe.h"
#include "exported_actors.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/patterns/topic.h"
#include "troupe/queries/repairs.h"
#include "troupe/reminders/reminders.h"
#include "troupe/sim/cluster.h"
#include "troupe/watches/watches.h"

namespace troupe::endings {

struct Script {
  using Work = std::function<Task<void>(ActorContext&)>;
  Work job;
  Work prepare;
  std::vector<int64_t> seen_by_on_activate;  // Of the tills.
};

class HandActor final : public Hand::Actor, public WithReminders, public WithWatches {
 public:
  explicit HandActor(Script& script) : script_(script) {}

 private:
  Task<void> Job() override {
    ++state_.jobs;
    return script_.job(context());
  }
  Task<void> Look() const override { return script_.job(ModuleContext::Of(context())); }
  Task<void> Prepare() override { return script_.prepare(context()); }
  Task<uint32_t> JobsDone() const override { co_return state_.jobs; }
  Task<void> OnReminder(const DueReminder& reminder) override {
    return reminder.name == "job" ? Job() : Prepare();
  }
  Task<void> OnNotice(const Notice&) override { return Job(); }

  Script& script_;
};

class TillActor final : public Till::Actor {
 public:
  explicit TillActor(Script& script) : script_(script) {}

 private:
  Task<void> OnActivate() override {
    script_.seen_by_on_activate.push_back(state_.cents);
    co_return;
  }
  Task<void> Put(int64_t cents) override {
    state_.cents += cents;
    co_return;
  }
  Task<void> Take(int64_t cents) override {
    if (cents > state_.cents) throw Declined::Error();
    state_.cents -= cents;
    co_return;
  }
  Task<int64_t> Cents() const override { co_return state_.cents; }
  Task<void> Close() override {
    context().Erase();
    co_return;
  }

  Script& script_;
};

class ScalesActor final : public Scales::Actor {
  Task<void> Declared() override { throw Declined::Error(); }
  Task<void> Undeclared() override { throw Declined::Error(); }
};

class EndingsFixture : public ::testing::Test {
 protected:
  // How a call of the test has ended.
  struct Answer {
    bool has_come = false;
    std::optional<Error> error;
  };

  void Start(ActorTypeOptions hands = {}) {
    registry_.Host<HandActor>([this] { return std::make_unique<HandActor>(script_); },
                              std::move(hands));
    registry_.Host<TillActor>([this] { return std::make_unique<TillActor>(script_); });
    registry_.Host<ScalesActor>();
    registry_.Host<Topic>();
    StartCluster(1);
  }
  // Replaces the cluster by a held one with its backup. All open calls of the test fail.
  void RestoreIntoANewCluster() {
    ExportedActors backup;
    backup.TakeFrom(*cluster_, *operator_);
    calls_.clear();
    for (const auto& answer : answers_) {
      if (!std::exchange(answer->has_come, true)) answer->error.emplace("the cluster is gone");
    }
    cluster_ = nullptr;
    StartCluster(2);
    EXPECT_THAT(backup.Restore(*cluster_, *operator_).refused, ::testing::IsEmpty());
  }

  Hand::Ref TheHand() { return client_->Get<Hand>("hand"); }
  Till::Ref TheTill(const std::string& key) { return client_->Get<Till>(key); }
  int64_t CentsOf(const std::string& till) { return cluster_->Await(TheTill(till).Cents()); }
  uint32_t JobsDone() { return cluster_->Await(TheHand().JobsDone()); }
  void Prepare(Script::Work work) {
    script_.prepare = std::move(work);
    cluster_->Await(TheHand().Prepare());
  }
  void KillNodeOf(const AnyRef& actor) { cluster_->Kill(cluster_->PrimaryOf(actor.id())); }

  // The result is filled in while time passes.
  const Answer& Begin(Task<void> call) {
    Answer& answer = *answers_.emplace_back(std::make_unique<Answer>());
    auto fail = [&answer](kj::Exception&& error) { answer.error.emplace(kj::mv(error)); };
    calls_.push_back(kj::mv(call)
                         .AsPromise()
                         .catch_(kj::mv(fail))
                         .then([&answer] { answer.has_come = true; })
                         .eagerlyEvaluate(nullptr));
    return answer;
  }
  const std::optional<Error>& ErrorOf(Task<void> call) {
    const Answer& answer = Begin(kj::mv(call));
    EXPECT_TRUE(cluster_->RunUntil([&answer] { return answer.has_come; }));
    return answer.error;
  }
  std::string WordsOf(Task<void> call) {
    const auto& error = ErrorOf(kj::mv(call));
    return error ? error->what() : "no error";
  }
  std::string WordsOfJob(Script::Work job) {
    script_.job = std::move(job);
    return WordsOf(TheHand().Job());
  }

  RepairReport Ask(RepairSubject subject, RepairAction action, std::string which = "*") {
    const RepairRequest request{subject, action, std::move(which)};
    RepairReport report = cluster_->Await(Repair(*client_, request));
    for (const Error& error : report.errors) ADD_FAILURE() << error.what();
    return report;
  }
  std::vector<RepairEntry> DeadLetters() {
    return Ask(RepairSubject::kDeadLetters, RepairAction::kShow).entries;
  }
  RepairReport RetryDeadLetters() {
    RepairReport report = Ask(RepairSubject::kDeadLetters, RepairAction::kRetry);
    cluster_->Run(absl::Seconds(1));
    return report;
  }
  // Returns what `troupe status` says about work that keeps failing, and is retried.
  std::string Retried() {
    std::string out;
    for (const NodeRow& node : cluster_->Await(AskForStatus(*client_, absl::Seconds(2))).nodes) {
      if (node.answer.notice.find("keeps failing") != std::string::npos) out += node.answer.notice;
      for (const std::string& suspended : node.answer.suspended_actors) out += suspended;
    }
    return out;
  }

  Script script_;
  Registry registry_;
  std::unique_ptr<sim::Cluster> cluster_;
  Client* client_ = nullptr;
  Client* operator_ = nullptr;  // Its calls do not wait behind those of `client_`.

 private:
  void StartCluster(uint64_t seed) {
    cluster_ = std::make_unique<sim::Cluster>(
        sim::ClusterOptions{.seed = seed, .config = {.shards = 8}}, registry_);
    client_ = &cluster_->AddClient("client");
    operator_ = &cluster_->AddClient("operator");
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }

  std::vector<std::unique_ptr<Answer>> answers_;
  std::vector<kj::Promise<void>> calls_;
};

}  // namespace troupe::endings
