// What docs/patterns/inlet.md and outlet.md say about failures and restores.
#include <gmock/gmock.h>

#include "exported_actors.h"
#include "patterns/inlet.h"
#include "patterns/meter.h"
#include "patterns/outlet.h"
#include "troupe/queries/repairs.h"
#include "troupe/testing/fuzzer.h"

namespace {

using ::testing::AllOf;
using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;
using ::testing::SizeIs;
using troupe::Task;
using troupe::testing::Fuzzer;
using troupe::testing::Harness;
using troupe::testing::Scenario;

// One partition of a source, and what must come of its records.
struct Partition {
  void AddRaw(std::string value) { records.push_back({{end++, ++time}, std::move(value)}); }
  void Add(const std::string& meter, int32_t units, size_t count = 1) {
    for (size_t i = 0; i < count; ++i) {
      AddRaw(troupe::ToJson(Usage::Value{meter, units}));
      const uint64_t total = totals[meter] += units;
      if (total / 1000 != (total - units) / 1000) bills[meter].push_back(total);
    }
  }

  std::vector<Record::Value> records;
  uint64_t first = 0, end = 0;
  int64_t time = 0;
  std::map<std::string, uint64_t> totals;
  std::map<std::string, std::vector<uint64_t>> bills;
};

class PartitionSource final : public Source {
 public:
  PartitionSource(troupe::Client& client, const Partition& partition, size_t batch_records = 1000)
      : client_(client), partition_(partition), batch_records_(batch_records) {}

  Task<Offsets> Kept() override { co_return {partition_.first, partition_.end}; }
  void Seek(uint64_t offset) override { next_ = offset; }
  Task<Batch::Value> Read() override {
    if (next_ == partition_.end) co_await client_.Sleep(absl::Milliseconds(300));
    Batch::Value batch{.from = next_, .until = partition_.end};
    for (const Record::Value& record : partition_.records) {
      if (record.stamp.offset < next_) continue;
      batch.records.push_back(record);
      if (batch.records.size() < batch_records_) continue;
      batch.until = record.stamp.offset + 1;
      break;
    }
    next_ = batch.until;
    co_return batch;
  }

 private:
  troupe::Client& client_;
  const Partition& partition_;
  const size_t batch_records_;
  uint64_t next_ = 0;
};

// A reader's database, which stores the events and its place in one step.
struct Database {
  // Like a transaction that compares and sets the place, it refuses a reader that is outdated.
  Task<void> Read(troupe::Client& client, const Outlet::Ref& outlet) {
    return DrainOutlet(client, outlet, place,
                       [this, known = place](const std::vector<Event::Value>& page) mutable {
                         if (known != place) throw troupe::Error("another reader was faster");
                         events.insert(events.end(), page.begin(), page.end());
                         known = place = page.back().place;
                         return Task<void>(kj::READY_NOW);
                       });
  }
  std::map<std::string, std::vector<uint64_t>> Bills() const {
    std::map<std::string, std::vector<uint64_t>> bills;
    for (const Event::Value& event : events)
      bills[event.key].push_back(troupe::FromJson<Bill::Value>(event.value).units);
    return bills;
  }

