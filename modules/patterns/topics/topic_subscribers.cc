#include "troupe/patterns/topics/topic_subscribers.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/ref.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/small_message.h"

namespace troupe {
namespace {

// Far above the numbers of messages, which are rows of the same table.
constexpr uint64_t kSubscribersRow = uint64_t{1} << 55;
uint64_t RowOfProgress(uint32_t slot) { return kSubscribersRow + 1 + 2 * uint64_t{slot}; }
uint64_t RowOfWho(uint32_t slot) { return RowOfProgress(slot) + 1; }

template <Flat T>
std::optional<T> ReadFlatRow(const Rows& rows, uint64_t number) {
  const Row row = rows.Read(number);
  if (row == nullptr) return std::nullopt;
  std::string_view bytes = *row;
  T value;
  KJ_REQUIRE(TakeFlat(bytes, value), "a topic's subscribers are damaged");
  return value;
}

void WriteFlatRow(Rows& rows, uint64_t number, const Flat auto& value) {
  std::string bytes;
  AppendFlat(value, bytes);
  rows.Write(number, std::move(bytes));
}

}  // namespace

TopicSubscribers::Who TopicSubscribers::Who::Read(schema::TopicSubscriberRow::Reader in) {
  return {ReadActor(in.getRef()), DecodeMetadata(in.getBy())};
}

void TopicSubscribers::Who::Write(schema::TopicSubscriberRow::Builder out) const {
  WriteActor(id, out.initRef());
  if (const auto count = static_cast<unsigned>(by.entries().size()))
    EncodeMetadata(by, out.initBy(count));
}

TopicSubscribers::Head TopicSubscribers::ReadHead() const {
  const Head head = ReadFlatRow<Head>(rows_, kSubscribersRow).value_or(Head());
  KJ_REQUIRE(head.slots <= 2 * kTopicLargest.subscribers_max, "a topic's subscribers are damaged");
  return head;
}

void TopicSubscribers::WriteHead(const Head& head) {
  head.count == 0 ? rows_.Delete(kSubscribersRow) : WriteFlatRow(rows_, kSubscribersRow, head);
}

std::optional<TopicSubscriber> TopicSubscribers::At(uint32_t slot) const {
  return ReadFlatRow<TopicSubscriber>(rows_, RowOfProgress(slot));
}

std::vector<TopicSubscriber> TopicSubscribers::List() const {
  const Head head = ReadHead();
  std::vector<TopicSubscriber> all;
  all.reserve(head.slots);
  for (uint32_t slot = 0; slot < head.slots; ++slot) {
    if (const auto one = At(slot)) all.push_back(*one);
  }
  return all;
}

std::optional<TopicSubscriber> TopicSubscribers::Find(const ActorId& id) const {
  const uint64_t hash = ActorKeyHash(id);
  for (const TopicSubscriber& one : List()) {
    if (one.id_hash == hash && WhoIs(one).id == id) return one;
  }
  return std::nullopt;
}

TopicSubscribers::Who TopicSubscribers::WhoIs(const TopicSubscriber& subscriber) const {
  const Row row = rows_.Read(RowOfWho(subscriber.slot));
  KJ_REQUIRE(row != nullptr, "a topic's subscribers are damaged");
  const auto words = CopyWords(*row);
  capnp::FlatArrayMessageReader reader(words);
  return Who::Read(reader.getRoot<schema::TopicSubscriberRow>());
}

void TopicSubscribers::WriteWho(uint32_t slot, const Who& who) {
  SmallMessage builder;
  who.Write(builder.initRoot<schema::TopicSubscriberRow>());
  rows_.Write(RowOfWho(slot), std::string(Payload::Of(builder).bytes()));
}

absl::StatusOr<uint64_t> TopicSubscribers::Subscribe(const Request& request, const TopicSpan& log,
                                                     size_t most) {
  const ListCaller& caller = request.caller;
  std::optional<TopicSubscriber> one = Find(request.who.id);
  if (!one) {
    const std::vector<TopicSubscriber> all = List();
    const size_t owned = std::ranges::count(all, caller.owner, &TopicSubscriber::owner);
    if (!caller.MayAdd(owned, most - std::min(most, all.size()))) {
      return absl::ResourceExhaustedError(
          absl::StrCat(all.size(), " have subscribed to the topic, and no more can",
                       all.size() < most ? " through this caller" : ""));
    }
    one = {.may_hold = request.may_hold,
           .on_trial = caller.is_client,
           .serial = request.serial,
           .owner = caller.owner,
           .next = log.next};
    Add(request.who, *one);
  } else if (!caller.is_client) {
    // An actor takes the entry over, or a client without rights could block it by coming first.
    one->owner = kProgramOwns;
    one->may_hold = true;
    one->on_trial = false;
    WriteWho(one->slot, request.who);
  } else if (!caller.MayChange(one->owner) && (request.from != 0 || one->owner != kProgramOwns)) {
    return absl::PermissionDeniedError(kEntryOfAnother);
  }
  if (request.from != 0) {
    one->next = std::clamp(request.from, log.first, log.next);
    one->gap = log.first - std::min(request.from, log.first);
  }
  Update(*one);
  if (one->may_hold) SetNeeded(std::min(needed(), one->next));
  return std::max(one->next, log.first);
}

void TopicSubscribers::Add(const Who& who, TopicSubscriber& subscriber) {
  Head head = ReadHead();
  subscriber.slot = head.count == head.slots ? head.slots : 0;
  while (At(subscriber.slot)) ++subscriber.slot;
  subscriber.id_hash = ActorKeyHash(who.id);
  ++head.count;
  head.slots = std::max(head.slots, subscriber.slot + 1);
  if (subscriber.may_hold) head.needed = std::min(head.needed, subscriber.next);
  WriteHead(head);
  WriteWho(subscriber.slot, who);
  Update(subscriber);
}

void TopicSubscribers::Update(const TopicSubscriber& subscriber) {
  WriteFlatRow(rows_, RowOfProgress(subscriber.slot), subscriber);
}

void TopicSubscribers::Remove(const TopicSubscriber& subscriber) {
  rows_.Delete(RowOfProgress(subscriber.slot));
  rows_.Delete(RowOfWho(subscriber.slot));
  Head head = ReadHead();
  --head.count;
  WriteHead(head);
}

void TopicSubscribers::Erase() {
  for (const TopicSubscriber& one : List()) Remove(one);
}

void TopicSubscribers::SetNeeded(uint64_t number) {
  Head head = ReadHead();
  if (std::exchange(head.needed, number) != number) WriteHead(head);
}

// Abseil converts the infinite times to the smallest and largest number.
WakeTime TopicSubscribers::next_delivery() const {
  const Head head = ReadHead();
  if (head.deliver_at_ms == INT64_MAX) return {};
  if (head.deliver_at_ms == INT64_MIN) return WakeTime::AtOnce();
  return {absl::FromUnixMillis(head.deliver_at_ms), absl::FromUnixMillis(head.reckoned_ms)};
}

void TopicSubscribers::DeliverAt(WakeTime time) {
  if (time == next_delivery()) return;
  Head head = ReadHead();
  head.deliver_at_ms = absl::ToUnixMillis(time.at);
  head.reckoned_ms = absl::ToUnixMillis(time.reckoned);
  WriteHead(head);
}

}  // namespace troupe
