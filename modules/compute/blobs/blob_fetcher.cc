#include "troupe/compute/blobs/blob_fetcher.h"

#include "troupe/runtime/fail.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr size_t kBlobFetchesMax = 4096;  // The holders of further blobs offer them again.
constexpr int kBlobFetchWorkers = 4;
// Limits the rate at which a node fetches missing replicas of blobs in the background, so that most
// of the disk and network bandwidth stays free for the application.
constexpr double kBlobFetchBytesPerSecond = 256 << 20;
constexpr absl::Duration kBlobFullFor = absl::Seconds(5);
// The pause before a damaged replica is checked again. Without it, two nodes with damaged replicas
// would trigger each other's checks for ever.
constexpr absl::Duration kBlobCheckAgainAfter = absl::Seconds(30);
constexpr absl::Duration kBlobReadAgainAfter = absl::Seconds(1);

}  // namespace

BlobFetcher::BlobFetcher(BlobAccess& access, std::function<void(Id128)> on_fetched)
    : access_(access),
      on_fetched_(std::move(on_fetched)),
      tasks_(access.host.log(), "blob fetcher failed") {}

BlobAnswer BlobFetcher::Consider(const BlobOffer& offer) {
  const Blob& blob = offer.info.blob;
  const absl::Time now = access_.host.clock().Now();
  const absl::Time read_at = now - absl::Milliseconds(1) * static_cast<double>(offer.unread_ms);
  if (access_.store->IsErased(blob.id)) return BlobAnswer::kErased;
  if (offer.only_asks != 0) return BlobAnswer::kMissing;
  if (access_.store->closed()) return BlobAnswer::kRefused;
  auto* replica = access_.store->Find(blob.id);
  if (replica != nullptr && replica->info != offer.info) return BlobAnswer::kRefused;
  if (replica != nullptr && !replica->damaged) {
    replica->read_at = std::max(replica->read_at, read_at);
    // After kYes, the offering node may delete its own replica. So answer kLater while our replica
    // still waits for a check for damage (`checked_at` is then the infinite future).
    return replica->checked_at == absl::InfiniteFuture() ? BlobAnswer::kLater : BlobAnswer::kYes;
  }
  if (fetching_.contains(blob.id)) return BlobAnswer::kLater;
  if (now < full_until_ && blob.size >= full_bytes_) return BlobAnswer::kRefused;
  if (fetching_.size() < kBlobFetchesMax) {
    fetching_.insert(blob.id);
    fetches_.emplace_back(offer.info, read_at);
    StartWorker();
  }
  return BlobAnswer::kLater;
}

void BlobFetcher::Check(Id128 id) {
  auto* replica = access_.store->Find(id);
  if (replica == nullptr || access_.host.clock().Now() < replica->checked_at + kBlobCheckAgainAfter)
    return;
  replica->checked_at = absl::InfiniteFuture();
  checks_.push_back(id);
  StartWorker();
}

void BlobFetcher::StartWorker() {
  if (workers_ == kBlobFetchWorkers) return;
  ++workers_;
  tasks_.add(Work());
}

Task<void> BlobFetcher::Work() {
  while (!fetches_.empty() || !checks_.empty()) {
    Id128 id;
    Task<void> working = kj::READY_NOW;
    if (!fetches_.empty()) {
      const auto next = fetches_.front();
      fetches_.pop_front();
      id = next.first.blob.id;
      working = Fetch(next.first, next.second);
    } else {
      id = checks_.front();
      checks_.pop_front();
      working = Examine(id);
    }
    auto outcome = co_await Settled(working);
    if (!outcome.ok() && !access_.store->IsErased(id)) {
      access_.host.log().Warning("blob is not copied", {{"reason", Words(outcome.error())}});
    }
  }
  --workers_;
}

// Takes each chunk from any replica in which it is intact, including this node's damaged replica.
Task<void> BlobFetcher::Fetch(BlobInfo info, absl::Time read_at) {
  const Blob blob = info.blob;
  const auto fetched = kj::defer([this, blob] { fetching_.erase(blob.id); });
  BlobWriter writer(*access_.store, info);
  auto reserving = writer.Reserve();
  BlobVerdict verdict = co_await reserving;
  for (uint64_t at = 0; at < blob.size && verdict.answer == BlobAnswer::kYes;) {
    const uint64_t size = std::min(kBlobPutPieceBytes, blob.size - at);
    auto pause = Pace(size);
    co_await pause;
    auto getting = access_.Get(blob, at, size);
    const SharedBytes bytes = co_await getting;
    auto writing =
        writer.Append({at, bytes, SumBlobChunks(blob.id, at, bytes.bytes())}, BlobCheck::kNo);
    verdict = co_await writing;
    at += size;
  }
  if (verdict.answer == BlobAnswer::kYes) {
    if (auto* replica = access_.store->Find(blob.id))
      replica->read_at = replica->announced_at = read_at;
    on_fetched_(blob.id);
  } else if (verdict.answer == BlobAnswer::kRefused) {
    full_until_ = access_.host.clock().Now() + kBlobFullFor;
    full_bytes_ = blob.size;
    co_await Fail(verdict.text);
  }
}

Task<void> BlobFetcher::Examine(Id128 id) {
  auto* replica = access_.store->Find(id);
  if (replica == nullptr) co_return;
  const BlobInfo info = replica->info;
  BlobAnswer answer = BlobAnswer::kYes;
  for (uint64_t at = 0; at < info.blob.size && answer == BlobAnswer::kYes;) {
    const uint64_t size = std::min(kBlobGetPieceBytes, info.blob.size - at);
    auto pause = Pace(size);
    co_await pause;
    auto reading = access_.store->Read(info.blob, at, size, BlobCheck::kYes);
    const auto read = co_await reading;
    answer = read.verdict.answer;
    at += size;
  }
  if (answer ==
      BlobAnswer::kLater) {  // A replica that cannot be read now must not count as intact.
    auto pause = access_.host.timer().afterDelay(ToKj(kBlobReadAgainAfter));
    co_await pause;
    checks_.push_back(id);
    co_return;
  }
  if (replica = access_.store->Find(id); replica == nullptr) co_return;
  replica->damaged = answer == BlobAnswer::kDamaged;
  replica->checked_at = replica->damaged ? access_.host.clock().Now() : absl::InfinitePast();
  if (!replica->damaged) co_return;
  access_.host.log().Warning("replica of a blob is damaged", {{"blob", ShownBlobId(id)}});
  if (!fetching_.insert(id).second) co_return;
  auto fetching = Fetch(info, access_.host.clock().Now());
  co_await fetching;
}

// Limits the rate to kBlobFetchBytesPerSecond: waits until `bytes` more bytes may be read.
kj::Promise<void> BlobFetcher::Pace(uint64_t bytes) {
  const absl::Time now = access_.host.clock().Now(), start = std::max(now, paced_until_);
  paced_until_ = start + absl::Seconds(static_cast<double>(bytes) / kBlobFetchBytesPerSecond);
  if (start - now < absl::Milliseconds(1)) return kj::READY_NOW;
  return access_.host.timer().afterDelay(ToKj(start - now));
}

}  // namespace troupe