  Place::Value place;
  std::vector<Event::Value> events;
};

// Ends a consumer or reader after `time`, wherever it is, as a kill would.
Task<void> RunFor(troupe::Client& client, absl::Duration time, Task<void> work) {
  return std::move(work).AsPromise().exclusiveJoin(client.Sleep(time).AsPromise());
}

Task<void> Consume(troupe::Client& client, Inlet::Ref inlet, const Partition& partition,
                   absl::Duration time = absl::Seconds(2), size_t batch_records = 1000) {
  PartitionSource source(client, partition, batch_records);
  auto running = RunFor(client, time, FeedInlet(client, std::move(inlet), source));
  co_await running;
}

struct World {
  Partition partition;
  size_t rejects = 0;
  Database database;
};

Task<void> AppendSome(Scenario& scenario) {
  World& world = scenario.model<World>();
  for (int64_t left = scenario.Number(1, 8); left > 0; --left) {
    const std::string meter = scenario.Any<Meter>().key();
    world.partition.Add(meter, scenario.Number(1, 1500));
    world.partition.end += scenario.Number(0, 1);
  }
  world.partition.AddRaw("no JSON");
  ++world.rejects;
  co_return;
}

Task<void> ExpectAllOnce(Scenario& scenario) {
  World& world = scenario.model<World>();
  auto consuming = Consume(scenario.client(), scenario.Get<Inlet>("t-0"), world.partition);
  co_await consuming;
  auto reading = RunFor(scenario.client(), absl::Seconds(2),
                        world.database.Read(scenario.client(), scenario.Get<Outlet>("bills")));
  co_await reading;
  for (const auto& meter : scenario.All<Meter>()) {
    const uint64_t total = co_await meter.Total();
    EXPECT_EQ(total, world.partition.totals[meter.key()]);
  }
  EXPECT_EQ(world.database.Bills(), world.partition.bills);
  const Place::Value confirmed = co_await scenario.Get<Outlet>("bills").Confirmed();
  EXPECT_EQ(confirmed.number, world.database.events.size());
  auto asking = scenario.Get<Outlet>("rejects").Read({});
  const std::vector<Event::Value> rejects = co_await asking;
  EXPECT_EQ(rejects.size(), world.rejects);
}

// The fuzzer has three clients, so several consumers and readers run at once.
TEST(Events, GetInAndOutOnceThroughKillsPartitionsAndPowerCuts) {
  Fuzzer fuzzer({.seeds = 20, .power_cuts = true});
  fuzzer.Host<InletActor>({.durable = true});
  fuzzer.Host<MeterActor>({.durable = true});
  fuzzer.Host<OutletActor>({.durable = true});
  fuzzer.AllowError("another reader was faster");
  fuzzer.Do("append", AppendSome);
  fuzzer.Do("consume", [](Scenario& scenario) {
    const absl::Duration time = absl::Milliseconds(scenario.Number(1, 200));
    return Consume(scenario.client(), scenario.Get<Inlet>("t-0"), scenario.model<World>().partition,
                   time, scenario.Number(1, 5));
  });
  fuzzer.Do("read", [](Scenario& scenario) {
    Database& database = scenario.model<World>().database;
    return RunFor(scenario.client(), absl::Milliseconds(scenario.Number(1, 200)),
                  database.Read(scenario.client(), scenario.Get<Outlet>("bills")));
  });
  fuzzer.AtEnd(ExpectAllOnce);
  fuzzer.Run();
}

class EventsTest : public ::testing::Test {
 protected:
  EventsTest() { NewCluster(); }

  void NewCluster(size_t capacity = 1'000'000) {
    harness_.reset();
    harness_.emplace(troupe::testing::HarnessOptions{
        .nodes = 3, .seed = ++clusters_, .renewal = troupe::testing::Renewal::kAsInProduction});
    harness_->Host<InletActor>({.durable = true});
    harness_->Host<MeterActor>({.durable = true});
    harness_->Host<OutletActor>([capacity] { return std::make_unique<OutletActor>(capacity); },
                                {.durable = true});
  }
  void BackUp() { backup_.TakeFrom(harness_->cluster(), client()); }
  void Restore() {
    NewCluster();
    backup_.PutInto(harness_->cluster(), client());
  }

  troupe::Client& client() { return harness_->client(); }
  Inlet::Ref inlet(std::string_view key = "t-0") { return harness_->Get<Inlet>(key); }
  Outlet::Ref outlet(std::string_view key = "bills") { return harness_->Get<Outlet>(key); }
  Task<void> Consuming() { return Consume(client(), inlet(), partition_); }
  Task<void> Reading(absl::Duration time = absl::Seconds(2)) {
    return RunFor(client(), time, database_.Read(client(), outlet()));
  }
  uint64_t Total(std::string_view meter = "ann") {
    return harness_->Await(harness_->Get<Meter>(meter).Total());
  }
  uint64_t Next() { return harness_->Await(inlet().Progress()).next; }
  std::vector<Event::Value> Rejects() { return harness_->Await(outlet("rejects").Read({})); }
  std::vector<troupe::RepairEntry> DeadLetters() {
    const troupe::RepairRequest request{troupe::RepairSubject::kDeadLetters};
    return harness_->Await(troupe::Repair(client(), request)).entries;
  }

