#include "troupe/http/server/topic_feed.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/ref.h"
#include "troupe/http/json/json_message.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kAskAgain = absl::Milliseconds(50);
constexpr int64_t kQuestionsPerSecond = 5000;  // About, for all feeds of a worker together.
constexpr absl::Duration kQuietLimit = absl::Seconds(15);
constexpr size_t kFeedBytesMax = 1 << 20;

std::string EventText(const TopicPlace& place, std::string_view name, std::string_view data) {
  return absl::StrCat("id: ", place.log, "-", place.next, "\nevent: ", std::string(name),
                      "\ndata: ", std::string(data), "\n\n");
}

}  // namespace

TopicFeed::TopicFeed(Host& host, JsonCalls& calls, size_t& active, ActorId topic,
                     JsonCalls::SharedSchema language, CallOptions options)
    : host_(host),
      calls_(calls),
      active_(active),
      topic_(std::move(topic)),
      language_(std::move(language)),
      options_(std::move(options)) {}
TopicFeed::~TopicFeed() noexcept(false) = default;

// Asks the topic for its messages, beginning at the position `from`.
kj::Promise<TopicFeed::Part> TopicFeed::Ask(TopicPlace from) {
  auto request = ReferTo(calls_.origin(), topic_, options_).castAs<schema::Topic>().readRequest();
  request.setLog(from.log);
  request.setFrom(from.next);
  return request.send().then([this, from](auto&& results) {
    const SharedMap map = calls_.map();
    Part out{{results.getLog(), results.getFirst()}, 0, {}};
    const bool same = from.log == results.getLog();
    if (same && from.next != 0 && from.next < out.place.next) {
      out.missed = out.place.next - from.next;
    }
    for (auto message : results.getMessages()) {
      const TopicPlace place = out.place;
      ++out.place.next;
      const auto* method = language_->Find(message.getInterface(), message.getMethod());
      if (method == nullptr) continue;  // Only newer programs know this message.
      const auto bytes = message.getParams();
      const auto words = kj::arrayPtr(reinterpret_cast<const capnp::word*>(bytes.begin()),
                                      bytes.size() / sizeof(capnp::word));
      IncomingMessage params(Payload::Copy(words), calls_.origin());
      const auto json =
          ToJson(params.root().getAs<capnp::DynamicStruct>(method->schema.getParamType()), *map);
      out.events.push_back({place.next, EventText(place, method->name, json)});
    }
    return out;
  });
}

kj::Promise<TopicNews> TopicFeed::Read(TopicPlace from) {
  return Ask(from).then([](Part&& part) {
    TopicNews news{part.place, {}};
    if (part.missed > 0) {
      const Json missed = Json::Object({{"count", part.missed}});
      absl::StrAppend(&news.events, "event: missed\ndata: ", missed.text(), "\n\n");
    }
    for (const auto& event : part.events) news.events += event.text;
    return news;
  });
}

kj::Promise<TopicNews> TopicFeed::Await(TopicPlace from) {
  if (place_.next == 0) place_ = from;  // This is the first client of the feed.
  if (from.log != place_.log) {
    // The client and this feed are reading different logs: the topic has started a new message log
    // (TopicState in topic.capnp), and one of the two is still in the old one. The feed's cached
    // messages do not help then, so ask the topic for this client alone, after a pause.
    return host_.timer().afterDelay(ToKj(kAskAgain)).then([this, from] { return Read(from); });
  }
  if (from.next < place_.next) {
    if (events_.empty() || from.next < events_.front().number) return Read(from);
    TopicNews news{place_, {}};
    for (const auto& event : events_) {
      if (event.number >= from.next) news.events += event.text;
    }
    return news;
  }
  if (!watching_ && from.next > place_.next) {
    events_.clear();
    bytes_ = 0;
    place_ = from;
  }
  auto paf = kj::newPromiseAndFulfiller<void>();
  waiting_.push_back(kj::mv(paf.fulfiller));
  if (!watching_) {
    watching_ = true;
    watch_ = Watch().AsPromise().eagerlyEvaluate(nullptr);
  }
  auto quiet = host_.timer().afterDelay(ToKj(kQuietLimit)).then([from] {
    return TopicNews{from, {}};
  });
  return paf.promise.then([this, from] { return Await(from); }).exclusiveJoin(kj::mv(quiet));
}

// Asks for news until nobody waits any more.
Task<void> TopicFeed::Watch() {
  ++active_;
  KJ_DEFER({
    watching_ = false;
    --active_;
  });
  while (std::erase_if(waiting_, [](auto& one) { return !one->isWaiting(); }), !waiting_.empty()) {
    auto asked = Ask(place_);
    auto part = co_await Settled(asked);
    if (part.ok() && !part.value().events.empty()) {
      Keep(kj::mv(part.value()));
      continue;
    }
    if (part.ok()) place_ = part.value().place;
    const auto fair = absl::Seconds(1) * static_cast<int64_t>(active_) / kQuestionsPerSecond;
    auto pause = host_.timer().afterDelay(ToKj(std::max(kAskAgain, fair)));
    co_await pause;
  }
}

void TopicFeed::Keep(Part part) {
  if (part.place.log != place_.log || part.missed > 0) {
    events_.clear();
    bytes_ = 0;
  }
  place_ = part.place;
  for (auto& event : part.events) {
    bytes_ += event.text.size();
    events_.push_back(std::move(event));
  }
  while (bytes_ > kFeedBytesMax && events_.size() > 1) {
    bytes_ -= events_.front().text.size();
    events_.pop_front();
  }
  for (auto& one : std::exchange(waiting_, {})) one->fulfill();
}

}  // namespace troupe
