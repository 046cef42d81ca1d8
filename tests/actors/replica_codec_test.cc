// Tests of the encoding of replica messages: messages over a limit are refused.
#include "troupe/actors/replication/replica_message.h"

#include "capnp/message.h"
#include "capnp/serialize.h"
#include "gtest/gtest.h"
#include "replica_words.h"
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
// Returns nothing if the receiver refuses the message.
std::optional<ReplicaMessage> Carry(const ReplicaMessage& message, size_t lost_bytes = 0) {
  static std::string bytes;
  bytes.clear();
  message.AppendTo(bytes);
  std::string_view in(bytes.data(), bytes.size() - lost_bytes);
  std::optional<ReplicaMessage> carried;
  kj::runCatchingExceptions([&] { carried = ReplicaMessage::Take(in); });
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
    ASSERT_TRUE(carried);
    EXPECT_FALSE(Carry(sent, 8));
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
  const auto refuses = [](const ActorUpdate& update) { return !Carry(BatchOf(update)); };
  EXPECT_TRUE(refuses({.actor = ActorId{5, std::string(kKeyBytesMax + 1, 'k')}}));
  EXPECT_TRUE(refuses({.actor = kCarriedId, .state = std::string(kStateBytesMax + 1, 's')}));
  EXPECT_TRUE(refuses({.actor = kCarriedId, .books = std::string(kStoredBytesMax + 1, 'b')}));
}

TEST(ReplicaCodec, FitsTheLargestActorIntoAFrame) {
  auto begun = std::make_shared<BegunTurn>();
  begun->kind = BegunTurn::Kind::kPart;
  begun->note.assign(kBegunBytesMax, 'n');
  const ActorId actor{5, std::string(kKeyBytesMax, 'k')};
  const std::string state(kStateBytesMax, 's');
  const auto books = ActorBooks{{.agenda = {~TableSet{0}}}, begun}.Encode(kHere);
  const ActorUpdate image{.actor = actor, .version = {7, 9}, .state = state, .books = books};
  std::string encoded;
  BatchOf(image).AppendTo(encoded);
  const size_t bytes = encoded.size();
  EXPECT_LE(bytes, kFrameBytesMax);
  EXPECT_LE(bytes, image.encoded_bytes() + (256 << 10))
      << "the counted size must match the sent size";
  EXPECT_TRUE(Carry(BatchOf(image)));
}

TEST(ReplicaCodec, RefusesKindsItDoesNotKnow) {
  EXPECT_FALSE(Carry({.body = Ack{.sync = static_cast<SyncState>(9)}}));
}

}  // namespace
}  // namespace troupe
