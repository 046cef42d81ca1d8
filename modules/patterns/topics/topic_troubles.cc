#include "troupe/patterns/topics/topic_troubles.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/actors/node/status_of_node.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr absl::Duration kGapShownFor = absl::Hours(1);  // As long as a failed one-way call.

}  // namespace

void TopicTroubles::NoteHeldUp(const std::string& topic, Slowest slowest) {
  const std::lock_guard lock(mutex_);
  held_up_[topic] = std::move(slowest);
}

void TopicTroubles::NoteFree(const std::string& topic) {
  const std::lock_guard lock(mutex_);
  held_up_.erase(topic);
}

void TopicTroubles::NoteGap(Host& host, const std::string& topic, const std::string& subscriber,
                            uint64_t count) {
  const std::lock_guard lock(mutex_);
  missed_ += count;
  last_gap_ = absl::StrCat(subscriber, " from ", topic);
  last_gap_at_ = host.clock().Now();
  const auto held_back = gap_warnings_.Admit(last_gap_at_);
  if (!held_back) return;
  host.log().Warning(
      "a subscriber has missed messages",
      {{"topic", topic}, {"subscriber", subscriber}, {"count", count}, {"not_logged", *held_back}});
}

void TopicTroubles::AddStatus(StatusOfNode& status) const {
  const std::lock_guard lock(mutex_);
  std::vector<std::string> notices;
  if (!held_up_.empty()) {
    const auto& [topic, slowest] =
        *std::ranges::max_element(held_up_, {}, [](const auto& one) { return one.second.behind; });
    std::string& text = notices.emplace_back(
        absl::StrCat(topic, " slows its publishers, because its subscriber ", slowest.subscriber,
                     " is ", slowest.behind, " messages behind"));
    if (slowest.others > 0)
      absl::StrAppend(&text, ", and ", slowest.others, " more are far behind");
    absl::StrAppend(&text, ": see `troupe subscribers` and `troupe unsubscribe`");
    if (held_up_.size() > 1) absl::StrAppend(&text, " (", held_up_.size(), " topics are held up)");
  }
  if (status.now - last_gap_at_ < kGapShownFor) {
    notices.push_back(absl::StrCat("subscribers have missed ", missed_,
                                   " messages of topics since this node started, the last by ",
                                   last_gap_));
  }
  if (notices.empty()) return;
  const std::string before = status.frame.asReader().getNotice().cStr();
  status.frame.setNotice(
      absl::StrCat(before, before.empty() ? "" : ". ", Printable(absl::StrJoin(notices, ". ")))
          .c_str());
}

void TopicTroubles::AddMetrics(MetricsText& out) const {
  const std::lock_guard lock(mutex_);
  out.Add("troupe_topics_held_up", "gauge",
          "Topics on this node that slow their publishers, because a subscriber is far behind.",
          static_cast<double>(held_up_.size()));
  out.Add("troupe_topic_messages_missed_total", "counter",
          "Messages that subscribed actors have missed, counted once for each actor.",
          static_cast<double>(missed_));
}

}  // namespace troupe
