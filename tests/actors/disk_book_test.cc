// Tests of DiskBook and ReplicaDisk: what a replica of a shard writes to its disk, and what counts
// as written.
#include "troupe/actors/replication/disk_book.h"

#include "gtest/gtest.h"
#include "some_updates.h"
#include "troupe/actors/replica_options.h"
#include "troupe/actors/replication/replica_disk.h"
#include "troupe/actors/replication/shard_records.h"
#include "troupe/actors/replication/state_patch.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

// A store whose updates go through a real ShardRecords. The fixture is the disk.
class DiskBookTest : public ::testing::Test, private RecordReader {
 protected:
  void Keep(const ActorUpdate& update) {
    ASSERT_EQ(store_.Apply({}, update), ActorStore::Outcome::kApplied);
    disk_.Record({}, UpdatesOf(update), store_, 1, {1, seq_});
    DoWrite();
  }
  void DoWrite() {
    ReplicaEffects out;
    disk_.Take({}, out);
    for (const DiskWrite& write : out.write) {
      std::vector<RecordChange> changes;
      write.kind == DiskWrite::Kind::kEntry
          ? shard_records_.WriteEntry(++sequence_, write, log_)
          : shard_records_.WriteCheckpoint(++sequence_, write, changes);
      Write(changes);
      last_write_ = write.number;
      if (writes_end_) disk_.OnWritten(write.number);
    }
    for (const DiskRead& read : out.read)
      reads_.emplace_back(read.number, shard_records_.Read(*this, read));
  }
  void EndReads() {
    ReplicaEffects out;
    for (const auto& [number, read] : std::exchange(reads_, {}))
      disk_.OnRead({}, number, read, store_, out);
  }
  void Evict() {
    disk_.Evict(store_, [](ActorView) { return false; });
  }
  // Begins to read the actor, which is then noted in `found_`.
  OwnedRead Read(uint64_t key) {
    const ActorId actor{key, "x"};
    OwnedRead read = disk_.Read({{IdRange::Only(actor)}}, [this, actor](auto&&...) {
      found_ = store_.Has(actor) ? *store_.Find(actor)->state : "nothing";
    });
    DoWrite();
    return read;
  }
  // Acknowledges all changes, and lets them reach the images.
  void Rest() {
    store_.RaiseMark({1, seq_});
    for (int i = 0; i < 2; ++i) disk_.Tidy({}, store_, 1, {1, seq_}, ReplicaDisk::Memory::kEnough);
    DoWrite();
  }
  void Checkpoint() {
    disk_.Checkpoint({}, store_, 1, {1, seq_});
    DoWrite();
  }
  void TidyWhileBusy() {
    disk_.Tidy({}, store_, 1, {1, seq_}, ReplicaDisk::Memory::kEnough);
    DoWrite();
  }
  void Set(uint64_t key, const std::string& state) {
    const ActorId actor{key, "x"};
    ActorUpdate update{.actor = actor, .version = {1, ++seq_}, .state = state, .books = "b"};
    std::optional<std::string> patch;
    if (const StoredActor* held = store_.Find(actor)) {
      update.kind = ActorUpdate::Kind::kDelta;
      update.base = held->version;
      update.books_form = ActorUpdate::BooksForm::kAppended;
      patch = MakePatch(*held->state, state);
      if (patch) update.state = *patch, update.state_form = ActorUpdate::StateForm::kPatch;
    }
    Keep(update);
  }
  void Erase(uint64_t key, uint64_t seq) {
    Keep({ActorId{key, "x"}, ActorUpdate::Kind::kTombstone, {1, seq}});
  }
  static std::map<ActorId, std::string> Contents(const ActorStore& store) {
    std::map<ActorId, std::string> out;
    store.ForEach([&](const ActorId& actor, const StoredActor& held) {
      held.Whole(held.written, actor).AppendTo(out[actor]);
    });
    for (const auto& [actor, version] : store.ListAboveMark())
      out[actor] += std::to_string(version.seq);
    return out;
  }
  // Expects that the disk has what the store has, and goes on from the disk. Returns any error.
  std::string Restart() {
    const auto error = kj::runCatchingExceptions([&] {
      RestoredReplica replica = shard_records_.Read({}, *this, Stored(), SIZE_MAX);
      EXPECT_TRUE(Contents(replica.store) == Contents(store_)) << seq_;
      EXPECT_EQ(replica.store.mark(), store_.mark());
      EXPECT_EQ(replica.position, (Version{1, seq_}));
      store_ = std::move(replica.store);
      disk_ = ReplicaDisk(kResident, std::move(replica.book), replica.position);
    });
    KJ_IF_MAYBE (e, error) return Words(*e);
    return "";
  }
  StoredShard Stored() {
    StoredShards stored;
    EXPECT_TRUE(stored.ReadCheckpoints(*this).ok() && stored.TakeEntries(log_).ok());
    return stored.shards()[0];
  }