  Partition partition_;
  Database database_;
  troupe::ExportedActors backup_;
  uint64_t clusters_ = 0;
  std::optional<Harness> harness_;
};

TEST_F(EventsTest, TwoConsumersAtOnceDoubleNothingAcrossGaps) {
  for (int i = 0; i < 40; ++i) {
    partition_.Add("ann", 1);
    partition_.end += i % 3;
  }
  partition_.end += 5;
  auto other = Consume(client(), inlet(), partition_, absl::Seconds(2), 7);
  harness_->Await(Consume(client(), inlet(), partition_, absl::Seconds(2), 3));
  harness_->Await(std::move(other));
  EXPECT_EQ(Total(), 40u);
  EXPECT_EQ(Next(), partition_.end);
}

TEST_F(EventsTest, ABatchThatIsAheadOrOutOfOrderIsRefused) {
  partition_.Add("ann", 1, 3);
  const std::vector<Record::Value>& all = partition_.records;
  EXPECT_THAT(harness_->Fails(inlet().Deliver({1, 3, {all[1], all[2]}})), HasSubstr("InletBehind"));
  EXPECT_THAT(harness_->Fails(inlet().Deliver({0, 3, {all[1], all[0]}})), HasSubstr("must rise"));
  EXPECT_THAT(harness_->Fails(inlet().Deliver({0, 2, all})), HasSubstr("must rise"));
  harness_->Advance(absl::Seconds(1));
  EXPECT_EQ(Next(), 0u);
  EXPECT_EQ(Total(), 0u);
}

TEST_F(EventsTest, RecordsThatCannotBeParsedAreKeptAndStopNoOther) {
  const std::vector<std::string> bad = {"",
                                        "{}",
                                        "\xff\xfe",
                                        R"({"meter": "ann", "units": "many"})",
                                        R"({"meter": "\u0000troupe pool\u0000", "units": 1})",
                                        R"({"meter": ")" + std::string(2000, 'x') + "\"}",
                                        std::string(100'000, '['),
                                        std::string(5 << 20, ' ')};
  for (const std::string& value : bad) {
    partition_.AddRaw(value);
    partition_.Add("ann", 1);
  }
  harness_->Await(Consuming());
  EXPECT_EQ(Total(), bad.size());
  const std::vector<Event::Value> rejects = Rejects();
  ASSERT_EQ(rejects.size(), bad.size());
  for (size_t i = 0; i < bad.size(); ++i) {
    const auto reject = troupe::FromJson<Reject::Value>(rejects[i].value);
    EXPECT_EQ(reject.offset, 2 * i);
    EXPECT_NE(reject.why, "");
    EXPECT_TRUE(reject.value == bad[i].substr(0, kRecordBytesMax)) << i;
  }
}

TEST_F(EventsTest, ARecordThatFailsInItsActorBecomesADeadLetter) {
  partition_.AddRaw(R"({"meter": "ann", "units": -1})");
  partition_.Add("ann", 2);
  harness_->Await(Consuming());
  EXPECT_EQ(Total(), 2u);
  const auto letters = DeadLetters();
  ASSERT_THAT(letters, SizeIs(1));
  EXPECT_THAT(letters[0].trouble, HasSubstr("above 0"));
}

TEST_F(EventsTest, RecordsSinceTheBackupAreReadAgainAfterARestore) {
  partition_.Add("ann", 1, 500);
  harness_->Await(inlet().Deliver({0, 500, partition_.records}));
  BackUp();  // Some of the one-way calls are still under way.
  partition_.Add("ann", 1, 300);
  harness_->Await(Consuming());
  Restore();
  EXPECT_EQ(Next(), 500u);
  // This is what a consumer sends that has outlived the cluster, and has nothing new.
  EXPECT_THAT(harness_->Fails(inlet().Deliver({800, 800, {}})), HasSubstr("InletBehind"));
  harness_->Await(Consuming());
  EXPECT_EQ(Total(), 800u);
}

TEST_F(EventsTest, TheConsumerStopsIfTheSourceHasDroppedRecordsUntilTheirLossIsAccepted) {
  partition_.Add("ann", 1, 5);
  harness_->Await(Consuming());
  BackUp();
  partition_.Add("ann", 1, 5);
  harness_->Await(Consuming());
  partition_.first = 8;
  harness_->Await(Consuming());  // Only records that the inlet has had are gone.
  Restore();
  EXPECT_THAT(harness_->Fails(Consuming()),
              AllOf(HasSubstr("dropped the records from 5 to below 8"), HasSubstr("\"until\": 8")));
  EXPECT_EQ(Total(), 5u);
  harness_->Await(inlet().Deliver({.until = 8}));
  harness_->Await(Consuming());
  EXPECT_EQ(Total(), 7u);
}

TEST_F(EventsTest, ATopicThatIsMadeAgainNeedsANewId) {
  partition_.Add("ann", 1, 5);
  harness_->Await(Consuming());
  partition_ = Partition();
  partition_.time = 100;
  partition_.Add("bob", 1, 3);
  EXPECT_THAT(harness_->Fails(Consuming()), HasSubstr("ends before the inlet's offset"));
  partition_.Add("bob", 1, 5);
  EXPECT_THAT(harness_->Fails(Consuming()), HasSubstr("another record at a known offset"));
  EXPECT_EQ(Total("bob"), 0u);
  harness_->Await(Consume(client(), inlet("new-0"), partition_));
  EXPECT_EQ(Total("bob"), 8u);
}

TEST_F(EventsTest, AFullOutletHoldsUpTheInletAndLosesNothing) {
  NewCluster(2000);
  const std::string meter(100, 'm');
  partition_.Add(meter, 1000, 50'000);
  harness_->Await(Consume(client(), inlet(), partition_, absl::Seconds(5)));
  EXPECT_LT(Next(), partition_.end);
  harness_->Failover(outlet());
  EXPECT_THAT(harness_->Await(outlet().Read({})), SizeIs(2000));

  for (int round = 0; round < 100 && database_.events.size() < 50'000; ++round) {
    auto consuming = Consuming();
    harness_->Await(Reading());
    harness_->Await(std::move(consuming));
  }
  EXPECT_TRUE(database_.Bills() == partition_.bills);
  EXPECT_THAT(Rejects(), IsEmpty());
  EXPECT_THAT(DeadLetters(), IsEmpty());
}

TEST_F(EventsTest, APlaceFromAfterTheBackupIsUnknownThoughItsNumberComesAgain) {
  partition_.Add("ann", 1000, 2);
  harness_->Await(Consuming());
  BackUp();
  partition_.Add("ann", 1000, 2);
  harness_->Await(Consuming());
  harness_->Await(Reading());
  const std::vector<Event::Value> before = std::exchange(database_.events, {});
  Restore();
  EXPECT_THAT(harness_->Fails(outlet().Read(database_.place)), HasSubstr("UnknownPlace"));
  partition_.Add("ann", 1000);
  harness_->Await(Consuming());
  EXPECT_THAT(harness_->Fails(outlet().Read(database_.place)), HasSubstr("UnknownPlace"));
  EXPECT_THAT(harness_->Fails(Reading()), HasSubstr("UnknownPlace"));

  database_.place = harness_->Await(outlet().Confirmed());
  harness_->Await(Reading());
  ASSERT_THAT(database_.Bills()["ann"], ElementsAre(1000, 2000, 3000, 4000, 5000));
  EXPECT_EQ(database_.events[1].place.id, before[1].place.id);
  EXPECT_NE(database_.events[2].place.id, before[2].place.id);
}

TEST_F(EventsTest, AReaderGoesOnAtAPlaceThatTheBackupHasButNotWhileTheClusterIsHeld) {
  partition_.Add("ann", 1000, 12'000);
  harness_->Await(Consume(client(), inlet(), partition_, absl::Seconds(5)));
  BackUp();
  harness_->Await(Reading());
  ASSERT_THAT(database_.events, SizeIs(12'000));
  NewCluster();
  backup_.Restore(harness_->cluster(), client());
  Database other;
  EXPECT_EQ(harness_->ErrorOf(other.Read(client(), outlet())).value().code(),
            troupe::ErrorCode::kHeld);
  EXPECT_THAT(other.events, IsEmpty());

  harness_->Await(troupe::ClusterHold(client()).ReleaseAsService());
  partition_.Add("ann", 1000);
  harness_->Await(Consuming());
  harness_->Await(Reading());  // Its first confirmation takes three calls.
  EXPECT_TRUE(database_.Bills() == partition_.bills);
  EXPECT_EQ(harness_->Await(outlet().Confirmed()).number, 12'001u);
  EXPECT_THAT(harness_->Fails(outlet().Read({})), HasSubstr("UnknownPlace"));
}

TEST_F(EventsTest, LargeEventsComeInSeveralPagesAndTooLargeOnesAreRefused) {
  EXPECT_THAT(harness_->Fails(outlet().Add("", std::string(513 << 10, 'x'))), HasSubstr("512 KiB"));
  for (int i = 0; i < 18; ++i) harness_->Await(outlet().Add("", std::string(512 << 10, 'x')));
  harness_->Await(Reading(absl::Seconds(5)));
  EXPECT_EQ(database_.events.size(), 18u);
}

}  // namespace
