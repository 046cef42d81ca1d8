#include "troupe/patterns/topics/topic_letters.h"

#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/patterns/topics/named_key.h"

namespace troupe {
namespace {

constexpr size_t kTopicTurnBytes = 1 << 20;  // Other actors get the worker after so many.
constexpr uint16_t kConfirmMethod = 6;
// A message that its subscriber does not know waits so long for a rolling update.
constexpr absl::Duration kUnknownMessageWaits = absl::Minutes(10);

std::string ReceiptNote(const TopicSubscriber& to, ReplyNote note) {
  note.interface_id = capnp::typeId<schema::Topic>();
  note.outcome = Ending::kOpen;
  note.method = kConfirmMethod;
  OutgoingMessage message;
  auto params = message.root().initAs<schema::Topic::ConfirmParams>();
  params.setSerial(to.serial);
  params.setBytes(to.window.told_bytes);
  return std::string(BytesOfNote(note)).append(message.Take().bytes());
}

// Telling a congested actor would make the topic refuse its publishers (C5).
bool IsCongested(ActorSelf& self, const ActorId& actor, uint16_t method_id) {
  Congestion& congestion = self.worker.congestion();
  return !congestion.empty() &&
         congestion.Find(self.shard.shard_id(), ShardOf(actor, self.worker.map()), actor,
                         method_id);
}

}  // namespace

bool TellSubscribers(ActorAccess& topic, TopicBook& book) {
  ActorParts& actor = ActorParts::Of(topic);
  actor.kept.Frame().metadata = {};  // Each message has the rights of its own publisher.
  const absl::Time now = topic.WallNow();
  const auto lapses = static_cast<uint32_t>(absl::ToUnixSeconds(now + kUnknownMessageWaits));
  for (const auto& [serial, to] : book.subscribers()) {
    while ((to.missed > 0 || to.delivered + 1 < book.next()) && !to.is_observer() &&
           to.window.Admits(now)) {
      if (actor.kept.turn->letter_bytes >= kTopicTurnBytes) return false;
      const bool notice = to.missed > 0;
      const TopicMessage call =
          notice ? MissedNotice(std::string(NameInKey(topic.id().key)), to.missed, to.delivered + 1)
                 : book.At(to.delivered + 1);
      if (IsCongested(actor.self, to.id, call.method_id)) break;
      const bool receipt = book.WindowOf(serial).Add(now, call.bytes()) || notice;
      const ReplyNote note{.outcome = Ending::kGone, .optional = notice, .lapses = lapses};
      actor.kept.Tell(to.id, call.interface_id, call.method_id, call.params,
                      notice ? CallMetadata() : call.publisher.And(to.by),
                      receipt ? ReceiptNote(to, note) : std::string(BytesOfNote(note)));
      if (notice) {
        book.BeginNotice(serial);
        book.EndNotice(serial);
      } else {
        book.Delivered(serial, to.delivered + 1);
      }
    }
  }
  return true;
}

}  // namespace troupe
