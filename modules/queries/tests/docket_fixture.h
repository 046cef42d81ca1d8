// DocketFixture: a simulated cluster that hosts the test actors Docket, Clerk and Purse.
#pragma once

#include <string>
#include <vector>

#include "clerk.h"
#include "docket.troupe.h"
#include "purse_fixture.h"
#include "troupe/ops/status/status_report.h"
#include "troupe/queries/queries.h"
#include "troupe/state_map/state_map.h"

namespace troupe {

class DocketActor final : public Docket::Actor, public WithReminders {
  Task<void> Place(int64_t total, uint32_t note_bytes) override {
    total_ = total;
    note_.assign(note_bytes, 'n');
    co_return;
  }
  Task<uint64_t> Fill(uint32_t entries) override {
    for (uint32_t i = 0; i < entries; ++i) lines_.Put(i, std::string(100, 'l'));
    co_return lines_.size();
  }
  Task<void> Remind(uint32_t seconds) override {
    SetReminder(context(), "due", {.after = absl::Seconds(seconds)});
    co_return;
  }
  Task<void> OnReminder(const DueReminder&) override {
    ++total_;
    co_return;
  }
  Task<void> Hang(std::string counter) override {
    auto request = context().Get<Counter>(counter).addRequest();
    request.setBy(1);
    auto added = request.send().ignoreResult();
    co_await added;
    auto never = kj::Promise<void>(kj::NEVER_DONE);
    co_await never;
  }
  Task<int64_t> Total() const override { co_return total_; }
  void Save(DocketState::Builder out) const override {
    out.setTotal(total_);
    out.setNote(note_);
  }
  void Load(DocketState::Reader in) override {
    total_ = in.getTotal();
    note_ = in.getNote();
  }

  int64_t total_ = 0;
  std::string note_;
  StateMap<int64_t, std::string> lines_{*this, "lines"};
};

class DocketFixture : public PurseFixture {
 protected:
  void Begin(ActorTypeOptions options = {}, uint32_t shards = 16) {
    registry_.Host<DocketActor>(options);
    registry_.Host<ClerkActor>([this] { return std::make_unique<ClerkActor>(office_); }, options);
    Start({"a", "b", "c"},
          {.seed = GetParam(), .workers = 1 + GetParam() % 2, .config = {.shards = shards}});
  }
  ActorQueries Actors() { return ActorQueries(*client_); }
  Docket::Ref DocketAt(const std::string& key) { return client_->Get<Docket>(key); }
  Clerk::Ref ClerkAt(const std::string& key) { return client_->Get<Clerk>(key); }
  static ActorId DocketId(const std::string& key) { return {capnp::typeId<Docket>(), key}; }

  // Gives the dockets PREFIX0, PREFIX1 and so on their number as their total. Returns the keys.
  std::vector<std::string> Place(const std::string& prefix, int count, uint32_t note_bytes = 0) {
    std::vector<std::string> keys;
    kj::Vector<kj::Promise<void>> calls;
    for (int i = 0; i < count; ++i) {
      keys.push_back(absl::StrCat(prefix, i));
      calls.add(DocketAt(keys.back()).Place(i, note_bytes).AsPromise());
    }
    cluster_->Await(kj::joinPromises(calls.releaseAsArray()));
    std::ranges::sort(keys);
    return keys;
  }
  template <typename Interface = Docket>
  uint64_t Count(ActorQuery query = {}) {
    return cluster_->Await(Actors().Count<Interface>(query));
  }
  std::vector<std::string> AllKeys(ActorQuery query = {}) {
    std::vector<std::string> keys;
    do {
      const ActorPage page = cluster_->Await(Actors().List<Docket>(query));
      EXPECT_LE(page.actors.size(), query.limit);
      for (const ListedActor& actor : page.actors) keys.push_back(actor.key);
      query.after = page.next;
    } while (query.after);
    return keys;
  }
  StatusReport Report() { return cluster_->Await(AskForStatus(*client_, absl::Seconds(1))); }
  // Returns how many states, rows and books of all replicas have these bytes, also in their names.
  size_t Traces(const std::string& bytes) {
    size_t count = 0;
    for (const std::string& name : cluster_->names()) {
      if (!cluster_->has(name)) continue;
      cluster_->node(name).ForEachReplica([&](const ShardReplica& replica) {
        replica.store().ForEach([&](const ActorId& id, const StoredActor& stored) {
          count += (id.key + *stored.state).append(stored.books).find(bytes) != std::string::npos;
        });
      });
    }
    return count;
  }

  ClerkOffice office_;
};

}  // namespace troupe
