#include "troupe/patterns/topics/topic_letters.h"

#include <algorithm>
#include <map>

#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/topic_message.h"

namespace troupe {
namespace {

constexpr size_t kTopicTurnBytes = 1 << 20;  // Other actors get the worker after so many.
constexpr absl::Duration kDeliverAgainAfter = absl::Seconds(1);  // If no receipt comes before.
// A message that may be dropped waits so long for a subscriber that lacks its method.
constexpr absl::Duration kUnknownMessageWaits = absl::Minutes(10);
// Any other waits like a one-way call. The largest time would say that the call is not a topic's.
constexpr uint32_t kLapsesNever = UINT32_MAX - 1;

// If another client has published, a refusal may be that client's fault.
bool DecidesTrial(const TopicSubscriber& to, const TopicMessage& message) {
  return to.on_trial && message.interface_id != capnp::typeId<schema::Listener>() &&
         (message.publisher.Find(kPublishedByClient).empty() ||
          OwnerWith(message.publisher) == to.owner);
}

std::string ReceiptNote(const TopicSubscriber& to, const TopicMessage& call, ReplyNote note) {
  note.receipt = true;
  note.outcome = Ending::kOpen;
  note.method = kReceiptMethod;
  OutgoingMessage message;
  auto params = message.root().initAs<schema::TopicReceipt>();
  params.setSlot(to.slot);
  params.setSerial(to.serial);
  params.setBytes(to.window.told_bytes);
  params.setDecidesTrial(DecidesTrial(to, call));
  return std::string(BytesOfNote(note)).append(message.Take().bytes());
}

// What one turn tells.
class TopicTelling {
 public:
  TopicTelling(TopicPart& topic, const TopicOptions& options) : topic_(topic), options_(options) {}

  void Run() {
    kept_.turn->metadata = {};  // Each message has the rights of its own publisher.
    std::vector<TopicSubscriber> holders;
    Untold untold = Untold::kNothing;
    for (TopicSubscriber& one : subscribers_.List()) {
      const std::optional<Untold> left = Serve(one);
      if (!left) continue;
      untold = std::max(untold, *left);
      if (Holds(one)) holders.push_back(one);
    }
    NoteBacklog(holders);
    if (untold == Untold::kNothing) return subscribers_.DeliverAt({});
    if (untold == Untold::kForNextTurn) return subscribers_.DeliverAt(WakeTime::AtOnce());
    if (subscribers_.next_delivery().never())
      subscribers_.DeliverAt({now_ + kDeliverAgainAfter, now_});
  }

 private:
  enum class Untold : uint8_t {
    kNothing,
    kForLater,     // The subscriber has no room.
    kForNextTurn,  // This turn has done enough.
  };

  bool Holds(const TopicSubscriber& one) const { return one.may_hold && !drops_; }
  bool HasAll(const TopicSubscriber& one) const {
    return one.gap == 0 && one.next >= log_.span().next;
  }
  bool turn_is_full() const { return kept_.turn->letter_bytes >= kTopicTurnBytes; }

  // Returns nothing if the subscription has ended.
  std::optional<Untold> Serve(TopicSubscriber& one) {
    if (HasAll(one)) return Untold::kNothing;
    if (turn_is_full()) return Untold::kForNextTurn;
    const uint64_t first = log_.span().first;
    if (one.next >= first && !one.window.Admits(now_)) return Untold::kForLater;
    const TopicSubscribers::Who who = subscribers_.WhoIs(one);
    if (!IsKnownType(self_.worker.map(), who.id.type)) {
      topic_.End(one, "its type is retired");
      return std::nullopt;
    }
    if (one.next < first) {
      const uint64_t count = first - std::exchange(one.next, first);
      one.gap += count;
      one.missed += count;
      topic_.ReportGap(who.id, count);
    }
    if (!IsWayCongested(who.id)) {
      while (!HasAll(one) && one.window.Admits(now_) && !turn_is_full()) TellNext(one, who);
    }
    subscribers_.Update(one);
    if (HasAll(one)) return Untold::kNothing;
    return turn_is_full() ? Untold::kForNextTurn : Untold::kForLater;
  }

