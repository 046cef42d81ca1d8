// Tests of ActorStore: a new primary, or a new copy that catches up, gets all data that is stored
// for an actor.
#include "troupe/actors/replication/actor_store.h"

#include <gtest/gtest.h>

#include "capnp/message.h"
#include "troupe/actors/replication/replica_codec.h"
#include "troupe/actors/state/begun_turn.h"

namespace troupe {
namespace {

const absl::Time kNow = absl::UnixEpoch() + absl::Hours(5);

// Returns an update with something in every field.
ActorUpdate Full() {
  ActorUpdate update;
  update.actor = {5, "key"};
  update.version = {1, 6};
  update.state = std::make_shared<const std::string>("state");
  RecordTable records;
  records.Add(kNow, ClientCall{{1, 2}, 6, 5}, 77, RecordStatus::kOk, "yes");
  update.records = records.Whole();
  update.turn = 21;
  update.oldest_repeatable = 20;
  update.resume = true;
  update.called = true;
  update.duties.agenda = std::make_shared<const Agenda>(Agenda{SetOf(2), {kNow}});
  auto outbox = std::make_shared<OutboxChanges>();
  outbox->added.push_back(
      std::make_shared<const Told>(Told{{9, 0}, {6, "callee"}, 12, 3, {4, 1}, Payload()}));
  update.duties.outbox = outbox;
  auto begun = std::make_shared<BegunTurn>();
  begun->kind = BegunTurn::Kind::kPart;
  begun->table = 2;
  begun->note = 77;
  update.duties.begun = begun;
  return update;
}

SharedUpdate Carry(SharedUpdate update) {
  ReplicaMessage message{.shard = 3,
                         .lineage = 1,
                         .epoch = update->version.epoch,
                         .primary = 11,
                         .target = 12,
                         .stamp = 0,
                         .mark = 0,
                         .body = Batch{update->version.seq, 0, 1, {std::move(update)}}};
  capnp::MallocMessageBuilder builder;
  auto root = builder.initRoot<wire::ReplicaMessage>();
  Encode(message, kNow, root);
  return std::get<Batch>(DecodeReplicaMessage(root.asReader(), kNow).value().body).updates.at(0);
}

TEST(ActorStore, AnImageHasAllThatIsHeld) {
  ActorStore store, other;
  ASSERT_EQ(store.Apply(Full()), ActorStore::Outcome::kApplied);
  const SharedUpdate image = Carry(store.Image(Full().actor, {2, 1}));
  ASSERT_EQ(other.Apply(*image), ActorStore::Outcome::kApplied);
  const StoredActor& from = *store.Find(Full().actor);
  // This structured binding lists all fields, so the test no longer compiles when StoredActor gets
  // a new field. Then add the new field to Full(), and check it below.
  const auto& [version, tombstone, state, records, turn, oldest_repeatable, resume, called,
               duties] = *other.Find(Full().actor);
  const auto& [outbox, begun, agenda] = duties;
  EXPECT_EQ(version, (Version{2, 1}));
  EXPECT_FALSE(tombstone);
  EXPECT_EQ(*state, *from.state);
  EXPECT_EQ(records.Fingerprint(), from.records.Fingerprint());
  EXPECT_EQ(records.record_count(), 1u);
  EXPECT_EQ(turn, from.turn);
  EXPECT_EQ(oldest_repeatable, from.oldest_repeatable);
  EXPECT_TRUE(resume);
  EXPECT_TRUE(called);
  ASSERT_TRUE(outbox && begun && agenda);
  EXPECT_EQ(*agenda, *from.duties.agenda);
  EXPECT_EQ(*outbox, *from.duties.outbox);
  EXPECT_EQ(begun->kind, from.duties.begun->kind);
  EXPECT_EQ(begun->note, from.duties.begun->note);
}

// ---- Packing

// Returns an update with every kind of call record, for an actor that the store can pack (keep in a
// compact form while the actor is idle).
ActorUpdate Packable() {
  ActorUpdate update = Full();
  update.resume = false;
  DutyChanges duties;
  duties.agenda = update.duties.agenda;
  update.duties = duties;
  RecordTable records;
  records.Add(kNow, ClientCall{{1, 2}, 6, 5}, 77, RecordStatus::kOk, "yes");
  records.Add(kNow, ClientCall{{1, 2}, 7, 5}, 78, RecordStatus::kBegun, "");
  const ActorCall call{{6, "caller"}, 1, 2, 3, 0, {8, 8}};
  records.AdvanceFloor(kNow, call);
  records.Add(kNow + absl::Seconds(1), call, 79, RecordStatus::kError, "no");
  update.records = records.Whole();
  update.records.finished.push_back({123, 1, 2, kNow + absl::Minutes(2)});
  return update;
}

// Advances the time and calls Pack() every 10 ms, until Pack() has gone over the whole table twice.
// Pack() converts idle actors to a compact form. Returns the new time.
template <typename Table>
absl::Time LetRest(Table& table, absl::Time now) {
  for (const absl::Time end = now + 2.5 * kPackingPause; now < end; now += absl::Milliseconds(10)) {
    table.Pack(now);
  }
  return now;
}

StoredActor& AddTo(ActorTable& table, const ActorUpdate& update) {
  ActorStore store;
  store.Apply(update);
  return table.Add(update.actor) = *store.Find(update.actor);
}

TEST(ActorTable, PacksOnlyActorsThatAreNotUsed) {
  ActorTable table;
  ActorUpdate idle = Packable(), busy = Packable();
  busy.actor.key = "busy";
  AddTo(table, idle);
  const StoredActor* const address = &AddTo(table, busy);
  for (absl::Time now = kNow; now < kNow + absl::Minutes(1); now += absl::Seconds(1)) {
    table.Pack(now);
    ASSERT_FALSE(table.Peek(busy.actor)->packed);
    ASSERT_EQ(table.Use(busy.actor), address);
  }
  EXPECT_TRUE(table.Peek(idle.actor)->packed);
  LetRest(table, kNow + absl::Minutes(1));
  EXPECT_TRUE(table.Peek(busy.actor)->packed);
  EXPECT_EQ(table.NextPacking(), absl::InfiniteFuture());
}

TEST(ActorTable, PacksManyActorsInSmallSteps) {
  ActorTable table;
  ActorUpdate update = Packable();
  for (int i = 0; i < 2000; ++i) {
    update.actor.key = std::to_string(i);
    AddTo(table, update);
  }
  size_t packed = 0;
  for (absl::Time now = kNow; table.NextPacking() < absl::InfiniteFuture();) {
    now = std::max(now, table.NextPacking());
    table.Pack(now);
    const size_t before = std::exchange(packed, 0);
    for (const auto& [actor, entry] : table.entries()) packed += entry.packed != nullptr;
    ASSERT_LE(packed, before + 10);
  }
  EXPECT_EQ(packed, 2000u);
}

TEST(ActorTable, PacksAnActorAgainWithoutItsOldRecords) {
  ActorTable table;
  AddTo(table, Packable());
  LetRest(table, kNow);
  const absl::Time later = kNow + absl::Hours(1);
  table.AgeRecords(later);
  LetRest(table, later);
  const auto& packed = table.Peek(Packable().actor)->packed;
  ASSERT_TRUE(packed);
  EXPECT_EQ(packed->Unpack().records.record_count(), 2u);
  EXPECT_EQ(packed->Unpack().records.finished_count(), 0u);
}

TEST(ActorStore, PacksAnErasedActorUntilItsRecordsAreOld) {
  ActorUpdate erased;
  erased.actor = {5, "erased"};
  erased.version = {1, 6};
  RecordTable records;
  records.Add(kNow, ClientCall{{1, 2}, 6, 5}, 77, RecordStatus::kOk, "");
  erased.records = records.Whole();
  ActorStore store;
  store.Apply(erased);
  EXPECT_TRUE(PackedActor::Pack(*store.Find(erased.actor)));
  absl::Time now = LetRest(store, kNow);
  for (int round = 0; round < 2; ++round) {
    store.AgeRecords(now += 2 * kRecordAge);
    now = LetRest(store, now);
  }
  EXPECT_EQ(store.ListEmpty(), std::vector{erased.actor});
}

TEST(ActorStore, PackingChangesNothing) {
  const ActorId actor = Packable().actor;
  for (const absl::Duration age : {absl::Minutes(1), absl::Minutes(3), absl::Minutes(11)}) {
    ActorStore plain, packed;
    plain.Apply(Packable());
    packed.Apply(Packable());
    ASSERT_TRUE(PackedActor::Pack(*plain.Find(actor)));
    LetRest(packed, kNow);
    plain.AgeRecords(kNow + age);
    packed.AgeRecords(kNow + age);
    EXPECT_TRUE(packed.Has(actor));
    EXPECT_EQ(packed.VersionOf(actor), plain.VersionOf(actor));
    EXPECT_EQ(packed.ListAgendas(), plain.ListAgendas());
    EXPECT_EQ(packed.Image(actor)->bytes(), plain.Image(actor)->bytes());

    ActorUpdate delta = Packable();
    delta.kind = ActorUpdate::Kind::kDelta;
    delta.base = std::exchange(delta.version, {1, 7});
    EXPECT_EQ(packed.Check(delta), ActorStore::Outcome::kApplied);

    const StoredActor &ours = *packed.Find(actor), &theirs = *plain.Find(actor);
    EXPECT_EQ(*ours.state, *theirs.state);
    EXPECT_EQ(ours.records.Fingerprint(), theirs.records.Fingerprint());
    EXPECT_EQ(ours.records.NextAging(), theirs.records.NextAging());
    EXPECT_EQ(ours.records.finished_count(), theirs.records.finished_count());
    EXPECT_EQ(ours.turn, theirs.turn);
    EXPECT_EQ(ours.oldest_repeatable, theirs.oldest_repeatable);
    EXPECT_EQ(ours.called, theirs.called);
    EXPECT_EQ(DifferentPart(ours.duties, theirs.duties), "");
  }
}

TEST(ActorStore, FindsActorsWithWorkLeftThoughTheyHaveRested) {
  ActorUpdate telling = Packable(), resumed = Packable(), erased;
  telling.duties.outbox = Full().duties.outbox;
  resumed.actor.key = "resumed";
  resumed.resume = true;
  erased.actor = {5, "erased"};
  erased.version = {1, 6};
  ActorStore store;
  for (const ActorUpdate& update : {telling, resumed, erased}) store.Apply(update);
  LetRest(store, kNow);
  EXPECT_TRUE(store.HasUnfinished());
  EXPECT_EQ(store.ListToResume(), (std::vector{telling.actor, resumed.actor}));
  EXPECT_EQ(store.ListEmpty(), std::vector{erased.actor});
}

}  // namespace
}  // namespace troupe
