// Tests of the encoding of replica messages: messages over a limit are refused.
#include "troupe/actors/replication/replica_codec.h"

#include "capnp/message.h"
#include "capnp/serialize.h"
#include "gtest/gtest.h"
#include "some_updates.h"
#include "troupe/actors/state/begun_turn.h"
#include "troupe/rpc/frame_stream.h"

namespace troupe {
namespace {

const absl::Time kHere = absl::UnixEpoch() + absl::Hours(5);
const ActorId kCarriedId{5, "key"};

ReplicaMessage BatchOf(ActorUpdate update) {
  ReplicaMessage message{.shard = 3,
                         .lineage = 2,
                         .epoch = 7,
                         .primary = 11,
                         .target = 12,
                         .stamp = -5,
                         .mark = 8,
                         .body = {}};
  message.body = Batch{9, 1, 2, UpdatesOf(update)};
  return message;
}
absl::StatusOr<ReplicaMessage> Carry(const ReplicaMessage& message) {
  capnp::MallocMessageBuilder builder;
  auto root = builder.initRoot<wire::ReplicaMessage>();
  Encode(message, root);
  auto carried = DecodeReplicaMessage(root.asReader());
  if (!carried.ok()) return carried;
  Updates& updates = std::get<Batch>(carried->body).updates;
  updates = updates.Owned();
  return carried;
}

TEST(ReplicaCodec, CarriesADeltaAndTellsAnEmptyStateFromAnUnchangedOne) {
  for (const auto form : {ActorUpdate::StateForm::kSame, ActorUpdate::StateForm::kWhole}) {
    const auto sent = BatchOf({kCarriedId,
                               ActorUpdate::Kind::kDelta,
                               {7, 9},
                               {7, 4},
                               form,
                               "",
                               ActorUpdate::BooksForm::kAppended,
                               "books"});
    const auto carried = Carry(sent);
    ASSERT_TRUE(carried.ok()) << carried.status();
    EXPECT_EQ(Describe(*carried), Describe(sent));
    EXPECT_EQ(carried->stamp, -5);
    EXPECT_EQ(carried->mark, 8u);
    const ActorUpdate update = *std::get<Batch>(carried->body).updates.begin();
    EXPECT_EQ(update.base, (Version{7, 4}));
    EXPECT_EQ(update.state_form, form);
    EXPECT_EQ(update.books_form, ActorUpdate::BooksForm::kAppended);
    EXPECT_EQ(update.books, "books");
  }
}

TEST(ReplicaCodec, RefusesWhatIsOverItsBound) {
  const auto refuses = [](const ActorUpdate& update) {
    return absl::IsInvalidArgument(Carry(BatchOf(update)).status());
  };
  EXPECT_TRUE(refuses({.actor = ActorId{5, std::string(kKeyBytesMax + 1, 'k')}}));
  EXPECT_TRUE(refuses({.actor = kCarriedId, .state = std::string(kStateBytesMax + 1, 's')}));
  EXPECT_TRUE(refuses({.actor = kCarriedId, .books = std::string(kStoredBytesMax + 1, 'b')}));
}

TEST(ReplicaCodec, FitsTheLargestActorIntoAFrame) {
  auto begun = std::make_shared<BegunTurn>();
  begun->kind = BegunTurn::Kind::kCall;
  begun->params = Payload::Own(kj::heapArray<capnp::word>((kBegunBytesMax - 512) / 8));
  ASSERT_EQ(begun->bytes(), kBegunBytesMax);
  const ActorId actor{5, std::string(kKeyBytesMax, 'k')};
  const std::string state(kStateBytesMax, 's');
  const std::string books = ActorBooks{{.agenda = {~TableSet{0}}}, begun}.Encode(kHere);
  const ActorUpdate image{.actor = actor, .version = {7, 9}, .state = state, .books = books};
  capnp::MallocMessageBuilder builder;
  auto root = builder.initRoot<wire::ReplicaFrame>();
  Encode(BatchOf(image), root.initMessages(1)[0]);
  const size_t bytes = capnp::computeSerializedSizeInWords(builder) * sizeof(capnp::word);
  EXPECT_LE(bytes, kFrameBytesMax);
  EXPECT_LE(bytes, image.encoded_bytes() + (256 << 10))
      << "the counted size must match the sent size";
  EXPECT_TRUE(DecodeReplicaMessage(root.asReader().getMessages()[0]).ok());
}

TEST(ReplicaCodec, RefusesKindsItDoesNotKnow) {
  capnp::MallocMessageBuilder builder;
  auto root = builder.initRoot<wire::ReplicaMessage>();
  root.initAck().setSync(static_cast<wire::Sync>(9));
  EXPECT_FALSE(DecodeReplicaMessage(root.asReader()).ok());
}

}  // namespace
}  // namespace troupe
