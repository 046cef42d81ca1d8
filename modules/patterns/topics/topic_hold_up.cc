#include "troupe/patterns/topics/topic_hold_up.h"

#include <utility>

#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kHoldUpLasts = absl::Seconds(3);

}  // namespace

TopicPressure PressureOf(TopicLog::Backlog backlog, const TopicOptions& options) {
  if (backlog.weight() >= 2 * options.backlog_bytes) return TopicPressure::kFlooded;
  return backlog.weight() >= options.backlog_bytes ? TopicPressure::kHeldUp : TopicPressure::kNone;
}

void TopicHoldUp::Set(TopicPressure pressure, std::vector<Congestion::Place> subscribers,
                      TopicTroubles::Slowest slowest) {
  const bool begins = places_.empty();
  places_ = std::move(subscribers);
  places_.push_back(PlaceOfPublishing(topic_.id));
  if (pressure == TopicPressure::kFlooded) places_.push_back(Congestion::OfFlood(places_.back()));
  until_ = topic_.Now() + kHoldUpLasts;
  if (troubles_ != nullptr) troubles_->NoteHeldUp(topic_.Name(), std::move(slowest));
  if (!begins) return;
  Announce();
  repeating_ = Repeat().eagerlyEvaluate(nullptr);
}

void TopicHoldUp::Clear() {
  Withdraw();
  repeating_ = nullptr;
}

void TopicHoldUp::Announce() {
  const absl::Time now = topic_.Now();
  for (const Congestion::Place place : places_) topic_.worker.congestion().Note(now, place);
}

kj::Promise<void> TopicHoldUp::Repeat() {
  return topic_.host.timer().afterDelay(ToKj(kCongestionEvery)).then([this]() -> kj::Promise<void> {
    if (topic_.stopped || topic_.Now() >= until_) {
      Withdraw();
      return kj::READY_NOW;
    }
    Announce();
    return Repeat();
  });
}

// The workers forget a congestion by themselves.
void TopicHoldUp::Withdraw() {
  if (!std::exchange(places_, {}).empty() && troubles_ != nullptr)
    troubles_->NoteFree(topic_.Name());
}

}  // namespace troupe
