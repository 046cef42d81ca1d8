#include "troupe/membership/links/silent_links.h"

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr absl::Duration kTold = absl::Minutes(1);
// Links that stop within this time are one incident, which is told only for as long again.
constexpr absl::Duration kIncident = absl::Seconds(10);

}  // namespace

void SilentLinks::Add(absl::Time now, const std::string& node) {
  std::erase_if(of_node_, [now](const auto& entry) { return now - entry.second.last > kTold; });
  auto& entry = of_node_[node];
  if (entry.count++ == 0) entry.first = now;
  entry.last = now;
}

std::string SilentLinks::Tell(absl::Time now) const {
  std::string text;
  for (const auto& [node, entry] : of_node_) {
    if (now - entry.last > (entry.last - entry.first > kIncident ? kTold : kIncident)) continue;
    absl::StrAppend(
        &text, text.empty() ? "connections stopped carrying anything and were replaced: " : ", ",
        entry.count, " with ", node, " (the last ",
        absl::FormatDuration(absl::Floor(now - entry.last, absl::Seconds(1)) + absl::Seconds(1)),
        " ago)");
  }
  if (!text.empty()) {
    absl::StrAppend(
        &text,
        "; either a process was paused, or a firewall or NAT between the nodes forgets them");
  }
  return text;
}

}  // namespace troupe
