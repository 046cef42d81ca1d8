#include "troupe/patterns/topics/topic_reader.h"

#include <utility>

#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/calls/wait_method.h"
#include "troupe/actors/credentials.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/topic_message.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/hashed_id.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr Backoff kReadTopicAgain{absl::Milliseconds(20), absl::Seconds(1)};

TopicPage DecodeTopicPage(const Payload& results) {
  capnp::FlatArrayMessageReader message(results.words());
  const auto in = message.getRoot<schema::Topic::ReadResults>();
  TopicPage page{SpanIn(in), in.getFirst(), {}};
  for (auto one : in.getMessages()) {
    TopicMessage& out = page.messages.emplace_back(ReadMessage(one));
    page.owners.push_back(one.getOwner());
    const auto user = one.getUser();
    if (user.size() > 0) out.publisher = out.publisher.With(kUser, {user.begin(), user.size()});
  }
  return page;
}

bool IsFinalForReader(const kj::Exception& error) {
  return error.getType() == kj::Exception::Type::FAILED ||
         error.getType() == kj::Exception::Type::UNIMPLEMENTED;
}

void WarnOfTopic(const Log& log, const ActorId& topic, const kj::Exception& error) {
  log.Warning("a topic cannot be read for now",
              {{"topic", std::string(NameInKey(topic.key))}, {"error", Words(error)}});
}

}  // namespace

uint64_t HashOfOwner(std::string_view owner) { return owner.empty() ? 0 : HashedId(owner).lo; }

TopicReader::TopicReader(Host& host, kj::Own<CallOrigin> origin, ActorId topic,
                         CallMetadata metadata)
    : host_(host),
      origin_(kj::mv(origin)),
      topic_(std::move(topic)),
      metadata_(std::move(metadata)),
      id_(host.RandomId().lo) {}

kj::Promise<TopicPage> TopicReader::Ask(TopicPlace from, absl::Duration wait) {
  OutgoingMessage message;
  auto params = message.root().initAs<schema::TopicWait>();
  params.setLog(from.log);
  params.setFrom(from.next);
  params.setReader(id_);
  return origin_
      ->Call(topic_, kActivationInterface, kWaitMethod, Payload::Copy(message.Take().words()),
             {.deadline = kDeadlineWithoutWait + wait, .metadata = metadata_})
      .then([](Payload&& results) { return DecodeTopicPage(results); });
}

Task<TopicPage> TopicReader::Read(TopicPlace from) {
  const absl::Time last = host_.clock().Now() + kDeadlineDefault - kDeadlineWithoutWait;
  for (uint64_t failures = 0;; ++failures) {
    auto asked = Ask(from, absl::ZeroDuration());
    auto page = co_await Settled(asked);
    if (page.ok() || IsFinalForReader(page.error()) || host_.clock().Now() >= last)
      co_return std::move(page).value();
    auto pause = host_.timer().afterDelay(ToKj(kReadTopicAgain.Doubled(failures)));
    co_await pause;
  }
}

Task<TopicPage> TopicReader::Await(TopicPlace from) {
  // Readers that have begun together do not ask again together.
  const absl::Duration wait = kTopicWaitMax - absl::Milliseconds(id_ % 15000);
  absl::Duration pause;
  for (bool warned = false;;) {
    const absl::Time began = host_.clock().Now();
    waits_ = true;
    auto asked = Ask(from, wait);
    auto page = co_await Settled(asked);
    waits_ = false;
    if (page.ok() && page.value().span.end() != from) co_return std::move(page).value();
    if (!page.ok() && IsFinalForReader(page.error()) && !std::exchange(warned, true))
      WarnOfTopic(host_.log(), topic_, page.error());
    // A node that has no room for waiting calls answers at once. The reader then polls, and pauses
    // even if the answer was slow.
    const bool has_waited = host_.clock().Now() - began > kDeadlineWithoutWait;
    pause = has_waited ? absl::ZeroDuration() : kReadTopicAgain.Next(pause);
    auto paused = host_.timer().afterDelay(ToKj(pause));
    co_await paused;
  }
}

void TopicReader::Cancel() {
  if (!std::exchange(waits_, false)) return;
  OutgoingMessage message;
  auto params = message.root().initAs<schema::TopicWait>();
  params.setReader(id_);
  params.setCancel(true);
  auto sent = origin_->Call(topic_, kActivationInterface, kWaitMethod, message.Take(),
                            {.deadline = kDeadlineWithoutWait, .metadata = metadata_});
}

}  // namespace troupe
