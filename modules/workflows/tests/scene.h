// WorkflowScene: workflows in a Harness, with a ledger of all that their partners have done.
#pragma once

#include <gmock/gmock.h>

#include "absl/strings/str_join.h"
#include "agency.h"
#include "troupe/ops/status/findings.h"
#include "troupe/queries/queries.h"
#include "troupe/queries/repairs.h"
#include "troupe/testing/harness.h"

namespace troupe {

class WorkflowScene : public ::testing::Test {
 protected:
  using Flow = AgencyActor::Workflow;
  static constexpr auto Write = AgencyActor::Write;

  WorkflowScene() {
    AgencyActor::before_note = [this](AgencyActor& self, std::string text) {
      return OnNote(self, std::move(text));
    };
    harness_.FakeWeb([this](const WebRequest& request) { return Serve(request); });
  }
  ~WorkflowScene() override { AgencyActor::before_note = nullptr; }

  void Begin(ActorTypeOptions options = {}) { harness_.Host<AgencyActor>(std::move(options)); }
  Agency::Ref At(const std::string& key = "own") { return harness_.Get<Agency>(key); }
  void Do(Task<void> call) {
    harness_.Await(std::move(call));
    harness_.Advance(absl::Milliseconds(200));
  }
  void Book(const std::string& id = "1") { Do(At().Book(id, At("partner"))); }
  // Lets so many minutes pass. After each, the workflows do what has become due.
  void Pass(int minutes) {
    for (int i = 0; i < minutes; ++i) harness_.AdvanceWallClocks(absl::Minutes(1));
    harness_.Advance(absl::Milliseconds(200));
  }
  std::string StatusOf(const std::string& id = "1", const std::string& key = "own") {
    auto list = harness_.Await(At(key).ListWorkflows());
    for (const auto info : list.getWorkflows()) {
      if (info.getId() == id.c_str())
        return kj::str(info.getStatus(), ": ", info.getDetail()).cStr();
    }
    return "gone: ";
  }
  std::string Ledger() const { return absl::StrJoin(ledger_, ", "); }
  std::string Notices() {
    std::string out;
    for (const NodeRow& node :
         harness_.Await(AskForStatus(harness_.client(), absl::Seconds(1))).nodes)
      out += node.answer.notice;
    return out;
  }
  void Erase(const std::string& key = "own") {
    harness_.Await(ActorQueries(harness_.client()).Erase<Agency>(key));
    harness_.Advance(absl::Milliseconds(200));
  }
  RepairReport DeadLetters(RepairAction action = RepairAction::kShow) {
    RepairReport report =
        harness_.Await(Repair(harness_.client(), {RepairSubject::kDeadLetters, action, "*"}));
    harness_.Advance(absl::Milliseconds(200));
    return report;
  }

  static WebRequest Request(const std::string& what) {
    return {.url = "https://pay.example/" + what, .body = what};
  }
  // Pays, and notes the refund.
  static Task<uint64_t> Pay(Flow& flow, const Agency::Ref& partner, const std::string& what = "") {
    return flow.Undoable(partner.Note(what + "paid"), flow.Later(partner).Note(what + "refunded"));
  }
  void MayThrowBug() const {
    if (has_bug_) throw std::out_of_range("no such shelf");
  }

  decltype(AgencyActor::script)& script_ = AgencyActor::script;
  bool has_bug_ = true;
  bool declines_ = true;
  std::map<std::string, unsigned> statuses_;  // Of the provider, by body. Otherwise 200.
  std::map<std::string, std::vector<WebRequest>> requests_;  // By body.
  std::map<std::string, int> attempts_;                      // Of notes, by their text.
  std::vector<std::string> ledger_;
  testing::Harness harness_{{.nodes = 3}};

 private:
  Task<void> OnNote(AgencyActor& self, std::string text) {
    ++attempts_[text];
    if (text.ends_with("after an effect"))
      co_await self.context().Get<Agency>("third").Note("effect");
    if (text.starts_with("bug")) MayThrowBug();
    if (text.starts_with("declined") && declines_) throw FullyBooked::Error();
    ledger_.push_back(text);
  }
  WebAnswer Serve(const WebRequest& request) {
    requests_[request.body].push_back(request);
    const auto found = statuses_.find(request.body);
    if (found != statuses_.end()) return {found->second, {}, "no"};
    ledger_.push_back(request.body);
    return {200, {}, ""};
  }
};

}  // namespace troupe
