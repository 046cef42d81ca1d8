// Tests of RecordTable: an answered call never runs again, and records are dropped when nobody
// needs them any more.
#include "troupe/actors/state/call_record.h"

#include "gtest/gtest.h"
#include "mutating.h"
#include "start_time.h"
#include "troupe/actors/state/actor_books.h"

namespace troupe {
namespace {

using Kind = RecordLookup::Kind;

constexpr uint64_t kHash = 77;
const ActorId kCaller{5, "caller"};

ClientCall FromClient(uint64_t sequence, uint64_t first_incomplete = 0) {
  return {{1, 2}, sequence, first_incomplete};
}
ActorCall Caller(uint64_t turn, uint64_t id, uint64_t oldest_repeatable = 0, Epoch epoch = 3,
                 uint64_t lineage = 1) {
  return {kCaller, lineage, epoch, turn, oldest_repeatable, {9, id}};
}
Kind Meets(const RecordTable& table, const CallId& call, uint64_t hash = kHash) {
  return table.Lookup(call, hash).kind;
}
// Expects that `call` meets `kind`, and would run without the rule that `mutation` switches off.
void ExpectStoppedBy(Mutation ReplicaMutations::*mutation, const RecordTable& table,
                     const CallId& call, Kind kind) {
  for (const bool broken : MutationOffAndOn()) {
    ReplicaMutations mutations;
    mutations.*mutation = broken;
    EXPECT_EQ(table.Lookup(call, kHash, mutations).kind, broken ? Kind::kUnknown : kind);
  }
}
void Answer(RecordTable& table, const CallId& call, absl::Time now = kStart,
            std::string result = "r") {
  table.AdvanceFloor(now, call);
  table.Add(now, call, kHash, RecordStatus::kOk, std::move(result));
}
// Returns the whole contents of a table as text that can be compared.
std::string Print(const RecordTable& table) {
  std::string out;
  RecordChanges whole = table.Whole();
  for (const auto& client : whole.clients) {
    out += "client floor " + std::to_string(client.floor) + ":";
    for (const auto& [sequence, record] : client.records) {
      out += " " + std::to_string(sequence) + "=" + *record.result;
    }
  }
  for (const auto& caller : whole.callers) {
    out += " caller " + caller.caller.key + " epoch " + std::to_string(caller.epoch) + " mark " +
           std::to_string(caller.mark) + ":";
    for (const auto& [id, record] : caller.records) {
      out += " " + std::to_string(id.lo) + "@" + std::to_string(record.turn);
    }
  }
  return out;
}

TEST(RecordTable, GivesTheStoredAnswerToTheSameCall) {
  RecordTable table;
  EXPECT_EQ(Meets(table, FromClient(4)), Kind::kUnknown);
  Answer(table, FromClient(4));
  ASSERT_EQ(Meets(table, FromClient(4)), Kind::kKnown);
  EXPECT_EQ(*table.Lookup(FromClient(4), kHash).record->result, "r");
  EXPECT_EQ(Meets(table, FromClient(5)), Kind::kUnknown);
}

TEST(RecordTable, RefusesOtherArgumentsUnderAKnownId) {
  RecordTable table;
  Answer(table, FromClient(4));
  EXPECT_EQ(Meets(table, FromClient(4), kHash + 1), Kind::kMismatch);
}

TEST(RecordTable, KeepsTheFloorWhenRecordsGo) {
  RecordTable table;
  Answer(table, FromClient(4));
  Answer(table, FromClient(5, 5));  // Tells the table that the client has the answer of call 4.
  EXPECT_EQ(table.record_count(), 1u);
  EXPECT_EQ(Meets(table, FromClient(3)), Kind::kStale);
  table.AdvanceFloor(kStart, FromClient(6, 6));
  ExpectStoppedBy(&ReplicaMutations::floor_forgotten, table, FromClient(4), Kind::kStale);
}

TEST(RecordTable, RemembersThatATooLargeResultWasDone) {
  RecordTable table;
  Answer(table, FromClient(4), kStart, std::string(kRecordResultBytesMax + 1, 'x'));
  const CallRecord* record = table.Lookup(FromClient(4), kHash).record;
  ASSERT_NE(record, nullptr);
  EXPECT_EQ(record->status, RecordStatus::kTooLarge);
  EXPECT_TRUE(record->result->empty());
}

TEST(RecordTable, ForgetsTheOldestResultsBeyondItsBytesButNotThatTheyWereDone) {
  RecordTable table;
  const uint64_t many = 3 * kRecordResultsBytesMax / kRecordResultBytesMax;
  for (uint64_t i = 1; i <= many; ++i) {
    Answer(table, FromClient(i), kStart + absl::Seconds(i),
           std::string(kRecordResultBytesMax, 'x'));
    ASSERT_LE(table.result_bytes(), kRecordResultsBytesMax);
    ASSERT_EQ(table.Lookup(FromClient(i), kHash).record->status, RecordStatus::kOk)
        << "the newest results are kept";
  }
  EXPECT_EQ(table.record_count(), many);
  EXPECT_EQ(table.Lookup(FromClient(1), kHash).record->status, RecordStatus::kTooLarge);
  EXPECT_GE(table.result_bytes(), kRecordResultsBytesMax / 2);
}

TEST(RecordTable, CountsTheNamesOfItsCallersToo) {
  RecordTable table;
  for (uint64_t i = 0; table.CheckRoom(1).ok(); ++i) {
    ActorCall call = Caller(1, i);
    call.caller.key = std::to_string(i) + std::string(1000, 'k');
    Answer(table, call, kStart, std::string(8000, 'x'));
    ASSERT_LE(table.encoded_bytes(), kRecordTableBytesMax);
  }
  RecordTable copy;
  copy.Replay(table.Whole());
  EXPECT_EQ(copy.encoded_bytes(), table.encoded_bytes());
  EXPECT_LE(ActorBooks{.records = table}.Encode(kStart).size(), table.encoded_bytes());
}

TEST(RecordTable, TellsWhichResultsItForgot) {
  RecordTable table, copy;
  for (uint64_t i = 1; i <= 100; ++i) {
    Answer(table, FromClient(i), kStart + absl::Seconds(i),
           std::string(kRecordResultBytesMax, 'x'));
    copy.Replay(table.TakeChanges());
    ASSERT_EQ(copy.result_bytes(), table.result_bytes());
  }
  EXPECT_EQ(copy.Lookup(FromClient(1), kHash).record->status, RecordStatus::kTooLarge);
}

TEST(RecordTable, ReplacesBegunByTheAnswer) {
  RecordTable table;
  table.Add(kStart, FromClient(4), kHash, RecordStatus::kBegun, "");
  EXPECT_EQ(table.Lookup(FromClient(4), kHash).record->status, RecordStatus::kBegun);
  table.Age(kStart + absl::Hours(1));
  EXPECT_EQ(Meets(table, FromClient(4)), Kind::kKnown)
      << "the record of a begun call does not expire";
  Answer(table, FromClient(4), kStart + absl::Hours(1));
  EXPECT_EQ(table.Lookup(FromClient(4), kHash).record->status, RecordStatus::kOk);
  EXPECT_EQ(table.record_count(), 1u);
}

TEST(RecordTable, ForgetsAClientsRecordAfterTenMinutesButNotItsFloor) {
  RecordTable table;
  Answer(table, FromClient(4));
  table.Age(kStart + absl::Minutes(10) - absl::Nanoseconds(1));
  EXPECT_EQ(Meets(table, FromClient(4)), Kind::kKnown);
  table.AdvanceFloor(kStart + absl::Minutes(9), FromClient(9));
  table.Age(kStart + absl::Minutes(10));
  EXPECT_EQ(table.record_count(), 0u);
  EXPECT_EQ(Meets(table, FromClient(4)), Kind::kStale)
      << "a late duplicate of a call must not run again";
  table.Age(kStart + absl::Minutes(19));
  EXPECT_TRUE(table.empty()) << "by then every deadline of this client has passed";
}

TEST(RecordTable, DropsACallersRecordsBelowItsMark) {
  RecordTable table;
  Answer(table, Caller(10, 1));
  Answer(table, Caller(11, 2));
  Answer(table, Caller(12, 3, 11));
  EXPECT_EQ(Print(table), " caller caller epoch 3 mark 11: 2@11 3@12");
  EXPECT_EQ(Meets(table, Caller(10, 1)), Kind::kStale);
  table.Age(kStart + absl::Hours(9));
  EXPECT_EQ(Meets(table, Caller(11, 2)), Kind::kKnown) << "records of actors do not age";
}

// Returns a call by an actor in shard 4, with the deadline kStart + 30 s.
ActorCall CallerIn4(const std::string& key, uint64_t turn, uint64_t oldest_repeatable = 0,
                    Epoch epoch = 3) {
  ActorCall call = Caller(turn, turn, oldest_repeatable, epoch);
  call.caller.key = key;
  call.shard = 4;
  call.deadline = kStart + absl::Seconds(30);
  return call;
}

TEST(RecordTable, HasRoomForVeryManyCallersThatHaveFinished) {
  RecordTable table, copy;
  for (uint64_t i = 0; i < 100'000; ++i) {
    const std::string key = std::to_string(i);
    ASSERT_TRUE(table.CheckRoom(1).ok()) << i;
    Answer(table, CallerIn4(key, 7));
    if (i % 100 == 0) copy.Replay(table.TakeChanges());
    ASSERT_TRUE(table.TakeMark(kStart, CallerIn4(key, 8, 8)));
  }
  EXPECT_EQ(table.record_count(), 0u);
  EXPECT_LE(table.encoded_bytes(), 100'000u * 30);
  copy.Replay(table.TakeChanges());
  EXPECT_EQ(copy.encoded_bytes(), table.encoded_bytes());
  for (const RecordTable* one : {&table, &copy}) {
    // A duplicate of this call may still arrive.
    ExpectStoppedBy(&ReplicaMutations::finished_forgotten, *one, CallerIn4("77", 7), Kind::kStale);
    EXPECT_EQ(Meets(*one, CallerIn4("77", 8)), Kind::kUnknown);
    EXPECT_EQ(Meets(*one, CallerIn4("new", 9, 0, 2)), Kind::kRefused)
        << "the caller's shard has a newer epoch";
  }
  table.Age(kStart + absl::Seconds(30) + kTransitUnseenMax);
  EXPECT_EQ(table.finished_count(), 1u) << "only the entry for the callers' shard is left";
  EXPECT_EQ(Meets(table, CallerIn4("77", 7, 0, 2)), Kind::kRefused);
  table.Age(kStart + kRecordAge);
  EXPECT_TRUE(table.empty());
}

TEST(RecordTable, GoesOnWithACallerThatHadFinished) {
  RecordTable table, copy;
  Answer(table, CallerIn4("x", 7));
  ASSERT_TRUE(table.TakeMark(kStart, CallerIn4("x", 8, 8)));
  copy.Replay(table.TakeWhole());
  Answer(table, CallerIn4("x", 9, 9));
  copy.Replay(table.TakeChanges());
  EXPECT_EQ(Meets(copy, CallerIn4("x", 9, 9)), Kind::kKnown);
  EXPECT_EQ(Meets(copy, CallerIn4("x", 7)), Kind::kStale);
  EXPECT_EQ(copy.encoded_bytes(), table.encoded_bytes());
  EXPECT_EQ(Print(copy), Print(table));
}

TEST(RecordTable, ForgetsACallerThatIsSilentAndOfWhomNothingIsKept) {
  RecordTable table, copy;
  Answer(table, Caller(7, 1));
  ASSERT_TRUE(table.TakeMark(kStart, Caller(8, 0, 8)));
  EXPECT_FALSE(table.TakeMark(kStart, Caller(8, 0, 8)));
  copy.Replay(table.TakeWhole());
  table.Age(kStart + kRecordAge - absl::Seconds(1));
  EXPECT_FALSE(table.empty()) << "calls of this caller may still arrive";
  table.Age(kStart + kRecordAge);
  EXPECT_TRUE(table.empty());
  copy.Replay(table.TakeChanges());
  EXPECT_EQ(copy.encoded_bytes(), 0u);
}

TEST(RecordTable, RefusesALowerEpochOfTheCaller) {
  RecordTable table;
  Answer(table, Caller(10, 1, 0, 3));
  Answer(table, Caller(10, 2, 0, 4));
  ExpectStoppedBy(&ReplicaMutations::lower_caller_epoch, table, Caller(11, 3, 0, 3),
                  Kind::kRefused);
  EXPECT_EQ(Meets(table, Caller(10, 1, 0, 4)), Kind::kKnown)
      << "a turn that runs again uses the same call ids";
}

TEST(RecordTable, SurvivesThatACallerCountsItsTurnsAnew) {
  RecordTable table;
  Answer(table, Caller(100, 1, 90, 3, 1));
  EXPECT_EQ(Meets(table, Caller(2, 1, 1, 5, 2)), Kind::kKnown);
  table.AdvanceFloor(kStart, Caller(2, 1, 1, 5, 2));
  EXPECT_EQ(Meets(table, Caller(2, 1, 1, 5, 2)), Kind::kKnown)
      << "the record of the finished call must stay";
  EXPECT_EQ(Meets(table, Caller(3, 7, 1, 5, 2)), Kind::kUnknown);
}

TEST(RecordTable, KeepsWhatATurnDidThatAFailoverUndid) {
  RecordTable table;
  // A turn is one run of a method by the caller. In epoch 3, turn 5 makes a call. Then the caller's
  // node dies before the backups know of this turn, so the turn is undone. In epoch 4, turn 7 runs
  // the same method again and repeats the call.
  Answer(table, Caller(5, 1, 5, 3));
  Answer(table, Caller(5, 2, 5, 4));  // In epoch 4, a new turn 5 makes a different call.
  Answer(table, Caller(6, 3, 6, 4));
  table.AdvanceFloor(kStart, Caller(7, 1, 7, 4));  // The caller begins turn 7.
  EXPECT_EQ(Meets(table, Caller(7, 1, 7, 4)), Kind::kKnown);
  RecordTable copy;
  copy.Replay(table.TakeWhole());
  EXPECT_EQ(Meets(copy, Caller(7, 1, 7, 4)), Kind::kKnown)
      << "the record must survive another failover";
  table.Age(kStart + kRecordAge);
  EXPECT_EQ(Meets(table, Caller(7, 1, 7, 4)), Kind::kUnknown);
}

TEST(RecordTable, KeepsWhatStillRanWhenAFailoverUndidItsTurn) {
  RecordTable table;
  const ActorCall running = Caller(7, 1, 7);
  table.AdvanceFloor(kStart, running);
  // The caller numbers its method runs ("turns"). Its turn 7 made the call `running` in epoch 3,
  // and then a failover undid that turn. The next line tells the table that the caller has reached
  // turn 8 in epoch 4. The table must still record the result of `running`, because the caller will
  // run the undone method again and repeat the call.
  ASSERT_TRUE(table.TakeMark(kStart, Caller(8, 0, 8, 4)));
  table.Add(kStart, running, kHash, RecordStatus::kOk, "r");
  EXPECT_EQ(Meets(table, Caller(9, 1, 9, 4)), Kind::kKnown)
      << "the undone turn runs again and repeats this call";
  table.AdvanceFloor(kStart, Caller(9, 2, 9, 4));
  EXPECT_EQ(Meets(table, Caller(9, 1, 9, 4)), Kind::kKnown);
  table.Age(kStart + kRecordAge);
  EXPECT_EQ(table.record_count(), 0u);
}

TEST(RecordTable, SaysWhenOnlyTheWholeOfItTellsWhatAgeingDropped) {
  RecordTable table, replica;
  Answer(table, Caller(7, 1, 7));
  Answer(table, Caller(7, 2, 7, 4));
  replica.Replay(table.TakeWhole());
  const absl::Time later = kStart + kRecordAge;
  Answer(table, Caller(8, 3, 8, 4), later);
  EXPECT_TRUE(table.Age(later));
  EXPECT_FALSE(table.Age(later));
  replica.Replay(table.TakeWhole());
  EXPECT_EQ(Print(replica), Print(table));
  EXPECT_EQ(replica.record_count(), 1u);
}

TEST(RecordTable, KeepsWhatStillRanWhenItsCallersShardWasLost) {
  RecordTable table;
  const ActorCall running = Caller(7, 1, 7);
  table.AdvanceFloor(kStart, running);
  table.AdvanceFloor(kStart, Caller(1, 2, 1, 4, 2));
  table.Add(kStart, running, kHash, RecordStatus::kOk, "r");
  EXPECT_EQ(Meets(table, Caller(2, 1, 2, 4, 2)), Kind::kKnown);
}

TEST(RecordTable, KeepsWhatIsRepeatableThroughAFailoverHoweverOld) {
  RecordTable table;
  Answer(table, Caller(5, 1, 5, 3));
  // The caller says that its method run number 5 may still be repeated after a failover. That would
  // repeat the run's calls too. So their records must stay, however old they are.
  table.AdvanceFloor(kStart, Caller(6, 2, 5, 4));
  table.Age(kStart + 10 * kRecordAge);
  EXPECT_EQ(Meets(table, Caller(6, 1, 5, 4)), Kind::kKnown);
}

TEST(RecordTable, IsBounded) {
  RecordTable table;
  for (uint64_t i = 0; i < kRecordsMax - 10; ++i) Answer(table, FromClient(i));
  EXPECT_TRUE(table.CheckRoom(9).ok());
  EXPECT_EQ(table.CheckRoom(10).code(), absl::StatusCode::kResourceExhausted);
}

TEST(RecordTable, LetsHalfFinishedTurnsFinishWhenItIsFull) {
  RecordTable table;
  std::vector<ActorCall> turns(20, Caller(1, 0));  // The next call of each caller.
  for (size_t i = 0; i < turns.size(); ++i) turns[i].caller.key = std::to_string(i);
  while (!turns.empty()) {
    bool ran = false;
    for (ActorCall& call : turns) {
      if (!table.Admits(call)) continue;
      ran = true;
      Answer(table, call);
      if (++call.id.lo < kRecordsReserve) continue;
      call.turn = call.oldest_repeatable = 2;
      table.TakeMark(kStart, call);
    }
    ASSERT_TRUE(ran) << turns.size() << " turns wait for each other";
    ASSERT_EQ(table.Admits(FromClient(1)), table.CheckRoom(1).ok());
    ASSERT_LE(table.record_count(), kRecordsMax + kRecordsReserve);
    std::erase_if(turns, [](const ActorCall& call) { return call.turn == 2; });
  }
}

TEST(RecordTable, DropsTheRecordsThatATurnHasAdoptedWithThisTurn) {
  // Tries all ways to group the changes of `table` into batches for `copy`. If bit i of `sent` is
  // set, `copy` gets the pending changes after step i. It always gets them after the last step.
  for (unsigned sent = 0; sent < 16; ++sent) {
    RecordTable table, copy;
    unsigned step = 0;
    const auto take = [&] {
      if ((sent | 16) >> step++ & 1) copy.Replay(table.TakeChanges());
    };
    for (uint64_t id = 1; id <= 3; ++id) Answer(table, Caller(5, id, 5, 3));
    take();
    table.Adopt(kStart, Caller(6, 1, 6, 4));  // After a failover, turn 6 repeats calls 1 and 2.
    take();
    Answer(table, Caller(6, 4, 6, 4));
    take();
    table.Adopt(kStart, Caller(6, 2, 6, 4));
    EXPECT_EQ(table.record_count(), 4u);
    take();
    table.TakeMark(kStart, Caller(7, 0, 7, 4));
    take();
    EXPECT_EQ(table.record_count(), 1u);
    EXPECT_EQ(Meets(table, Caller(7, 3, 7, 4)), Kind::kKnown);
    EXPECT_EQ(Print(copy), Print(table)) << sent;
  }
}

TEST(RecordTable, KeepsAnAdoptedRecordThroughAnotherFailover) {
  RecordTable table;
  Answer(table, Caller(5, 1, 5, 3));
  table.Adopt(kStart, Caller(6, 1, 6, 4));
  table.TakeMark(kStart, Caller(7, 0, 7, 5));
  EXPECT_EQ(Meets(table, Caller(7, 1, 7, 5)), Kind::kKnown);
  EXPECT_EQ(table.DescribeUndone(kStart + absl::Minutes(1)),
            "; 1 records are from before a failover of their callers, and stay for another 9m");
}

TEST(RecordTable, IsBoundedInCallersToo) {
  RecordTable table;
  uint64_t callers = 0;
  while (table.CheckRoom(1).ok()) table.AdvanceFloor(kStart, ClientCall{{1, callers++}, 1, 1});
  EXPECT_GT(callers, 50'000u);
  EXPECT_LE(table.encoded_bytes(), kRecordTableBytesMax);
}

TEST(RecordTable, SendsOnlyWhatMoved) {
  RecordTable table;
  Answer(table, FromClient(4));
  Answer(table, Caller(10, 1));
  (void)table.TakeChanges();
  EXPECT_TRUE(table.TakeChanges().empty());
  Answer(table, FromClient(5));
  RecordChanges changes = table.TakeChanges();
  ASSERT_EQ(changes.clients.size(), 1u);
  EXPECT_EQ(changes.clients[0].records.size(), 1u);
  EXPECT_TRUE(changes.callers.empty());
}

TEST(RecordTable, IsTheSameWhereItsChangesAreReplayed) {
  RecordTable here, there;
  auto compare = [&] {
    there.Replay(here.TakeChanges());
    EXPECT_EQ(Print(there), Print(here));
    EXPECT_EQ(there.record_count(), here.record_count());
  };
  Answer(here, FromClient(4));
  compare();
  Answer(here, FromClient(5));
  Answer(here, Caller(10, 1));
  compare();
  Answer(here, FromClient(6, 6));
  Answer(here, Caller(12, 2, 11));
  compare();
  Answer(here, Caller(2, 3, 1, 5, 2));
  compare();
  here.Age(kStart + absl::Hours(1));
  compare();
  EXPECT_EQ(there.record_count(), here.record_count());
  Answer(here, FromClient(9, 8), kStart + absl::Hours(1));
  compare();
  RecordTable fresh;
  fresh.Replay(here.TakeWhole());
  EXPECT_EQ(Print(fresh), Print(here));
}

}  // namespace
}  // namespace troupe
