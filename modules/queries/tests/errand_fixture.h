// ErrandFixture: a simulated cluster that hosts the test actor Errand, which has indexes.
#pragma once

#include <string>
#include <utility>
#include <vector>

#include "docket_fixture.h"
#include "troupe/actors/who_calls.h"

namespace troupe {

class ErrandActor final : public Errand::Actor, public WithReminders {
  Task<void> Set(std::string shop, bool open, int64_t at) override {
    state_.shop = std::move(shop);
    state_.open = open;
    state_.at = at;
    state_.weight = static_cast<double>(at) / 4;
    state_.pin = "4711";
    co_return;
  }
  Task<void> Log(uint32_t count) override {
    for (uint32_t i = 0; i < count; ++i) log_.Put(i, absl::StrCat("line ", i));
    SetReminder(context(), "nudge", {.after = absl::Hours(1), .every = absl::Hours(2)});
    co_return;
  }
  Task<void> OnReminder(const DueReminder& /*reminder*/) override { co_return; }
  Task<std::string> Sign() override { co_return WhoCalls(context()).name(); }
  Task<ErrandState::Value> Get() const override { co_return state_; }
  Task<std::vector<std::string>> OfShop(std::string shop) const override {
    auto finding = Find<Errand>(context()).ByShop(shop);
    IndexPage page = co_await finding;
    co_return std::move(page.keys);
  }

  StateMap<int64_t, std::string> log_{*this, "log"};
};

class ErrandFixture : public DocketFixture {
 protected:
  Errand::Ref ErrandAt(const std::string& key) { return client_->Get<Errand>(key); }
  Errand::Indexes Errands() { return Find<Errand>(*client_); }
  // Waits until the indexes have the change.
  void Set(const std::string& key, const std::string& shop, bool open = true, int64_t at = 0) {
    cluster_->Await(ErrandAt(key).Set(shop, open, at));
    cluster_->Run(absl::Milliseconds(200));
  }
  std::vector<std::string> Keys(Task<IndexPage> lookup) {
    return cluster_->Await(kj::mv(lookup)).keys;
  }
};

}  // namespace troupe
