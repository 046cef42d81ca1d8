#include "troupe/compute/blobs/blob_backup.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/blobs/blob_placement.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kBlobRenewEvery = absl::Seconds(10);
constexpr Blob kAnyDurableBlob = {{0, kDurableBlobBit}};

bool KeepsDurableBlobs(const NodeEntry& node) {
  return RunsProgram(node) && CanStoreBlob(node, kAnyDurableBlob);
}

kj::Exception BlobsMayLack(const NodeEntry& node, const char* event) {
  return Failed(absl::StrCat("the backup may lack blobs, because node ", node.name, " ", event,
                             " meanwhile: make the backup again"));
}

Task<BlobVerdict> AskForBlobPage(BlobWire& wire, BlobRequest request, std::vector<BlobInfo>& page) {
  auto asking = wire.Write(BlobMessageBytes(request));
  co_await asking;
  auto reading = wire.ReadVerdict();
  auto verdict = co_await reading;
  if (verdict.answer != BlobAnswer::kYes) co_return verdict;
  uint64_t count = 0;
  auto counting = wire.Read(BlobMessageBytes(count));
  co_await counting;
  page.resize(std::min(count, kBlobsListedMax));
  auto listing = wire.Read(std::as_writable_bytes(std::span(page)));
  co_await listing;
  const auto fits = [&](auto& info) {
    return info.IsValid() && info.blob.id > request.info.blob.id;
  };
  if (count != page.size() || !std::ranges::all_of(page, fits)) {
    co_await Fail(Disconnected("the answer is not one of the blob protocol"));
  }
  co_return verdict;
}

}  // namespace

BlobBackup::BlobBackup(Client& client)
    : access_(client),
      hold_(ClientAccess(client).host().RandomId().lo | 1),
      renewing_(ClientAccess(client).host().log(), "hold on blobs failed") {}

// Asks again until all nodes of one map have answered, because a node may just have died.
Task<void> BlobBackup::Hold() {
  BlobPatience patience(access_.host, kAnyDurableBlob);
  while (true) {
    held_map_ = access_.map;
    held_ = BlobSources(*held_map_, kAnyDurableBlob);
    auto asking = AskAll(BlobRequest::Kind::kHold);
    const auto verdicts = co_await asking;
    bool all_hold = true;
    for (size_t i = 0; i < held_.size(); ++i) {
      patience.Note(*held_[i], verdicts[i]);
      all_hold &= verdicts[i].answer == BlobAnswer::kYes;
    }
    if (all_hold) break;
    if (!patience.Remains()) co_await Fail(patience.Error("the backup cannot hold the blobs"));
    auto pause = patience.Pause();
    co_await pause;
  }
  if (!held_.empty()) renewing_.add(RenewForEver());
}

std::vector<std::string> BlobBackup::NodesDown() const {
  std::vector<std::string> names;
  for (const NodeEntry& node : held_map_->nodes) {
    if (node.state == NodeState::kDown && KeepsDurableBlobs(node)) names.push_back(node.name);
  }
  return names;
}

Task<std::vector<BlobInfo>> BlobBackup::List() {
  std::map<Id128, BlobInfo> found;
  uint64_t newest_version = 0;
  for (const NodeEntry* node : held_) {
    auto listing = ListNode(*node, found);
    const uint64_t version = co_await listing;
    newest_version = std::max(newest_version, version);
  }
  for (BlobPatience patience(access_.host, kAnyDurableBlob);
       access_.map->version < newest_version;) {
    if (!patience.Remains()) co_await Fail(patience.Error("the backup cannot list the blobs"));
    auto pause = patience.Pause();
    co_await pause;
  }
  // A node that has run without a hold may have got blobs, and may have erased them again.
  for (const NodeEntry& node : access_.map->nodes) {
    if (!KeepsDurableBlobs(node) || std::ranges::count(held_, node.boot, &NodeEntry::boot) > 0)
      continue;
    const NodeEntry* before = held_map_->FindBoot(node.boot);
    if (before == nullptr || before->readmissions != node.readmissions) {
      co_await Fail(BlobsMayLack(node, "has joined"));
    }
  }
  std::vector<BlobInfo> blobs;
  for (const auto& [id, info] : found) blobs.push_back(info);
  co_return blobs;
}

// Returns the version of the node's map.
Task<uint64_t> BlobBackup::ListNode(const NodeEntry& node, std::map<Id128, BlobInfo>& found) {
  BlobPatience patience(access_.host, kAnyDurableBlob);
  BlobRequest request{.kind = BlobRequest::Kind::kList, .hold = hold_};
  while (access_.map->IsAlive(node.boot)) {
    std::vector<BlobInfo> page;
    auto asking = access_.links.Ask(
        node, [&request, &page](BlobWire& wire) { return AskForBlobPage(wire, request, page); });
    const auto verdict = co_await asking;
    if (verdict.answer == BlobAnswer::kMissing)
      co_await Fail(BlobsMayLack(node, "has lost its hold"));
    if (verdict.answer != BlobAnswer::kYes) {
      patience.Note(node, verdict);
      if (!patience.Remains()) co_await Fail(patience.Error("the backup cannot list the blobs"));
      auto pause = patience.Pause();
      co_await pause;
      continue;
    }
    if (page.empty()) co_return verdict.map_version;
    for (const BlobInfo& info : page) {
      if (found.try_emplace(info.blob.id, info).first->second == info) continue;
      co_await Fail(
          Failed(absl::StrCat("the nodes have different blobs with the id ",
                              ShownBlobId(info.blob.id), ", one of them node ", node.name)));
    }
    request.info = page.back();
    patience.Renew();
  }
  co_await Fail(BlobsMayLack(node, "has ended"));
  co_return 0;
}

Task<SharedBytes> BlobBackup::Read(Blob blob, uint64_t offset, uint64_t size) {
  auto getting = access_.Get(blob, offset, size, hold_);
  auto got = co_await Settled(getting);
  if (!got.ok()) co_await Fail(Failed("the backup cannot copy a blob: " + Words(got.error())));
  co_return std::move(got.value());
}

Task<void> BlobBackup::Release() {
  auto asking = AskAll(BlobRequest::Kind::kRelease);
  const auto ignored = co_await asking;
}

// A renewal that fails needs no error: if the hold ends too early, List() or Read() fails.
Task<void> BlobBackup::RenewForEver() {
  while (true) {
    auto sleep = access_.host.timer().afterDelay(ToKj(kBlobRenewEvery));
    co_await sleep;
    auto asking = AskAll(BlobRequest::Kind::kRenew);
    const auto ignored = co_await asking;
  }
}

Task<std::vector<BlobVerdict>> BlobBackup::AskAll(BlobRequest::Kind kind) {
  std::vector<Task<BlobVerdict>> asked;
  for (const NodeEntry* node : held_) {
    asked.push_back(access_.links.Ask(*node, BlobRequest{.kind = kind, .hold = hold_}));
  }
  std::vector<BlobVerdict> verdicts;
  for (auto& asking : asked) {
    auto verdict = co_await asking;
    verdicts.push_back(std::move(verdict));
  }
  co_return verdicts;
}

}  // namespace troupe
