// Tests of the encoding of the messages and frames between replicas: what is malformed or over a
// limit is refused.
#include "troupe/actors/replication/replica_frame.h"

#include "capnp/message.h"
#include "capnp/serialize.h"
#include "gtest/gtest.h"
#include "replica_words.h"
#include "some_updates.h"
#include "troupe/actors/replication/actor_store.h"
#include "troupe/actors/state/begun_turn.h"
#include "troupe/rpc/frame_stream.h"

namespace troupe {
namespace {

const absl::Time kHere = absl::UnixEpoch() + absl::Hours(5);
const ActorId kCarriedId{5, "key"};

ReplicaMessage SnapshotOf(ActorUpdate update) {
  ReplicaMessage message{.shard = 3,
                         .lineage = 2,
                         .epoch = 7,
                         .primary = 11,
                         .target = 12,
                         .stamp = -5,
                         .mark = 8,
                         .body = {}};
  message.body = Snapshot{1, 9, 2, true, UpdatesOf(update)};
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
    const auto sent = SnapshotOf({kCarriedId,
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
    const ActorUpdate update = *std::get<Snapshot>(carried->body).updates.begin();
    EXPECT_EQ(update.base, (Version{7, 4}));
    EXPECT_EQ(update.state_form, form);
    EXPECT_EQ(update.books_form, ActorUpdate::BooksForm::kAppended);
    EXPECT_EQ(update.books, "books");
  }
}

TEST(ReplicaCodec, RefusesWhatIsOverItsBound) {
  const auto refuses = [](const ActorUpdate& update) {
    ActorUpdate in_batch = update;
    in_batch.version = {7, 9};
    return !Carry(SnapshotOf(update)) &&
           !ActorStore().ApplyBatch(kHere, in_batch.version, UpdatesOf(in_batch));
  };
  EXPECT_FALSE(refuses({.actor = kCarriedId}));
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
  SnapshotOf(image).AppendTo(encoded);
  const size_t bytes = encoded.size();
  EXPECT_LE(bytes, kFrameBytesMax);
  EXPECT_LE(bytes, image.encoded_bytes() + (256 << 10))
      << "the counted size must match the sent size";
  EXPECT_TRUE(Carry(SnapshotOf(image)));
}

// Returns a frame with a message, a batch and an exception.
std::string SomeFrame() {
  std::string bytes;
  FrameWriter writer([&](FrameHead& head, auto body) { bytes = ReplicaFrame::Join(head, body); });
  writer.Add({.shard = 3, .seq = 9}, "odd");
  writer.Add(SnapshotOf({.actor = kCarriedId}));
  writer.Flush({.number = 5}, std::vector<uint32_t>{4});
  return bytes;
}

TEST(ReplicaCodec, RefusesAFrameThatIsCutOffAnywhere) {
  const std::string bytes = SomeFrame();
  for (size_t size = 0; size <= bytes.size(); ++size) {
    const auto failure = kj::runCatchingExceptions([&] { ReplicaFrame(bytes.substr(0, size)); });
    EXPECT_EQ(failure == nullptr, size == bytes.size()) << size;
  }
}

TEST(ReplicaCodec, SkipsTheFieldsThatALaterVersionHasAddedToTheHeadOfAFrame) {
  const std::string known = SomeFrame();
  FrameHead head = ReplicaFrame(known).head();
  head.head_bytes += 8;
  const std::string longer = ReplicaFrame::Join(head, "12345678" + known.substr(sizeof head));
  EXPECT_EQ(Describe(ReplicaFrame(longer)), Describe(ReplicaFrame(known)));
  EXPECT_EQ(ReplicaFrame(longer).exceptions(), ReplicaFrame(known).exceptions());
}

TEST(ReplicaCodec, ReadsTheShorterHeadOfTheFirstRelease) {
  constexpr uint16_t kReleasedBytes = 64;
  const std::string known = SomeFrame();
  FrameHead head = ReplicaFrame(known).head();
  head.head_bytes = kReleasedBytes;
  const std::string shorter =
      ReplicaFrame::Join(head, "").substr(0, kReleasedBytes) + known.substr(sizeof head);
  EXPECT_EQ(Describe(ReplicaFrame(shorter)), Describe(ReplicaFrame(known)));
  EXPECT_EQ(ReplicaFrame(shorter).head().memory_limit_bytes, 0u);
}

TEST(ReplicaCodec, RefusesKindsItDoesNotKnow) {
  EXPECT_FALSE(Carry({.body = Ack{.sync = static_cast<SyncState>(9)}}));
}

}  // namespace
}  // namespace troupe
