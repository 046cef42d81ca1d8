// Tests of ActorBooks: the next primary reads what the last one had, and old records go.
#include "troupe/actors/state/actor_books.h"

#include "gtest/gtest.h"
#include "start_time.h"
#include "troupe/actors/node/expired_books.h"
#include "troupe/rpc/words.h"
#include "troupe/runtime/random.h"

namespace troupe {
namespace {

ClientCall BookedCall(uint64_t sequence) { return {{1, 2}, sequence, 0}; }
// The books of an active actor, and the bytes that its copies have.
struct LiveBooks : ActorBooks {
  void Answer(absl::Time now, const CallId& call, size_t result_bytes) {
    records.AdvanceFloor(now, call);
    records.Add(now, call, 77, RecordStatus::kError, std::string(result_bytes, 'r'));
  }
  size_t Write(absl::Time now) {
    const auto piece = writer.Write(now, summary, records, begun);
    if (piece.whole) bytes.clear();
    bytes += piece.bytes;
    return piece.bytes.size();
  }
  BooksWriter writer;
  std::string bytes;
};

std::string WithoutTimes(const RecordTable& table) {
  std::ostringstream out;
  const auto put = [&](const auto&... values) { ((out << values << ' '), ...); };
  const auto record = [&](uint64_t id, const CallRecord& r) {
    put(id, r.argument_hash, static_cast<int>(r.status), *r.result, r.turn);
  };
  const RecordChanges all = table.Whole();
  for (const auto& one : all.clients) {
    put(one.client.lo, one.floor);
    for (const auto& [id, r] : one.records) record(id, r);
  }
  for (const auto& one : all.callers) {
    put(one.caller.type, one.caller.key, one.lineage, one.epoch, one.mark);
    for (const auto& [id, r] : one.records) record(id.lo, r);
  }
  for (const auto& one : all.finished) put(one.key, one.lineage, one.number);
  return out.str();
}

TEST(ActorBooks, AreTheSameWhenReadFromTheirPieces) {
  Random random(1);
  LiveBooks live;
  for (uint64_t i = 20; i < 600; ++i) {
    const absl::Time now = kStart + absl::Seconds(i);
    live.Answer(now, ClientCall{{1, random.Below(4)}, i, i - random.Below(20)}, random.Below(40));
    ActorCall call{{6 + random.Below(4), "c"}, 1 + i / 400, 1 + i / 200, i,
                   i - random.Below(3),        {8, i}};
    call.shard = 4;
    random.Chance(0.3) ? (void)live.records.TakeMark(now, call) : live.Answer(now, call, 5);
    if (random.Chance(0.2)) live.begun = nullptr;
    if (random.Chance(0.2))
      live.begun = std::make_shared<BegunTurn>(
          BegunTurn{.kind = BegunTurn::Kind::kPart, .table = 2, .note = static_cast<int64_t>(i)});
    live.summary = {i, i - 1, i % 2 == 0, i % 3 == 0};
    if (random.Chance(0.3)) continue;
    live.Write(now);
    const ActorBooks read = ActorBooks::Read(live.bytes, now);
    ASSERT_EQ(WithoutTimes(read.records), WithoutTimes(live.records)) << i;
    ASSERT_EQ(read.begun ? read.begun->note : 0, live.begun ? live.begun->note : 0) << i;
    const BooksSummary& s = read.summary;
    ASSERT_EQ(std::tuple(s.turn, s.oldest_repeatable, s.resume, s.called),
              std::tuple(i, i - 1, i % 2 == 0, i % 3 == 0));
  }
}

TEST(ActorBooks, KeepTheAgesOfRecordsOnAnotherClock) {
  LiveBooks live;
  live.records.Add(kStart, BookedCall(3), 77, RecordStatus::kBegun, "");
  for (int i : {0, 1}) {
    live.Answer(kStart + absl::Minutes(i), BookedCall(i), 200);
    live.Write(kStart + absl::Minutes(i + 1));
  }
  const absl::Time there = kStart - absl::Hours(5);
  const RecordTable read = ActorBooks::Read(live.bytes, there + absl::Minutes(2)).records;
  for (int i : {0, 1}) {
    const auto late = read.Lookup(BookedCall(i), 77).record->answered - (there + absl::Minutes(i));
    EXPECT_TRUE(late >= absl::ZeroDuration() && late <= absl::Milliseconds(1)) << late;
  }
  EXPECT_EQ(read.Lookup(BookedCall(3), 77).record->answered, absl::InfiniteFuture());
}

TEST(ActorBooks, CarryAnAgendaToTheNanosecondOfTheWallClock) {
  const absl::Time odd = absl::FromUnixNanos(1'800'000'000'000'000'123);
  for (const Agenda& agenda :
       {Agenda(), Agenda{1}, Agenda{5, WakeTime::AtOnce()}, Agenda{SetOf(63), {odd, kStart}}}) {
    EXPECT_EQ(BooksSummary::Of(ActorBooks{{.agenda = agenda}}.Encode(kStart)).agenda, agenda);
  }
}

TEST(ActorBooks, SayInTheirSummaryWhetherWorkIsLeft) {
  const auto must_run = [](ActorBooks books) {
    return BooksSummary::Of(std::move(books).Encode(kStart)).MustRun();
  };
  EXPECT_FALSE(must_run({}));
  EXPECT_TRUE(must_run({.summary = {.resume = true}}));
  EXPECT_TRUE(must_run({.begun = std::make_shared<BegunTurn>()}));
}

TEST(ActorBooks, StayInProportionAndWithinTheirLimit) {
  for (const size_t result_bytes : {size_t{200}, kRecordResultBytesMax}) {
    LiveBooks live;
    size_t sent = 0;
    for (uint64_t i = 100; i < 400; ++i) {
      live.Answer(kStart, ClientCall{{1, 2}, i, i - 62}, result_bytes);
      sent += live.Write(kStart);
      ASSERT_LE(live.bytes.size(), std::min(kBooksBytesMax, 3 * live.records.encoded_bytes()));
    }
    EXPECT_LE(sent, 3 * 300 * result_bytes);
  }
}

TEST(ActorBooks, ThatAreMalformedAreRefused) {
  LiveBooks live;
  live.Answer(kStart, BookedCall(1), 9);
  for (size_t size = live.Write(kStart) - 1; size > 0; --size) {
    EXPECT_THROW(ActorBooks::Read(live.bytes.substr(0, size), kStart), kj::Exception) << size;
  }
  RecordChanges large = live.records.Whole();
  large.clients[0].records[0].second.result =
      std::make_shared<std::string>(kRecordResultBytesMax + 1, 'r');
  live.records.Replay(large);
  EXPECT_THROW(ActorBooks::Read(std::move(live).Encode(kStart), kStart), kj::Exception);
}

TEST(ExpiredBooks, LoseOldRecordsAndGoWithAnErasedActorThatHasCalledNobody) {
  for (const std::string kind : {"erased", "has state", "has called"}) {
    SCOPED_TRACE(kind);
    LiveBooks live;
    live.summary = {.turn = 9, .called = kind == "has called"};
    live.Answer(kStart, BookedCall(1), 200);
    live.Write(kStart);
    const ActorId actor{5, "a"};
    ActorStore store;
    store.Apply(kStart, {.actor = actor,
                         .version = {1, 1},
                         .state = kind == "has state" ? "s" : "",
                         .books = live.bytes});
    store.Apply(kStart, {.actor = RowId{actor, 1}.Encode(), .version = {1, 1}});
    EXPECT_FALSE(WithoutExpired(kStart + kRecordAge - absl::Nanoseconds(1), *store.Find(actor)));
    const absl::Time later = kStart + kRecordAge + absl::Seconds(1);
    EXPECT_EQ(ListPerhapsExpired(later, store), std::set{actor});
    const ActorChange change = WithoutExpired(later, *store.Find(actor)).value();
    EXPECT_EQ(change.removed, kind == "erased");
    EXPECT_EQ(change.state, nullptr);
    EXPECT_TRUE(ActorBooks::Read(change.books, later).records.empty());
    EXPECT_EQ(BooksSummary::Of(change.books).turn, change.removed ? 0u : 9u);
  }
}

TEST(ExpiredBooks, LeaveMalformedBooksAlone) {
  EXPECT_FALSE(WithoutExpired(kStart, {.state = std::make_shared<std::string>(), .books = "junk"}));
}

}  // namespace
}  // namespace troupe
