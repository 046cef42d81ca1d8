#include "troupe/http/feeds/topic_feed.h"

#include <algorithm>
#include <utility>

#include "troupe/actors/calls/known_fields.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/credentials.h"
#include "troupe/actors/who_calls.h"
#include "troupe/json/json_message.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kWokenAtOnce = 128;  // Each reader writes. The worker's other work goes between.
constexpr absl::Duration kFeedRestMax = absl::Seconds(10);  // The topic must not seem dead.

std::string UserAsJson(const CallMetadata& publisher) {
  const CallerInfo who = WhoCalls(publisher);
  return who.is_public ? QuotedJson(who.user) : std::string();
}

}  // namespace

class TopicFeed::Cursor final : public TopicCursor {
 public:
  Cursor(TopicFeed& feed, TopicPlace from, std::function<void()> wake)
      : feed_(feed), place_(from), wake_(std::move(wake)) {
    ++feed.cursors_;
    // The feed may lag behind the node from which the reader comes. Only an answer that is newer
    // than the reader shows where "now" is, or that a place is wrong.
    const auto& [cached_as, span] = feed.known_;
    if (cached_as != 0 && from.log == span.log && from.next != 0 && from.next <= span.next) return;
    needs_look_ = feed.looks_begun_ + 1;
    feed.Want(kLook);
  }

  ~Cursor() override {
    StopSleeping();
    if (--feed_.cursors_ > 0) return;
    feed_.shared_.left.insert(feed_.topic_);
    feed_.shared_.SweepSoon();
  }

  std::optional<TopicEvent> Next() override {
    StopSleeping();
    if (error_ != nullptr) return std::nullopt;
    if (!started_) return Start();
    // The cache may still have a message that the topic has deleted.
    if (place_.log != feed_.known_.span.log || feed_.Find(place_.next) == nullptr) {
      const auto [place, missed] = feed_.known_.span.Locate(place_);
      place_ = place;
      if (missed) return TopicEvent{.kind = Kind::kMissed, .place = place_, .missed = *missed};
    }
    const MessageCache::Message* const message = feed_.Find(place_.next);
    if (message == nullptr) return AwaitMessage();
    ++place_.next;
    if (message->method.empty())
      return TopicEvent{.kind = Kind::kMissed, .place = place_, .missed = 1};
    return TopicEvent{Kind::kMessage, place_, message->method, message->json, message->user};
  }

  void Wake() {
    StopSleeping();
    const auto wake = wake_;  // It may destroy this cursor.
    wake();
  }

 private:
  using Kind = TopicEvent::Kind;

  std::optional<TopicEvent> Start() {
    if (feed_.looks_ended_ < needs_look_) return Sleep(feed_.behind_);
    started_ = true;
    if (needs_look_ != 0) error_ = feed_.look_error_;
    if (error_) return TopicEvent{.kind = Kind::kFailed, .place = place_, .error = error_.get()};
    if (place_.next == 0) place_ = feed_.known_.span.end();
    return TopicEvent{Kind::kStart, place_};
  }

  std::nullopt_t AwaitMessage() {
    const TopicPlace end = feed_.end_;
    if (place_ == feed_.known_.span.end() || (place_.log == end.log && place_.next >= end.next))
      return Sleep(feed_.at_end_);
    feed_.Want(place_.next);
    return Sleep(feed_.behind_);
  }

  std::nullopt_t Sleep(Sleepers& among) {
    among_ = &among;
    entry_ = among.emplace_hint(among.end(), ++feed_.sleeps_, this);
    return std::nullopt;
  }
  void StopSleeping() {
    if (among_ != nullptr) std::exchange(among_, nullptr)->erase(entry_);
  }

  TopicFeed& feed_;
  TopicPlace place_;
  const std::function<void()> wake_;
  uint64_t needs_look_ = 0;
  bool started_ = false;
  std::shared_ptr<const kj::Exception> error_;
  Sleepers* among_ = nullptr;
  Sleepers::iterator entry_;
};

TopicFeed::TopicFeed(TopicFeeds::Shared& shared, const ActorId& topic)
    : shared_(shared),
      topic_(topic),
      reader_(shared.host, shared.calls.origin(), topic, {{kReadByNode, "true"}}),
      tasks_(shared.host.log(), "the feed of a topic failed") {}

std::unique_ptr<TopicCursor> TopicFeed::Follow(JsonCalls::SharedSchema language, TopicPlace from,
                                               std::function<void()> wake) {
  language_ = std::move(language);  // The newest.
  return std::make_unique<Cursor>(*this, from, std::move(wake));
}

bool TopicFeed::EndIfUnused() {
  if (cursors_ == 0) reader_.Cancel();
  return cursors_ == 0;
}

// ---- Reading

