// Tests of the encoding of replica messages: times are sent as ages, and messages over a limit are
// refused.
#include "troupe/actors/replication/replica_codec.h"

#include <cstring>

#include "capnp/message.h"
#include "capnp/serialize.h"
#include "gtest/gtest.h"
#include "troupe/actors/state/begun_turn.h"
#include "troupe/rpc/frame_stream.h"

namespace troupe {
namespace {

const absl::Time kHere = absl::UnixEpoch() + absl::Hours(5);
// When the sender's clock shows kHere, the receiver's clock shows this time.
const absl::Time kThere = absl::UnixEpoch() + absl::Minutes(3);

ReplicaMessage BatchOf(ActorUpdate update) {
  ReplicaMessage message{.shard = 3,
                         .lineage = 2,
                         .epoch = 7,
                         .primary = 11,
                         .target = 12,
                         .stamp = -5,
                         .mark = 8,
                         .body = {}};
  message.body = Batch{9, 1, 2, {std::make_shared<const ActorUpdate>(std::move(update))}};
  return message;
}
absl::StatusOr<ReplicaMessage> Carry(const ReplicaMessage& message) {
  capnp::MallocMessageBuilder builder;
  auto root = builder.initRoot<wire::ReplicaMessage>();
  Encode(message, kHere, root);
  return DecodeReplicaMessage(root.asReader(), kThere);
}
ActorUpdate SomeDelta() {
  ActorUpdate update;
  update.actor = {5, "key"};
  update.kind = ActorUpdate::Kind::kDelta;
  update.version = {7, 9};
  update.base = {7, 4};
  update.turn = 21;
  update.oldest_repeatable = 20;
  update.resume = true;
  RecordTable table;
  table.Add(kHere - absl::Seconds(30), ClientCall{{1, 2}, 6, 5}, 77, RecordStatus::kError, "no");
  table.Add(kHere - absl::Seconds(9), ActorCall{{6, "c"}, 1, 2, 3, 0, {8, 8}}, 78,
            RecordStatus::kOk, "yes");
  update.records = table.TakeChanges();
  return update;
}

TEST(ReplicaCodec, CarriesADeltaWithItsRecords) {
  auto carried = Carry(BatchOf(SomeDelta()));
  ASSERT_TRUE(carried.ok()) << carried.status();
  EXPECT_EQ(Describe(*carried), Describe(BatchOf(SomeDelta())));
  EXPECT_EQ(carried->stamp, -5);
  EXPECT_EQ(carried->mark, 8u);
  const ActorUpdate& update = *std::get<Batch>(carried->body).updates.at(0);
  EXPECT_EQ(update.base, (Version{7, 4}));
  EXPECT_EQ(update.state, nullptr) << "an unchanged state must not become an empty one";
  EXPECT_EQ(update.turn, 21u);
  EXPECT_TRUE(update.resume);
  RecordTable table;
  table.Replay(update.records);
  auto client = table.Lookup(ClientCall{{1, 2}, 6, 5}, 77);
  ASSERT_EQ(client.kind, RecordLookup::Kind::kKnown);
  EXPECT_EQ(client.record->answered, kThere - absl::Seconds(30));
  EXPECT_EQ(table.Lookup(ActorCall{{6, "c"}, 1, 2, 3, 0, {8, 8}}, 78).kind,
            RecordLookup::Kind::kKnown);
}

TEST(ReplicaCodec, CarriesWhatWasToldAndWhatOfItIsAnswered) {
  ActorUpdate update = SomeDelta();
  auto changes = std::make_shared<OutboxChanges>();
  for (uint32_t i = 0; i < 3; ++i) {
    auto words = kj::heapArray<capnp::word>(1);
    std::memset(words.asBytes().begin(), static_cast<int>(i + 1), sizeof(capnp::word));
    changes->added.push_back(std::make_shared<const Told>(
        Told{{9, i}, {6, "callee"}, 12, 3, {4, i}, Payload::Own(kj::mv(words))}));
  }
  changes->done = {{7, 0}, {8, 2}};
  update.duties.outbox = changes;
  auto carried = Carry(BatchOf(update));
  ASSERT_TRUE(carried.ok()) << carried.status();
  const auto& outbox = std::get<Batch>(carried->body).updates.at(0)->duties.outbox;
  ASSERT_NE(outbox, nullptr);
  EXPECT_EQ(outbox->done, changes->done);
  ASSERT_EQ(outbox->added.size(), 3u);
  for (size_t i = 0; i < 3; ++i) EXPECT_EQ(*outbox->added[i], *changes->added[i]);
}

TEST(ReplicaCodec, CarriesAToldCallWithoutParameters) {
  ActorUpdate update = SomeDelta();
  auto changes = std::make_shared<OutboxChanges>();
  changes->added.push_back(
      std::make_shared<const Told>(Told{{9, 0}, {6, "callee"}, 12, 3, {4, 1}, Payload()}));
  update.duties.outbox = changes;
  const auto carried = Carry(BatchOf(update));
  ASSERT_TRUE(carried.ok()) << carried.status();
  const auto& outbox = std::get<Batch>(carried->body).updates.at(0)->duties.outbox;
  ASSERT_NE(outbox, nullptr);
  EXPECT_TRUE(outbox->added.at(0)->params.empty());
}

TEST(ReplicaCodec, RefusesToldCallsOutOfTheirOrder) {
  ActorUpdate update = SomeDelta();
  auto changes = std::make_shared<OutboxChanges>();
  for (uint64_t turn : {9, 8}) {
    changes->added.push_back(
        std::make_shared<const Told>(Told{{turn, 0}, {6, "callee"}, 0, 0, {}, {}}));
  }
  update.duties.outbox = changes;
  EXPECT_NE(
      std::string(Carry(BatchOf(update)).status().message()).find("told calls out of their order"),
      std::string::npos);
}

TEST(ReplicaCodec, TellsAnEmptyStateFromAnUnchangedOne) {
  ActorUpdate update = SomeDelta();
  update.state = std::make_shared<const std::string>();
  auto carried = Carry(BatchOf(update));
  ASSERT_TRUE(carried.ok());
  EXPECT_NE(std::get<Batch>(carried->body).updates.at(0)->state, nullptr);
}

TEST(ReplicaCodec, RefusesWhatIsOverItsBound) {
  ActorUpdate long_key = SomeDelta();
  long_key.actor.key.assign(kKeyBytesMax + 1, 'k');
  EXPECT_EQ(Carry(BatchOf(long_key)).status().code(), absl::StatusCode::kInvalidArgument);

  ActorUpdate large_state = SomeDelta();
  large_state.state = std::make_shared<const std::string>(kStateBytesMax + 1, 's');
  EXPECT_EQ(Carry(BatchOf(large_state)).status().code(), absl::StatusCode::kInvalidArgument);

  ActorUpdate large_result = SomeDelta();
  large_result.records.clients[0].records[0].second.result =
      std::make_shared<const std::string>(kRecordResultBytesMax + 1, 'r');
  EXPECT_EQ(Carry(BatchOf(large_result)).status().code(), absl::StatusCode::kInvalidArgument);
}

TEST(ReplicaCodec, FitsTheLargestActorIntoAFrame) {
  RecordTable table;
  for (uint64_t i = 0; table.CheckRoom(1).ok(); ++i) {
    const std::string result(i % 4 * 800 + 7, 'r');
    if (i % 2 == 0) {
      const ClientCall call{{1, i % 8190}, i, 0};
      table.Add(kHere, call, 77, RecordStatus::kOk, result);
    } else {
      ActorCall call{{6, std::to_string(i % 8190)}, 1, 2, 3, 0, {8, i}};
      call.caller.key.resize(kKeyBytesMax - 5, 'k');
      table.Add(kHere, call, 77, RecordStatus::kOk, result);
    }
  }
  ActorUpdate image;
  image.actor = {5, std::string(kKeyBytesMax, 'k')};
  image.version = {7, 9};
  image.state = std::make_shared<const std::string>(kStateBytesMax, 's');
  image.records = table.Whole();
  image.called = true;
  image.duties.agenda = std::make_shared<const Agenda>(Agenda{~TableSet{0}});
  Outbox outbox;
  for (uint32_t i = 0;; ++i) {
    auto words = kj::heapArray<capnp::word>(2);
    Told told{{1, i}, {6, std::string(3, 't')}, 1, 2, {3, i}, Payload::Own(kj::mv(words))};
    if (!outbox.Add(std::move(told)).ok()) break;
  }
  image.duties.outbox =
      std::make_shared<const OutboxChanges>(Difference(nullptr, outbox.snapshot()));
  ASSERT_GT(outbox.snapshot()->bytes(), kOutboxBytesMax / 2);
  auto begun = std::make_shared<BegunTurn>();
  begun->kind = BegunTurn::Kind::kCall;
  begun->params = Payload::Own(kj::heapArray<capnp::word>((kBegunBytesMax - 512) / 8));
  ASSERT_EQ(begun->bytes(), kBegunBytesMax);
  image.duties.begun = begun;
  ASSERT_GT(table.encoded_bytes(), kRecordTableBytesMax / 2);
  capnp::MallocMessageBuilder builder;
  auto root = builder.initRoot<wire::ReplicaFrame>();
  Encode(BatchOf(image), kHere, root.initMessages(1)[0]);
  const size_t bytes = capnp::computeSerializedSizeInWords(builder) * sizeof(capnp::word);
  EXPECT_LE(bytes, kFrameBytesMax);
  EXPECT_LE(bytes, image.bytes() + (256 << 10)) << "the counted size must match the sent size";
  EXPECT_TRUE(DecodeReplicaMessage(root.asReader().getMessages()[0], kThere).ok());
}

TEST(ReplicaCodec, RefusesKindsItDoesNotKnow) {
  capnp::MallocMessageBuilder builder;
  auto root = builder.initRoot<wire::ReplicaMessage>();
  root.initAck().setSync(static_cast<wire::Ack::Sync>(9));
  EXPECT_FALSE(DecodeReplicaMessage(root.asReader(), kThere).ok());
}

TEST(ReplicaCodec, CarriesAnAgendaToTheNanosecondOfTheWallClock) {
  const auto carry = [](SharedAgenda agenda) {
    ActorUpdate update = SomeDelta();
    update.duties.agenda = std::move(agenda);
    return std::get<Batch>(Carry(BatchOf(update))->body).updates.at(0)->duties.agenda;
  };
  const absl::Time odd = absl::FromUnixNanos(1'800'000'000'000'000'123);
  for (const Agenda& agenda :
       {Agenda(), Agenda{5, WakeTime::AtOnce()}, Agenda{SetOf(63), {odd, kHere}}}) {
    const SharedAgenda carried = carry(std::make_shared<const Agenda>(agenda));
    EXPECT_TRUE(carried != nullptr && *carried == agenda);
  }
  EXPECT_EQ(carry(nullptr), nullptr) << "an unchanged agenda must not become an empty one";
}

}  // namespace
}  // namespace troupe
