#include "troupe/membership/links/stranger_warnings.h"

#include "absl/strings/str_cat.h"
#include "troupe/runtime/strangers.h"

namespace troupe {
namespace {

constexpr absl::Duration kWarnAgain = absl::Seconds(60);
// How many warnings to remember. If there are more, all are forgotten and may be logged again.
constexpr size_t kWarningsMax = 1024;

}  // namespace

void StrangerWarnings::Warn(const std::string& what, const SwimNotice& notice) {
  if (quiet_until_.size() > kWarningsMax) quiet_until_.clear();
  auto& until = quiet_until_[absl::StrCat(what, notice.address)];
  if (self_.Now() < until) return;
  until = self_.Now() + kWarnAgain;
  StrangerLog(self_.host)
      .Warning(what, {{"node", notice.member.id.name},
                      {"address", notice.address},
                      {"detail", notice.detail}});
}

void StrangerWarnings::OnRefusal(const std::string& node, const std::string& detail) {
  SwimNotice notice;
  notice.address = node;
  notice.detail = detail;
  Warn("a node refuses our link", notice);
}

}  // namespace troupe
