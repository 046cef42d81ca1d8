#include "troupe/http/feeds/topic_events.h"

#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kQuietLimit = absl::Seconds(15);  // Proxies close silent connections.
constexpr absl::Duration kJudgeAgainAfter = absl::Seconds(5);
constexpr size_t kEventBytesAtOnce = 16 << 10;  // About. A slow reader holds no more.

// The start is only an id, with which a client can go on at another node before the first message.
void AppendEvent(const TopicEvent& event, std::string& out) {
  using enum TopicEvent::Kind;
  if (event.kind == kFailed) Throw(kj::cp(*event.error));
  absl::StrAppend(&out, "id: ", event.PlaceText());
  if (event.kind == kMissed)
    absl::StrAppend(&out, "\nevent: missed\ndata: {\"count\":", event.missed, "}");
  if (!event.user.empty()) out.append("\nuser: ").append(event.user);
  if (event.kind == kMessage)
    out.append("\nevent: ").append(event.method).append("\ndata: ").append(event.json);
  out += "\n\n";
}

}  // namespace

kj::Promise<void> TopicEvents::AskJudge() {
  judged_ = host_.clock().Now();
  return judge_();
}

Task<void> TopicEvents::Begin(Follow follow) {
  auto judged = AskJudge();
  co_await judged;
  cursor_ = follow([this] {
    if (woken_.get() != nullptr) woken_->fulfill();
  });
  while (text_.empty()) {  // The feed has a deadline.
    auto filled = Fill();
    co_await filled;
  }
}

Task<std::string> TopicEvents::Gather() {
  auto filled = Fill();
  co_await filled;
  if (text_.empty()) co_return ":\n\n";
  if (host_.clock().Now() - judged_ > kJudgeAgainAfter) {
    auto judged = AskJudge();
    co_await judged;
  }
  co_return std::exchange(text_, std::string());
}

Task<void> TopicEvents::Fill() {
  const kj::TimePoint until = host_.timer().now() + ToKj(kQuietLimit);
  for (;;) {
    while (text_.size() < kEventBytesAtOnce) {
      const auto event = cursor_->Next();
      if (!event) break;
      AppendEvent(*event, text_);
    }
    if (!text_.empty() || host_.timer().now() >= until) co_return;
    auto wake = kj::newPromiseAndFulfiller<void>();
    woken_ = kj::mv(wake.fulfiller);
    auto woken = wake.promise.exclusiveJoin(host_.timer().atTime(until));
    co_await woken;
  }
}

}  // namespace troupe
