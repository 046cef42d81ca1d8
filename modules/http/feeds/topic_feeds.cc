#include "troupe/http/feeds/topic_feeds.h"

#include <utility>

#include "troupe/http/feeds/topic_feed.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kSweepFeedsAfter = absl::Seconds(1);
constexpr size_t kFeedsSweptAtOnce = 64;                 // Each makes a call.
constexpr absl::Duration kCachedFor = absl::Seconds(5);  // Readers of a dead node come sooner.

}  // namespace

void TopicFeeds::Shared::TrimCache() { cache.Trim(bytes_max, host.clock().Now() - kCachedFor); }

void TopicFeeds::Shared::SweepSoon() {
  if (std::exchange(sweeps, true)) return;
  tasks.add(host.timer().afterDelay(ToKj(kSweepFeedsAfter)).then([this] { return Sweep(); }));
}

kj::Promise<void> TopicFeeds::Shared::Sweep() {
  for (size_t i = 0; i < kFeedsSweptAtOnce && !left.empty(); ++i) {
    const auto topic = left.extract(left.begin());
    if (feeds.at(topic.value())->EndIfUnused()) feeds.erase(topic.value());
  }
  if (!left.empty())
    return host.timer().afterDelay(1 * kj::MILLISECONDS).then([this] { return Sweep(); });
  sweeps = false;
  TrimCache();
  if (cache.bytes() > 0) SweepSoon();
  return kj::READY_NOW;
}

TopicFeeds::TopicFeeds(Host& host, JsonCalls& calls, size_t bytes_max, size_t feeds_max)
    : shared_(new Shared{host, calls, bytes_max, feeds_max}) {}
TopicFeeds::~TopicFeeds() noexcept(false) = default;

std::unique_ptr<TopicCursor> TopicFeeds::Follow(uint64_t language_id,
                                                JsonCalls::SharedSchema language,
                                                std::string_view name, TopicPlace from,
                                                std::function<void()> wake) {
  const ActorId id{capnp::typeId<schema::Topic>(), NamedKey("topic", name, language_id)};
  if (shared_->feeds.size() >= shared_->feeds_max && !shared_->feeds.contains(id))
    Throw(Overloaded("this node reads too many topics; subscribe later"));
  auto& [topic, feed] = *shared_->feeds.try_emplace(id).first;
  if (!feed) feed.emplace(*shared_, topic);
  return feed->Follow(std::move(language), from, std::move(wake));
}

void TopicFeeds::OnNewMessage(Note note) { shared_->on_new_message = std::move(note); }

TopicFeeds::Counts TopicFeeds::counts() const {
  return {shared_->feeds.size(), shared_->cache.bytes(), shared_->reads};
}

}  // namespace troupe
