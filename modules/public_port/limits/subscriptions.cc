#include "troupe/public_port/limits/subscriptions.h"

#include <utility>

#include "absl/hash/hash.h"
#include "troupe/http/feeds/topic_feeds.h"

namespace troupe {
namespace {

constexpr size_t kSubscriptionBytes = 4 << 10;  // With the longest key. Most take half as much.
// For each one, a rule may ask an actor every few seconds, which no rate counts.
constexpr size_t kSubscriptionsOfOwnerMax = 8192;
// Each topic needs a feed, which costs much more than a further reader of it.
constexpr size_t kTopicsOfOwnerMax = 1024;
// A feed ends a second after its last reader, so eviction has to begin before all are taken.
constexpr size_t kReadTopicsMax = TopicFeeds::kFeedsMax - TopicFeeds::kFeedsMax / 8;
// Writing a message takes about a tenth of the time of a request.
constexpr int kReadsPerRequest = 10;

Refusal TooManySubscriptions(PublicReason reason) {
  return {reason, "this user or address has too many subscriptions and presences; try again later"};
}

}  // namespace

Subscriptions::TopicId Subscriptions::IdOf(uint64_t language, std::string_view name) {
  return absl::HashOf(language, name);
}

Subscriptions::Entry::Entry(Subscriptions& all, const Owner& owner, std::optional<TopicId> topic,
                            std::function<void(const Refusal&)> evict)
    : all_(all),
      topic_(topic),
      share_(all.shares_, owner, 1, [evict = std::move(evict)](Shares::Cause) {
        evict(TooManySubscriptions(PublicReason::kSubscriptionsFull));
      }) {
  const OwnerId id = absl::HashOf(owner.text());
  if (topic_ && ++all_.readers_[*topic_][id] == 1) ++all_.topics_[id];
}

Subscriptions::Entry::~Entry() {
  if (!topic_) return;
  const OwnerId id = absl::HashOf(share_.owner().text());
  auto& readers = all_.readers_.at(*topic_);
  if (--readers.at(id) > 0) return;
  readers.erase(id);
  if (readers.empty()) all_.readers_.erase(*topic_);
  if (--all_.topics_.at(id) == 0) all_.topics_.erase(id);
}

std::optional<Refusal> Subscriptions::MakeRoom(const Owner& owner, std::optional<TopicId> topic,
                                               size_t memory_bytes) {
  if (shares_.HeldBy(owner) >= kSubscriptionsOfOwnerMax)
    return TooManySubscriptions(PublicReason::kSubscriptions);
  bool is_full = shares_.total() >= memory_bytes / kSubscriptionBytes;
  if (topic) {
    const OwnerId id = absl::HashOf(owner.text());
    const auto readers = readers_.find(*topic);
    const bool reads_it = readers != readers_.end() && readers->second.contains(id);
    if (!reads_it && topics_.contains(id) && topics_.at(id) >= kTopicsOfOwnerMax)
      return TooManySubscriptions(PublicReason::kSubscriptions);
    is_full |= readers == readers_.end() && readers_.size() >= kReadTopicsMax;
  }
  if (!is_full) return std::nullopt;
  if (!shares_.AnotherHasMore(owner, 1))
    return TooManySubscriptions(PublicReason::kSubscriptionsFull);
  shares_.EvictFromLargest();
  return std::nullopt;
}

size_t Subscriptions::CountReaders(TopicId topic) const {
  const auto readers = readers_.find(topic);
  return readers == readers_.end() ? 0 : readers->second.size();
}

Rate Subscriptions::ReadRateOf(const Owner& owner) const {
  Rate rate = limits_.RateOf(owner);
  rate.each /= kReadsPerRequest;
  return rate;
}

absl::Duration Subscriptions::WaitToRead(absl::Time now, const Owner& owner) {
  const absl::Duration wait = reads_.Wait(now, owner.text(), ReadRateOf(owner));
  if (wait > absl::ZeroDuration()) {
    refusals_.Note({owner.is_user() ? PublicReason::kUserRate : PublicReason::kAddressRate,
                    "the messages of its topics come faster than this owner may read them"},
                   {owner.user(), owner.address()});
  }
  return wait;
}

void Subscriptions::ChargeRead(absl::Time now, const Owner& owner, size_t messages, size_t bytes) {
  reads_.Charge(now, owner.text(), ReadRateOf(owner), messages + PublicLimits::CostOf(bytes) - 1);
}

}  // namespace troupe
