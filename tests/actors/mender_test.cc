// Mender: damaged replicas make the true state together, or say that they cannot.
#include "troupe/actors/replication/mender.h"

#include <gtest/gtest.h>

#include <map>
#include <set>
#include <string>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/actors/replication/shard_records.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

constexpr uint64_t kMendedType = uint64_t{1} << 63;
constexpr uint64_t kMendedBatches = 24;
constexpr uint64_t kMendedActors = 5;

std::map<std::string, std::string> MendedContents(const ActorStore& store) {
  std::map<std::string, std::string> out;
  store.ForEach([&out](const ActorId& actor, const StoredActor& stored) {
    out[actor.key] = *stored.state + std::string(stored.books);
  });
  return out;
}

// Each batch writes, appends to or erases a few actors.
std::vector<Updates> MakeHistory(Random& random, ActorStore& store) {
  std::vector<Updates> batches;
  for (uint64_t seq = 1; seq <= kMendedBatches; ++seq) {
    std::string bytes;
    const std::string text = absl::StrCat(seq, ",");
    for (uint64_t i = 0; i < kMendedActors; ++i) {
      if (!random.Chance(0.3)) continue;
      const ActorId actor{kMendedType, absl::StrCat("k", i)};
      ActorUpdate update{.actor = actor, .version = {1, seq}, .state = text};
      if (store.Has(actor) && random.Chance(0.3)) {
        update = {actor, ActorUpdate::Kind::kTombstone, {1, seq}};
      } else if (store.Has(actor) && random.Chance(0.7)) {
        update = {.actor = actor,
                  .kind = ActorUpdate::Kind::kDelta,
                  .version = {1, seq},
                  .base = store.VersionOf(actor),
                  .state_form = ActorUpdate::StateForm::kSame,
                  .books_form = ActorUpdate::BooksForm::kAppended,
                  .books = text};
      }
      store.Apply({}, update);
      update.AppendTo(bytes);
    }
    batches.emplace_back(std::move(bytes));
  }
  return batches;
}

// The disk of one replica, with a checkpoint at a random batch, and random damage.
class DamagedDisk final : public RecordReader {
 public:
  DamagedDisk(const std::vector<Updates>& batches, Random& random) {
    const uint64_t checkpoint = random.Below(kMendedBatches);
    ActorStore store;
    ReplicaDisk disk(SIZE_MAX);
    for (uint64_t seq = 1; seq <= kMendedBatches; ++seq) {
      store.ApplyBatch({}, {1, seq}, batches[seq - 1]);
      store.RaiseMark({1, seq - 1});
      disk.Record({}, batches[seq - 1], store, 1, {1, seq});
      if (seq == checkpoint) disk.Checkpoint({}, store, 1, {1, seq});
      if (random.Chance(0.3)) {  // As a replica at rest writes its mark.
        store.RaiseMark({1, seq});
        disk.Record({}, Updates(), store, 1, {1, seq});
      }
      ReplicaEffects effects;
      disk.Take({}, effects);
      for (const DiskWrite& write : effects.write) Take(write, seq > checkpoint);
    }
    const bool has_gap = checkpoint > 0 && random.Chance(0.4);
    if (has_gap) DamageRecord(random);
    for (uint64_t seq = 1; seq <= checkpoint && !has_gap; ++seq) whole_batches.insert(seq);
    EXPECT_TRUE(stored_.ReadCheckpoints(*this).ok());
    for (uint64_t offset = 1; const auto& [seq, block] : log_) {
      noted_.Take({{}, 1, ++offset}, block);
      if (random.Chance(0.2)) {
        stored_.SkipEntries(1, true);
        continue;
      }
      found_.Take({{}, 1, offset}, block);
      EXPECT_TRUE(stored_.TakeEntries(block).ok());
      if (seq != 0) whole_batches.insert(seq);
    }
  }

  // Does what a node does when it starts.
  void Restore(ReplicaState& replica) {
    Write(records_of_.Rewrite({}, *this, stored_.TakeWithDamage(0, noted_, found_), SIZE_MAX,
                              ++sequence_, replica.view.entry, replica.self));
    StoredShards stored;
    EXPECT_TRUE(stored.ReadCheckpoints(*this).ok());
    RestoredReplica restored = records_of_.Read({}, *this, stored.shards()[0], SIZE_MAX);
    replica.lineage = 1;
    replica.position = restored.position;
    replica.store = std::move(restored.store);
    if (restored.damage) replica.disk->SetDamage(*std::move(restored.damage));
  }

