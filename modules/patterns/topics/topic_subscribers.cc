#include "troupe/patterns/topics/topic_subscribers.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/ref.h"

namespace troupe {

std::map<uint64_t, TopicSubscriber>::iterator TopicSubscribers::Find(const ActorId& id) {
  return std::ranges::find_if(by_serial, [&id](const auto& one) { return one.second.id == id; });
}

absl::StatusOr<uint64_t> TopicSubscribers::Subscribe(const Request& request, const TopicSpan& log,
                                                     size_t most) {
  const ListCaller& caller = request.caller;
  auto at = Find(request.id);
  if (at == by_serial.end()) {
    const size_t owned = std::ranges::count(by_serial, caller.owner,
                                            [](const auto& one) { return one.second.owner; });
    if (!caller.MayAdd(owned, most - std::min(most, by_serial.size()))) {
      return absl::ResourceExhaustedError(
          absl::StrCat(by_serial.size(), " have subscribed to the topic, and no more can",
                       by_serial.size() < most ? " through this caller" : ""));
    }
    const TopicSubscriber added{request.id, log.next, caller.owner, request.by, caller.is_client};
    at = by_serial.emplace(next_serial_++, added).first;
  }
  TopicSubscriber& subscriber = at->second;
  if (!caller.MayChange(subscriber.owner) &&
      (request.from != 0 || subscriber.owner != kProgramOwns))
    return absl::PermissionDeniedError(kEntryOfAnother);
  // An actor takes the entry over, or a client without rights could block it by coming first.
  if (!caller.is_client)
    subscriber = {.id = request.id, .next = subscriber.next, .window = subscriber.window};
  if (request.from != 0) subscriber.next = std::min(request.from, log.next);
  return std::max(subscriber.next, log.first);
}

absl::StatusOr<bool> TopicSubscribers::Unsubscribe(const ActorId& id, const ListCaller& caller) {
  const auto at = Find(id);
  if (at == by_serial.end()) return false;
  if (!caller.MayChange(at->second.owner)) return absl::PermissionDeniedError(kEntryOfAnother);
  by_serial.erase(at);
  return true;
}

void TopicSubscribers::Save(schema::TopicState::Builder out) const {
  out.setNextSerial(next_serial_);
  auto list = out.initSubscribers(static_cast<unsigned>(by_serial.size()));
  unsigned i = 0;
  for (const auto& [serial, subscriber] : by_serial) {
    auto one = list[i++];
    WriteActor(subscriber.id, one.initRef());
    one.setSerial(serial);
    one.setNext(subscriber.next);
    one.setOwner(subscriber.owner);
    one.setOnTrial(subscriber.on_trial);
    one.setToldBytes(subscriber.window.told_bytes);
    one.setConfirmedBytes(subscriber.window.confirmed_bytes);
    one.setAskedMs(absl::ToUnixMillis(subscriber.window.asked));
    one.setProbes(subscriber.window.probes);
    if (const auto count = static_cast<unsigned>(subscriber.by.entries().size()))
      EncodeMetadata(subscriber.by, one.initBy(count));
  }
}

void TopicSubscribers::Load(schema::TopicState::Reader in) {
  next_serial_ = in.getNextSerial();
  for (auto one : in.getSubscribers()) {
    by_serial[one.getSerial()] = {ReadActor(one.getRef()),
                                  one.getNext(),
                                  one.getOwner(),
                                  DecodeMetadata(one.getBy()),
                                  one.getOnTrial(),
                                  {one.getToldBytes(), one.getConfirmedBytes(),
                                   absl::FromUnixMillis(one.getAskedMs()), one.getProbes()}};
  }
}

}  // namespace troupe
