// BlobPatience and Erase(). Put() and Get() have files of their own.
#include "troupe/compute/blobs/blob_access.h"

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "troupe/compute/blobs/blob_placement.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

// Far longer than the cluster needs to exclude a dead node.
constexpr absl::Duration kBlobPatience = absl::Seconds(15);
constexpr size_t kBlobReasonsShown = 5;

Task<BlobVerdict> EraseBlobAt(BlobAccess& access, const NodeEntry& node, Blob blob) {
  if (node.boot != access.boot) return access.links.Ask(node, {BlobRequest::Kind::kErase, {blob}});
  return access.store->Erase(blob.id).AsPromise().then([] { return BlobVerdict(); });
}

}  // namespace

void BlobPatience::Note(const NodeEntry& node, const BlobVerdict& verdict) {
  if (verdict.answer == BlobAnswer::kForbidden) forbidden_ = verdict.text;
  if (verdict.text.empty()) {
    reasons_.erase(node.name);
  } else {
    // The text may contain the path of the blob's file, and so the whole blob id. Shorten the id,
    // because anybody who reads the whole id in an error could erase the blob.
    reasons_[node.name] =
        absl::StrReplaceAll(verdict.text, {{blob_.id.ToString(), ShownBlobId(blob_.id)}});
  }
}

std::string BlobPatience::Reasons() const {
  std::string text;
  for (size_t shown = 0; const auto& [node, reason] : reasons_) {
    if (shown++ == kBlobReasonsShown) return absl::StrCat(text, "; and more");
    absl::StrAppend(&text, "; node ", node, ": ", reason);
  }
  return text;
}

kj::Exception BlobPatience::Error(const std::string& failure) const {
  if (!forbidden_.empty()) return Failed(forbidden_);
  if (!reasons_.empty()) return Overloaded(failure + Reasons());
  return Overloaded(absl::StrCat(failure, ": no node that runs a troupe::Program ",
                                 IsDurableBlob(blob_) ? "and has a data directory " : "",
                                 "is up, or the map is old"));
}

bool BlobPatience::Remains() {
  if (!forbidden_.empty()) return false;
  if (rounds_++ == 0) end_ = host_.clock().Now() + kBlobPatience;
  return rounds_ <= 2 || host_.clock().Now() < end_;
}

kj::Promise<void> BlobPatience::Pause() {
  return host_.timer().afterDelay(std::min(rounds_, 20) * 10 * kj::MILLISECONDS);
}

// Tells all nodes to erase the blob, because any node may have a copy or may be fetching one. If a
// node answers with a newer cluster map version, waits for that map and tells its new nodes too:
// they may have been offered the blob already.
Task<void> BlobAccess::Erase(Blob blob) {
  if (!blob || blob.size == 0) co_return;
  BlobPatience patience(host, blob);
  std::set<Boot> told;
  uint64_t newest_version = 0;
  while (true) {
    const SharedMap used = map;
    std::vector<std::pair<const NodeEntry*, Task<BlobVerdict>>> asked;
    for (const NodeEntry* node : BlobSources(*used, blob)) {
      if (!told.contains(node->boot)) asked.emplace_back(node, EraseBlobAt(*this, *node, blob));
    }
    if (asked.empty() && !told.empty() && used->version >= newest_version) co_return;
    bool failed = asked.empty();
    for (auto& [node, asking] : asked) {
      const auto verdict = co_await asking;
      patience.Note(*node, verdict);
      newest_version = std::max(newest_version, verdict.map_version);
      if (verdict.answer == BlobAnswer::kYes) told.insert(node->boot);
      failed |= verdict.answer != BlobAnswer::kYes;
    }
    if (!failed) continue;
    if (!patience.Remains()) {
      co_await Fail(patience.Error(
          absl::StrCat("blob ", ShownBlobId(blob.id), " is not erased on all nodes")));
    }
    auto pause = patience.Pause();
    co_await pause;
  }
}

}  // namespace troupe