  // A congestion of the subscriber itself does not count, because this topic may be its cause.
  bool IsWayCongested(const ActorId& to) const {
    const Congestion& congestion = self_.worker.congestion();
    if (congestion.empty()) return false;
    const ShardId shard = ShardOf(to, self_.worker.map());
    return congestion.Has(Congestion::OfShard(shard)) ||
           congestion.Has(Congestion::OfChannel(self_.shard.id(), shard));
  }

  void TellNext(TopicSubscriber& to, const TopicSubscribers::Who& who) {
    const bool notice = to.gap > 0;
    const uint64_t gap = std::exchange(to.gap, 0);
    const uint64_t count = gap < TopicSubscriber::kGapOfLoss ? gap : 0;
    const TopicMessage call =
        notice ? MissedNotice(std::string(name_), count, to.next) : MessageAt(to.next++);
    const bool receipt = to.window.Add(now_, call.bytes()) || notice || DecidesTrial(to, call);
    const ReplyNote note{.outcome = Ending::kGone, .optional = notice, .lapses = Lapses(to, call)};
    kept_.Tell(who.id, call.interface_id, call.method_id, call.params, call.publisher.And(who.by),
               receipt ? ReceiptNote(to, call, note) : std::string(BytesOfNote(note)),
               KeptState::Pacing::kByCaller);
  }

  const TopicMessage& MessageAt(uint64_t number) {
    const auto [at, is_new] = decoded_.try_emplace(number);
    if (is_new) at->second = log_.At(number);
    return at->second;
  }

  // A client must not block a subscriber with a method that nobody has checked.
  uint32_t Lapses(const TopicSubscriber& to, const TopicMessage& call) const {
    const bool unchecked = !topic_.language && !call.publisher.Find(kPublishedByClient).empty();
    if (Holds(to) && !unchecked) return kLapsesNever;
    return static_cast<uint32_t>(absl::ToUnixSeconds(now_ + kUnknownMessageWaits));
  }

  void NoteBacklog(const std::vector<TopicSubscriber>& holders) {
    const auto slowest = std::ranges::min_element(holders, {}, &TopicSubscriber::next);
    const uint64_t needed = holders.empty() ? TopicSubscribers::kNoneNeeded : slowest->next;
    subscribers_.SetNeeded(needed);
    const TopicLog::Backlog backlog = log_.From(needed);
    const TopicPressure pressure = PressureOf(backlog, options_);
    if (pressure == TopicPressure::kNone) return topic_.hold_up.Clear();
    std::vector<Congestion::Place> behind;
    for (const TopicSubscriber& one : holders) {
      if (PressureOf(log_.From(one.next), options_) != TopicPressure::kNone)
        behind.push_back(Congestion::OfActor(subscribers_.WhoIs(one).id));
    }
    TopicTroubles::Slowest named{self_.worker.NameOf(subscribers_.WhoIs(*slowest).id),
                                 backlog.messages, behind.size() - 1};
    topic_.hold_up.Set(pressure, std::move(behind), std::move(named));
  }

  TopicPart& topic_;
  const TopicOptions& options_;
  ActorSelf& self_ = topic_.actor.self;
  KeptState& kept_ = topic_.actor.kept;
  const std::string_view name_ = NameInKey(self_.id.key);
  const bool drops_ = options_.drops != nullptr && options_.drops(name_);
  const absl::Time now_ = topic_.actor.WallNow();
  const TopicLog log_ = topic_.log();
  TopicSubscribers subscribers_ = topic_.subscribers();
  std::map<uint64_t, TopicMessage> decoded_;
};

}  // namespace

void TellSubscribers(TopicPart& topic, const TopicOptions& options) {
  TopicTelling(topic, options).Run();
}

}  // namespace troupe
