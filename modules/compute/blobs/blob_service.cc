#include "troupe/compute/blobs/blob_service.h"

#include "troupe/compute/blobs/blob_repair.h"
#include "troupe/compute/blobs/blob_server.h"
#include "troupe/compute/os/disk_blob_files.h"
#include "troupe/compute/os/sim_blob_files.h"

namespace troupe {
namespace {

std::shared_ptr<BlobFiles> OpenFiles(const ComputeLoop& loop) {
  if (loop.limits.files != nullptr) return loop.limits.files;
  const std::optional<std::string> path = loop.machine.files_path();
  if (!path) return std::make_shared<SimBlobFiles>();
  return path->empty() ? TemporaryBlobFiles() : NamedBlobFiles(*path + "/blobs");
}

class NodeBlobs final : public BlobService {
 public:
  explicit NodeBlobs(ComputeLoop& loop)
      : store_(loop.host, OpenFiles(loop),
               {.offer = [this](Id128 id) { repair_.Offer(id); },
                .check = [this](Id128 id) { fetcher_.Check(id); }}),
        access_(loop.host, loop.map),
        repair_(access_),
        fetcher_(access_, [this](Id128 id) { repair_.Offer(id); }),
        server_(access_, fetcher_, loop.limits.authorizer, loop.limits.memory_bytes),
        tasks_(loop.host.log(), "blob repair failed") {
    access_.store = &store_;
    access_.boot = loop.boot;
    access_.on_put = [this](const BlobInfo& info, uint64_t layout) { repair_.OnPut(info, layout); };
    tasks_.add(store_.Ready().then([this] { return repair_.RunForEver().AsPromise(); }));
  }
  ~NodeBlobs() noexcept override {}

  void OnMap() override { repair_.OnMap(); }
  void OnArrival(BulkArrival arrival) override { server_.Accept(kj::mv(arrival)); }
  kj::Promise<void> Drain() override {
    return store_.Ready().then([this] { return repair_.Drain().AsPromise(); });
  }

  kj::Promise<Blob> Put(SharedBytes bytes, PutOptions options) override {
    return store_.Ready().then([this, bytes = std::move(bytes), options]() mutable {
      return access_.Put(std::move(bytes), options).AsPromise();
    });
  }
  kj::Promise<SharedBytes> Get(Blob blob, uint64_t offset, uint64_t size) override {
    return store_.Ready().then(
        [this, blob, offset, size] { return access_.Get(blob, offset, size).AsPromise(); });
  }
  kj::Promise<void> Erase(Blob blob) override {
    return store_.Ready().then([this, blob] { return access_.Erase(blob).AsPromise(); });
  }

 private:
  BlobStore store_;
  BlobAccess access_;
  BlobRepair repair_;
  BlobFetcher fetcher_;
  BlobServer server_;
  Tasks tasks_;
};

}  // namespace

std::unique_ptr<BlobService> StartBlobService(ComputeLoop& loop) {
  return std::make_unique<NodeBlobs>(loop);
}

}  // namespace troupe
