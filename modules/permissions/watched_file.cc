#include "troupe/permissions/watched_file.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/node/status_of_node.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/read_file.h"
#include "troupe/runtime/reread.h"

namespace troupe {

WatchedFile::WatchedFile(Host& host, std::string what, std::string path, std::string in_use,
                         Take take)
    : host_(host),
      what_(std::move(what)),
      path_(std::move(path)),
      take_(std::move(take)),
      seen_(std::move(in_use)),
      judged_(seen_),
      watching_(Watch().eagerlyEvaluate(nullptr)) {}

kj::Promise<void> WatchedFile::Watch() {
  return KeepRereading(host_, ToKj(kFileWatchPeriod), [this] {
    auto read = [path = path_] { return ReadFile(path); };
    return Reread(host_, read, [this](const Text& text) { OnRead(text); });
  });
}

void WatchedFile::OnRead(const Text& text) {
  if (std::exchange(seen_, text) != text || std::exchange(judged_, text) == text) return;
  const absl::Status taken = !text.ok()      ? text.status()
                             : text->empty() ? absl::InvalidArgumentError(path_ + " is empty")
                                             : take_(*text);
  if (taken.ok()) {
    trouble_.clear();
    return host_.log().Info("read a changed file", {{"of", what_}, {"path", path_}});
  }
  trouble_ = absl::StrCat("the old ", what_, " stay in use: ", taken.message());
  host_.log().Error("cannot use a changed file", {{"error", trouble_}});
}

void WatchedFile::AddStatus(StatusOfNode& status) const { AppendNotice(status, trouble_); }

void AppendNotice(StatusOfNode& status, const std::string& notice) {
  if (notice.empty()) return;
  const std::string before = status.frame.asReader().getNotice().cStr();
  status.frame.setNotice(absl::StrCat(before, before.empty() ? "" : ". ", notice).c_str());
}

}  // namespace troupe
