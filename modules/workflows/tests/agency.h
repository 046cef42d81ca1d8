// AgencyActor: its workflow runs a script of the test. WorkflowFixture: a cluster that hosts it.
#pragma once

#include "agency.troupe.h"
#include "cashier.h"
#include "cluster_fixture.h"
#include "simulated_web.h"

namespace troupe {

class AgencyActor : public Agency::Actor {
 public:
  static inline std::function<Task<void>(Workflow&, Agency::Ref)> script;
  static inline std::function<Task<void>(AgencyActor&, std::string)> before_note;  // May be null.
  static Task<std::string> Book(Workflow& flow, Agency::Ref partner, std::string) {
    auto running = script(flow, partner);
    co_await running;
    co_return "receipt " + flow.id();
  }
  static void Write(Workflow& flow, std::string text) {
    flow.Step("write", [=](AgencyActor& self) { self.state_.notes.push_back(text); });
  }
  using Actor::context;
  using Actor::state_;

 private:
  Task<uint64_t> Note(std::string text) override {
    if (text == "full") throw FullyBooked::Error({.until = 9});
    if (before_note) co_await before_note(*this, text);
    state_.notes.push_back(text);
    co_return state_.notes.size();
  }
  Task<AgencyState::Value> Notes() const override { co_return state_; }
  Task<std::string> SignIn(std::string) override { co_return "issued-17"; }
  Task<void> PassOn(std::string text) override { co_await state_.partner.Note(text); }
};

class WorkflowFixture : public ClusterFixture {
 protected:
  using Flow = AgencyActor::Workflow;
  static constexpr auto Write = AgencyActor::Write;

  void Begin(ActorTypeOptions options = {}) {
    options.durable |= GetParam() % 2 == 0;
    registry_.Host<AgencyActor>(options);
    registry_.With<SimulatedWeb>();
    StartWithCashier(Options());
  }
  void StartWithCashier(sim::ClusterOptions options) {
    options.node.membership.clock_patience = absl::ZeroDuration();  // For Pass().
    Start({"a", "b", "c"}, options);
    cashier_ = std::make_unique<Cashier>(cluster_->world().AddMachine("cashier").control());
    address_ = cluster_->world().Ip("cashier") + ":80";
    cashier_->Serve(address_);
  }
  WebRequest Charge(std::string what) {
    return {.url = "http://" + address_ + "/charges", .body = what};
  }

  Agency::Ref At(const std::string& key = "own") { return client_->Get<Agency>(key); }
  void Do(Task<void> call) {
    cluster_->Await(kj::mv(call));
    cluster_->Run(absl::Milliseconds(300));
  }
  void Book(const std::string& id = "1") { Do(At().Book(id, At("partner"))); }
  std::vector<std::string> Notes(const std::string& key = "own") {
    return cluster_->Await(At(key).Notes()).notes;
  }
  std::string StatusOf(const std::string& id = "1", const std::string& key = "own") {
    const auto shown = cluster_->Await(At(key).DescribeWorkflow(id));
    return kj::str(shown.getWorkflow().getStatus(), ": ", shown.getWorkflow().getDetail()).cStr();
  }
  void Pass(absl::Duration time, absl::Duration then = absl::Seconds(1)) {
    ahead_ += time;
    for (const auto& name : cluster_->names()) cluster_->world().SetWallClock(name, ahead_);
    cluster_->Run(then);
  }

  decltype(AgencyActor::script)& script_ = AgencyActor::script;
  std::unique_ptr<Cashier> cashier_;
  std::string address_;
  absl::Duration ahead_;
};

}  // namespace troupe
