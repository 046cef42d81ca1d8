#include "troupe/patterns/topics/topic_letters.h"

#include "troupe/actors/activation/find_congestion.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/credentials.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/topic_message.h"

namespace troupe {
namespace {

constexpr size_t kTopicTurnBytes = 1 << 20;  // Other actors get the worker after so many.
constexpr uint16_t kConfirmMethod = 5;
// A message that its subscriber does not know waits so long for a rolling update.
constexpr absl::Duration kUnknownMessageWaits = absl::Minutes(10);

// If another client has published, a refusal may be that client's fault.
bool DecidesTrial(const TopicSubscriber& to, const TopicMessage& message) {
  return to.on_trial && message.interface_id != capnp::typeId<schema::Listener>() &&
         (message.publisher.Find(kPublishedByClient).empty() ||
          OwnerWith(message.publisher) == to.owner);
}

std::string ReceiptNote(uint64_t serial, const TopicSubscriber& to, const TopicMessage& call,
                        ReplyNote note) {
  note.interface_id = capnp::typeId<schema::Topic>();
  note.outcome = Ending::kOpen;
  note.method = kConfirmMethod;
  OutgoingMessage message;
  auto params = message.root().initAs<schema::Topic::ConfirmParams>();
  params.setSerial(serial);
  params.setBytes(to.window.told_bytes);
  params.setDecidesTrial(DecidesTrial(to, call));
  return std::string(BytesOfNote(note)).append(message.Take().bytes());
}

// What one turn tells.
struct TopicTelling {
  ActorParts& topic;
  const TopicLog& log;
  const absl::Time now = topic.WallNow();
  std::map<uint64_t, TopicMessage> decoded = {};

  TopicMessage NextFor(const TopicSubscriber& to) {
    if (const uint64_t first = log.span().first; to.next < first)
      return MissedNotice(std::string(NameInKey(topic.id().key)), first - to.next, first);
    const auto [at, is_new] = decoded.try_emplace(to.next);
    if (is_new) at->second = log.At(to.next);
    return at->second;
  }

  Untold Tell(uint64_t serial, TopicSubscriber& to) {
    const auto lapses = static_cast<uint32_t>(absl::ToUnixSeconds(now + kUnknownMessageWaits));
    for (; to.next < log.span().next; to.next = std::max(to.next + 1, log.span().first)) {
      if (!to.window.Admits(now)) return Untold::kForLater;
      if (topic.kept.turn->letter_bytes >= kTopicTurnBytes) return Untold::kForNextTurn;
      const TopicMessage call = NextFor(to);
      // Telling a congested actor would make the topic refuse its publishers (C5).
      if (FindCongestion(topic.self, to.id, call.method_id)) return Untold::kForLater;
      const bool notice = to.next < log.span().first;
      const bool receipt = to.window.Add(now, call.bytes()) || notice || DecidesTrial(to, call);
      const ReplyNote note{.outcome = Ending::kGone, .optional = notice, .lapses = lapses};
      topic.kept.Tell(
          to.id, call.interface_id, call.method_id, call.params, call.publisher.And(to.by),
          receipt ? ReceiptNote(serial, to, call, note) : std::string(BytesOfNote(note)));
    }
    return Untold::kNothing;
  }
};

}  // namespace

Untold TellSubscribers(ActorParts& topic, const TopicLog& log, TopicSubscribers& subscribers) {
  topic.kept.Frame().metadata = {};  // Each message has the rights of its own publisher.
  TopicTelling telling{topic, log};
  Untold untold = Untold::kNothing;
  auto& all = subscribers.by_serial;
  for (auto at = all.begin(); at != all.end() && untold != Untold::kForNextTurn;) {
    if (!IsKnownType(topic.self.worker.map(), at->second.id.type)) {
      at = all.erase(at);
      continue;
    }
    untold = std::max(untold, telling.Tell(at->first, at->second));
    ++at;
  }
  return untold;
}

}  // namespace troupe
