#include "troupe/patterns/topics/topic_push.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr Backoff kDeliverAgain{absl::Milliseconds(20), absl::Seconds(2)};
// An observer that cannot be reached for this long is removed from the topic. Its client is gone,
// or will subscribe again.
constexpr absl::Duration kObserverPatience = absl::Minutes(1);

}  // namespace

TopicPush::TopicPush(ActorParts& topic, TopicBook& book, std::function<void()> on_progress)
    : topic_(topic),
      book_(book),
      name_(NameInKey(topic.id().key)),
      on_progress_(std::move(on_progress)) {}

void TopicPush::OnTurn() {
  end_ = book_.next();
  std::vector<ActorId> gone;
  for (const auto& [serial, to] : book_.subscribers()) {
    if (!to.is_observer()) continue;
    Sending& sending = sending_[serial];
    book_.Delivered(serial, sending.delivered);
    if (std::exchange(sending.noticed, false)) book_.EndNotice(serial);
    if (sending.unreached > kObserverPatience) gone.push_back(to.id);
    if (!sending.busy && Next(serial)) tasks_.add(Serve(serial));
    // The count is stored before it is sent, so that it is the same after a failover.
    if (to.missed > 0) book_.BeginNotice(serial);
  }
  for (const ActorId& observer : gone) {
    log().Info("an observer that cannot be reached is no subscriber any more",
               {{"topic", name_}, {"observer", observer.ToString()}});
    book_.Unsubscribe(observer);
  }
  std::erase_if(sending_, [this](auto& one) { return !one.second.busy && !book_.Find(one.first); });
}

bool TopicPush::WaitsForTurn() const {
  return std::ranges::any_of(book_.subscribers(), [this](const auto& subscriber) {
    if (!subscriber.second.is_observer()) return false;
    const auto sending = sending_.find(subscriber.first);
    return end_ < book_.next() || sending == sending_.end() ||
           (!sending->second.busy && Next(subscriber.first));
  });
}

std::optional<uint64_t> TopicPush::Next(uint64_t serial) const {
  const TopicSubscriber* to = book_.Find(serial);
  const Sending& sending = sending_.at(serial);
  if (to == nullptr || topic_.self.stopped || sending.unreached > kObserverPatience)
    return std::nullopt;
  if (to->notice > 0 && !sending.noticed) return kNotice;
  const uint64_t number = std::max(to->delivered, sending.delivered) + 1;
  return to->missed == 0 && number < end_ ? std::optional(number) : std::nullopt;
}

Task<void> TopicPush::Serve(uint64_t serial) {
  Sending& sending = sending_.at(serial);
  sending.busy = true;
  for (auto number = Next(serial); number; number = Next(serial)) {
    auto call = Send(*book_.Find(serial), *number);
    auto outcome = co_await Settled(call);
    if (OnOutcome(serial, *number, outcome)) continue;
    sending.pause = kDeliverAgain.Next(sending.pause);
    sending.unreached += sending.pause;
    auto pause = topic_.self.host.timer().afterDelay(ToKj(sending.pause));
    co_await pause;
  }
  sending.busy = false;
}

// The call leaves when the turns that have ended are safe.
kj::Promise<Payload> TopicPush::Send(const TopicSubscriber& to, uint64_t number) {
  const bool notice = number == kNotice;
  if (notice) number = to.notice_next;
  TopicMessage call = notice           ? MissedNotice(name_, to.notice, number)
                      : to.is_reader() ? Batch(number)
                                       : book_.At(number);
  const uint64_t lineage = topic_.self.shard.lineage();
  // A client answers a told call at once, but a reader's when it has handled the messages.
  ActorCall id{.caller = topic_.id(),
               .id = {to.serial ^ lineage << 48, number << 1 | notice},
               .told = !to.is_reader(),
               .repeats = true,
               .era = lineage,
               .number = number};
  absl::StrAppend(&id.caller.key, "\n", to.serial);  // It keeps one number for each caller.
  return topic_.origins.CallWithoutTurn({.actor = to.id,
                                         .interface_id = call.interface_id,
                                         .method_id = call.method_id,
                                         .id = std::move(id),
                                         .metadata = std::move(call.publisher)},
                                        std::move(call.params),
                                        topic_.self.Now() + kDeadlineDefault);
}

// Returns a call of TopicReader.deliver.
TopicMessage TopicPush::Batch(uint64_t from) const {
  size_t bytes = 0;
  uint64_t end = from;
  while (end < end_ && end - from < TopicWindow::kCalls && bytes < TopicWindow::kBytes)
    bytes += book_.At(end++).bytes();
  OutgoingMessage message(static_cast<unsigned>(bytes / sizeof(capnp::word) + 64));
  auto params = message.root().initAs<schema::TopicReader::DeliverParams>();
  params.setLog(book_.log());
  params.setFirst(from);
  auto messages = params.initMessages(static_cast<unsigned>(end - from));
  for (unsigned i = 0; i < messages.size(); ++i) WriteMessage(book_.At(from + i), messages[i]);
  return {capnp::typeId<schema::TopicReader>(), 0, message.Take()};
}

// Returns false if the call must be repeated.
bool TopicPush::OnOutcome(uint64_t serial, uint64_t number, Outcome<Payload>& outcome) {
  const TopicSubscriber* to = book_.Find(serial);
  if (to == nullptr || topic_.self.stopped) return true;
  if (outcome.ok()) {
    // A reader may ask for a message that is deleted, or not published yet.
    if (to->is_reader()) number = std::clamp(WantedNext(outcome.value()), number + 1, end_) - 1;
  } else if (const auto type = outcome.exception().getType(); type == kj::Exception::Type::FAILED) {
    log().Warning(
        "a subscriber failed to handle a message, and gets the next one",
        {{"topic", name_}, {"to", to->id.ToString()}, {"error", Words(outcome.exception())}});
  } else if (type != kj::Exception::Type::UNIMPLEMENTED || number != kNotice) {
    return false;
  }
  Sending& sending = sending_.at(serial);
  sending.pause = sending.unreached = absl::ZeroDuration();
  sending.noticed |= number == kNotice;
  sending.delivered = std::max(sending.delivered, number);
  on_progress_();
  return true;
}

uint64_t TopicPush::WantedNext(const Payload& results) const {
  try {
    capnp::FlatArrayMessageReader message(results.words());
    return message.getRoot<schema::TopicReader::DeliverResults>().getNext();
  } catch (const kj::Exception& error) {
    log().Warning("a reader's answer cannot be read", {{"topic", name_}, {"error", Words(error)}});
    return 0;
  }
}

}  // namespace troupe