  ~DiskBookTest() noexcept override {}

  ShardRecords shard_records_{0};
  uint64_t sequence_ = 0, last_write_ = 0;
  std::string log_;
  ActorStore store_;
  static inline const size_t kResident = ReplicaOptions().resident_bytes;
  ReplicaDisk disk_{kResident};
  bool writes_end_ = true;
  std::vector<std::pair<uint64_t, ReadImages>> reads_;
  std::string found_;
  uint64_t seq_ = 0;
  std::map<std::string, std::string> records_;
  size_t written_bytes_ = 0;  // Of checkpoints.

  void Write(const std::vector<RecordChange>& changes) {
    for (const RecordChange& change : changes) {
      if (const auto* put = std::get_if<PutRecord>(&change))
        written_bytes_ += (records_[put->key] = put->value).size();
      if (const auto* one = std::get_if<EraseRecord>(&change)) records_.erase(one->key);
      if (const auto* all = std::get_if<EraseRecords>(&change))
        records_.erase(records_.lower_bound(all->begin), records_.lower_bound(all->end));
    }
  }

 private:
  absl::Status Scan(std::string_view begin, std::string_view end,
                    const std::function<void(std::string_view, std::string_view)>& show,
                    size_t) override {
    for (auto at = records_.lower_bound(std::string(begin));
         at != records_.end() && at->first < end; ++at)
      show(at->first, at->second);
    return absl::OkStatus();
  }
};

TEST_F(DiskBookTest, ARestartFindsWhatTheStoreHad) {
  Random random(1);
  for (int i = 0; i < 3000; ++i) {
    if (random.Chance(0.2)) store_.RaiseMark({1, seq_ - std::min(seq_, random.Below(9))});
    const uint64_t key = 100 + random.Below(20);
    random.Chance(0.2) ? Erase(key, ++seq_)
                       : Set(key, std::string(random.Below(4000), 's') + std::to_string(i));
    if (random.Chance(0.02)) Checkpoint();
    if (random.Chance(0.02)) {
      ASSERT_EQ(Restart(), "") << i;
    }
  }
}

TEST_F(DiskBookTest, ARestartAcceptsADroppedTombstoneThatASnapshotBroughtAgain) {
  Set(100, "");
  Erase(101, ++seq_);
  Checkpoint();
  store_.RaiseMark({1, 2});
  Erase(101, 2);
  EXPECT_EQ(Restart(), "");
}