Task<void> TopicFeed::FollowEnd() {
  for (end_ = known_.span.end();;) {
    const Known when_asked = known_;
    ++shared_.reads;
    auto awaited = reader_.Await(end_);
    const TopicPage page = co_await awaited;
    end_ = Learn(when_asked, page) ? page.end() : known_.span.end();
    const absl::Duration rest = shared_.on_new_message ? NoteNew(page) : absl::ZeroDuration();
    auto woken = Wake(at_end_);
    co_await woken;
    if (rest == absl::ZeroDuration()) continue;
    auto pause = shared_.host.timer().afterDelay(ToKj(std::min(rest, kFeedRestMax)));
    co_await pause;
  }
}

absl::Duration TopicFeed::NoteNew(const TopicPage& page) {
  absl::Duration rest;
  for (size_t i = 0; i < page.owners.size(); ++i) {
    const MessageCache::Message* const message = Find(page.first + i);
    if (message != nullptr && page.owners[i] != 0)
      rest += shared_.on_new_message(topic_, page.owners[i], message->json.size());
  }
  return rest;
}

void TopicFeed::Want(uint64_t number) {
  wanted_.insert(number);
  if (std::exchange(fetching_, true)) return;
  tasks_.add(kj::evalLater([this] { return FetchWanted().AsPromise(); }));
}

// Goes through the log in rounds, so that one read serves many readers, and none waits for ever.
Task<void> TopicFeed::FetchWanted() {
  while (!wanted_.empty()) {
    std::set<uint64_t> round;
    round.swap(wanted_);
    for (const uint64_t number : round) {
      if (number != kLook && (number < known_.span.first || Find(number) != nullptr)) continue;
      auto fetched = Fetch(number);
      co_await fetched;
      auto woken = Wake(behind_);
      co_await woken;
    }
    auto woken = Wake(behind_);  // FollowEnd() may have brought what they wanted.
    co_await woken;
  }
  fetching_ = false;
}

Task<void> TopicFeed::Fetch(uint64_t number) {
  const Known when_asked = known_;
  const TopicPlace from{known_.span.log, number};
  ++shared_.reads;
  looks_begun_ += number == kLook;
  auto read = reader_.Read(from);
  auto page = co_await Settled(read);
  if (page.ok() && !Learn(when_asked, page.value())) co_return Want(number);
  if (page.ok() && when_asked.cached_as == 0) tasks_.add(FollowEnd().AsPromise());
  if (number == kLook) {
    looks_ended_ = looks_begun_;
    look_error_ = page.ok() ? nullptr : std::make_shared<kj::Exception>(page.error());
  } else if (!page.ok()) {
    auto pause = shared_.host.timer().afterDelay(1 * kj::SECONDS);
    co_await pause;
  }
}

// Returns false if the other call has shown a new log meanwhile, so that this page may be older.
bool TopicFeed::Learn(const Known& when_asked, const TopicPage& page) {
  if (when_asked.cached_as != known_.cached_as) return false;
  TopicSpan& span = known_.span;
  const bool set_back = page.span.next < when_asked.span.next;  // By a restore.
  if (known_.cached_as == 0 || page.span.log != span.log || set_back)
    known_ = {shared_.cache.NewLog(), page.span};
  span.first = std::max(span.first, page.span.first);
  span.next = std::max(span.next, page.span.next);
  if (page.messages.empty()) return true;
  shared_.TrimCache();  // First, so that the readers get this page.
  const absl::Time now = shared_.host.clock().Now();
  for (uint64_t number = page.first; const TopicMessage& message : page.messages) {
    if (!Find(number)) shared_.cache.Add({known_.cached_as, number}, Convert(message), now);
    ++number;
  }
  shared_.SweepSoon();
  return true;
}

// Readers miss a message whose method or fields only newer programs know, or that does not fit its
// method.
MessageCache::Message TopicFeed::Convert(const TopicMessage& message) {
  const auto* method = language_->Find(message.interface_id, message.method_id);
  const SharedMap map = shared_.calls.map();
  if (method == nullptr || map == nullptr) return {};
  if (KnownFields(method->schema.getParamType()).FindUnknown(message.params)) return {};
  try {
    IncomingMessage params(message.params, shared_.calls.origin());
    std::string json =
        ToJson(params.root().getAs<capnp::DynamicStruct>(method->schema.getParamType()), *map,
               *method->plans);
    return {method->name, std::move(json), UserAsJson(message.publisher)};
  } catch (const kj::Exception&) {
    return {};
  }
}

const MessageCache::Message* TopicFeed::Find(uint64_t number) const {
  return shared_.cache.Find({known_.cached_as, number});
}

Task<void> TopicFeed::Wake(Sleepers& sleepers) {
  const uint64_t last = sleeps_;
  for (size_t woken = 1; !sleepers.empty() && sleepers.begin()->first <= last; ++woken) {
    try {
      sleepers.begin()->second->Wake();
    } catch (const kj::Exception& error) {
      tasks_.add(kj::cp(error));  // Is logged. The other readers go on.
    }
    if (woken % kWokenAtOnce != 0) continue;
    auto pause = shared_.host.timer().afterDelay(0 * kj::SECONDS);
    co_await pause;
  }
}

}  // namespace troupe