  absl::Status Scan(std::string_view begin, std::string_view end,
                    const std::function<void(std::string_view, std::string_view)>& show,
                    size_t /*bytes_max*/) override {
    for (const auto& [key, value] : records_) {
      if (key >= begin && key < end) show(key, value);
    }
    return absl::OkStatus();
  }

  std::set<uint64_t> whole_batches;

 private:
  void Take(const DiskWrite& write, bool is_logged) {
    if (write.kind == DiskWrite::Kind::kCheckpoint) {
      std::vector<RecordChange> changes;
      records_of_.WriteCheckpoint(++sequence_, write, changes);
      Write(changes);
    } else if (is_logged) {
      const uint64_t batch = write.mark < write.position ? write.position.seq : 0;
      records_of_.WriteEntry(++sequence_, write, log_.emplace_back(batch, "").second);
    }
  }
  void Write(const std::vector<RecordChange>& changes) {
    for (const RecordChange& change : changes) {
      if (const auto* put = std::get_if<PutRecord>(&change)) records_[put->key] = put->value;
      if (const auto* one = std::get_if<EraseRecord>(&change)) records_.erase(one->key);
      if (const auto* all = std::get_if<EraseRecords>(&change))
        records_.erase(records_.lower_bound(all->begin), records_.lower_bound(all->end));
    }
  }
  void DamageRecord(Random& random) {
    const auto record =
        std::next(records_.begin(), static_cast<int>(random.Below(records_.size())));
    const std::string key = record->first;
    records_.erase(record);
    records_[kGapRecords + key] = key + '\0';
  }

  const ShardRecords records_of_{0};
  std::map<std::string, std::string> records_;
  std::vector<std::pair<uint64_t, std::string>> log_;  // Each block with its batch, or 0.
  uint64_t sequence_ = 0;
  StoredShards stored_;
  LogNote noted_, found_;
};

// Lets the first replica ask the others until nothing more happens. Returns true if it is whole.
bool Mend(const std::vector<std::unique_ptr<ReplicaState>>& replicas) {
  Mender mender(*replicas[0]);
  ReplicaEffects effects;
  mender.Tick(absl::UnixEpoch(), effects);
  for (size_t i = 0; i < effects.send.size() && !mender.done(); ++i) {
    const auto [to, message, after_flush] = effects.send[i];
    if (to == replicas[0]->self) continue;
    ReplicaState& source = *replicas[to - 1];
    ReplicaEffects answer;
    if (std::holds_alternative<MendRequest>(message.body)) {
      MendSource(source).OnRequest({}, message, answer);
    } else {
      // A whole replica would get the shard instead.
      answer.send.push_back(
          {1, message.Reply(Ack{.sync = SyncState::kLost, .position = source.position})});
    }
    std::string bytes;
    answer.send.at(0).message.AppendTo(bytes);
    std::string_view in = bytes;
    mender.OnMessage(absl::UnixEpoch(), to, ReplicaMessage::Take(in), effects);
  }
  EXPECT_TRUE(mender.done() || mender.stuck());
  return mender.done();
}

TEST(Mender, MakesTheTrueStateIfEachBatchIsWholeSomewhereAndNeverAWrongOne) {
  int mended = 0, stuck = 0;
  for (uint64_t seed = 1; seed <= 20'000 && !HasFailure(); ++seed) {
    SCOPED_TRACE(seed);
    Random random(seed);
    ActorStore truth;
    const std::vector<Updates> batches = MakeHistory(random, truth);
    std::vector<std::unique_ptr<ReplicaState>> replicas;
    std::set<uint64_t> whole_batches;
    for (ReplicaId id = 1; id <= 3; ++id) {
      ReplicaState& replica = *replicas.emplace_back(
          std::make_unique<ReplicaState>(0, id, ReplicaOptions{.durable = true}));
      replica.view.entry.epoch = 2;
      replica.view.entry.isr = replica.view.alive = {1, 2, 3};
      DamagedDisk disk(batches, random);
      disk.Restore(replica);
      whole_batches.merge(disk.whole_batches);
    }
    const bool was_damaged = replicas[0]->damaged();
    if (!was_damaged || Mend(replicas)) {
      mended += was_damaged;
      EXPECT_EQ(MendedContents(replicas[0]->store), MendedContents(truth));
    } else {
      ++stuck;
      EXPECT_LT(whole_batches.size(), kMendedBatches);
    }
  }
  EXPECT_GT(mended, 5000);
  EXPECT_GT(stuck, 100);
}

}  // namespace
}  // namespace troupe