TEST_F(DiskBookTest, ALargeStateWithSmallChangesIsSeldomWrittenWhole) {
  for (int i = 1000; i < 1600; ++i) {
    Set(100, std::string(200'000, 's') + std::to_string(i));
    TidyWhileBusy();
    ASSERT_LE(Stored().entries.size(), 260u * 200 + 200'000) << "a restart replays each patch";
  }
  EXPECT_LE(written_bytes_, 4u * 200'000);
}

TEST_F(DiskBookTest, AnErasureCountsIfACrashKeepsOnlyItsEntryOrOnlyItsCheckpoint) {
  Set(100, "in a checkpoint");
  Checkpoint();
  Set(101, "in the log");
  const size_t before = log_.size();
  shard_records_.EraseInLog(++sequence_, log_);
  EXPECT_EQ(Stored().checkpoint, StoredShard::Checkpoint::kErased);
  EXPECT_EQ(Stored().entries, "");
  log_.resize(before);
  std::vector<RecordChange> changes;
  shard_records_.EraseCheckpoint(sequence_, changes);
  Write(changes);
  EXPECT_EQ(Stored().checkpoint, StoredShard::Checkpoint::kNone);
  EXPECT_EQ(Stored().entries, "");
}

TEST_F(DiskBookTest, ErasedActorsFreeTheDisk) {
  for (uint64_t key = 100; key < 120; ++key) Set(key, std::string(50'000, 's'));
  Rest();
  for (uint64_t key = 100; key < 120; ++key) Erase(key, ++seq_);
  Rest();
  for (const auto& [key, value] : records_) EXPECT_LT(value.size(), 1000u);
  EXPECT_EQ(records_.size(), 2u) << "only the head, and no carried actors";
  EXPECT_EQ(Restart(), "");
}

TEST_F(DiskBookTest, ARestartRefusesAGapInTheLog) {
  Set(100, "first");
  const size_t gap = log_.size();
  Set(100, "second");
  const size_t gap_bytes = log_.size() - gap;
  Set(100, "third");
  log_.erase(gap, gap_bytes);
  EXPECT_NE(Restart().find("does not follow the one before it"), std::string::npos);
}

TEST_F(DiskBookTest, AnActorLeavesMemoryOnlyWhenItsImageIsOnTheDisk) {
  disk_ = ReplicaDisk(0);
  Set(100, "one");
  Evict();
  EXPECT_EQ(store_.size(), 1u) << "it is not acknowledged";
  writes_end_ = false;
  Rest();
  Evict();
  EXPECT_EQ(store_.size(), 1u) << "the write is not done";
  disk_.OnWritten(last_write_ - 1);
  Evict();
  EXPECT_EQ(store_.size(), 1u) << "only the entry of the log is done";
  disk_.OnWritten(last_write_);
  Evict();
  EXPECT_EQ(store_.size(), 0u);
  const OwnedRead read = Read(100);
  EndReads();
  EXPECT_EQ(found_, "one");
}

TEST_F(DiskBookTest, ASlowReadBringsBackNeitherAnOldStateNorAnErasedActor) {
  disk_ = ReplicaDisk(0);
  for (const bool erased : {false, true}) {
    Set(100, "old");
    Set(101, "other");
    Rest();
    Evict();
    const OwnedRead read = Read(100);
    erased ? Erase(100, ++seq_) : Set(100, "new");
    Rest();
    Evict();
    EndReads();
    EXPECT_EQ(found_, erased ? "nothing" : "new");
    Evict();
    EXPECT_EQ(store_.size(), 0u);
  }
}

TEST(ChangeList, CoversNoReplicaThatLeftBeforeItBegan) {
  ChangeList list;
  DiskWrite write;
  write.mark = {1, 10};
  list.Plan({}, 1, write);
  list.SetWanted(true);
  write.mark = {1, 20};
  list.Plan({}, 1, write);
  EXPECT_TRUE(list.Covers({1, 9}, {1, 10}));
  EXPECT_FALSE(list.Covers({1, 9}, {1, 9}));
  EXPECT_FALSE(list.IsOutdated(absl::UnixEpoch()));
  list.Plan(absl::UnixEpoch() + absl::Hours(25), 1, write);
  EXPECT_EQ(write.list, DiskWrite::List::kIsErased);
  EXPECT_FALSE(list.Covers({1, 9}, {1, 10}));
  list.OnSnapshot({1, 30});
  EXPECT_FALSE(list.Covers({1, 25}, {1, 25}));
}

TEST(ChangeList, CoversNoReplicaThatHasWhatThisDiskLost) {
  ChangeList list({1, 5}, true, {1, 10});
  list.OnChecked({3, 1});
  EXPECT_TRUE(list.Covers({1, 10}, {1, 11}));
  EXPECT_FALSE(list.Covers({1, 11}, {1, 11}));
  EXPECT_TRUE(list.Covers({3, 1}, {3, 1}));
}

TEST(ReplicaDisk, CountsWhatIsWrittenUpToTheNumberThatIsDone) {
  ActorStore store;
  ReplicaDisk disk(1000);
  for (uint64_t seq = 1; seq <= 3; ++seq) disk.Record({}, {}, store, 1, {1, seq});
  ReplicaEffects out;
  disk.Take(absl::Seconds(5), out);
  const auto& writes = out.write;
  ASSERT_EQ(writes.size(), 3u);
  EXPECT_EQ(disk.written(), Version());
  disk.OnWritten(2);
  EXPECT_EQ(disk.written(), (Version{1, 2}));
  EXPECT_EQ(disk.waiting_since(), absl::Seconds(5));
  disk.OnWritten(3);
  EXPECT_EQ(disk.waiting_since(), std::nullopt);
}

TEST(ReplicaDisk, ALateReceiptOfACheckpointSaysNothingOfTheLog) {
  ActorStore store;
  ReplicaDisk disk(1000);
  disk.Record({}, {}, store, 1, {1, 1});
  for (int i = 0; i < 2; ++i) disk.Checkpoint({}, store, 1, {1, 1});
  ReplicaEffects out;
  disk.Take({}, out);
  disk.OnWritten(3);
  disk.OnWritten(2);
  EXPECT_EQ(disk.written(), Version());
}

TEST(ReplicaDisk, OfANewLineageErasesWhatThereIsWithItsFirstWrite) {
  ActorStore store;
  ReplicaDisk disk(1000);
  disk.Record({}, {}, store, 1, {1, 1});
  disk.StartOver();
  disk.Record({}, {}, store, 2, {2, 1});
  disk.Record({}, {}, store, 2, {2, 2});
  ReplicaEffects out;
  disk.Take(absl::ZeroDuration(), out);
  const auto& writes = out.write;
  ASSERT_EQ(writes.size(), 3u);
  EXPECT_FALSE(writes[0].starts_over);
  EXPECT_TRUE(writes[1].starts_over);
  EXPECT_FALSE(writes[2].starts_over);
}

}  // namespace
}  // namespace troupe
