#include "troupe/membership/service/silent_links.h"

#include "absl/strings/str_cat.h"

namespace troupe {
namespace {

constexpr absl::Duration kTold = absl::Minutes(1);

}  // namespace

void SilentLinks::Add(absl::Time now, const std::string& node) {
  std::erase_if(of_node_, [now](const auto& entry) { return now - entry.second.last > kTold; });
  auto& entry = of_node_[node];
  ++entry.count;
  entry.last = now;
}

std::string SilentLinks::Tell(absl::Time now) const {
  std::string text;
  for (const auto& [node, entry] : of_node_) {
    if (now - entry.last > kTold) continue;
    absl::StrAppend(
        &text, text.empty() ? "connections stopped carrying anything and were replaced: " : ", ",
        entry.count, " with ", node, " (the last ",
        absl::FormatDuration(absl::Floor(now - entry.last, absl::Seconds(1))), " ago)");
  }
  if (!text.empty()) {
    absl::StrAppend(
        &text,
        "; either a process has stood still, or a firewall or NAT between the nodes forgets them");
  }
  return text;
}

}  // namespace troupe
