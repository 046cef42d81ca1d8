#include "troupe/compute/node/compute_loop.h"

namespace troupe {
namespace {

class ForwardedBlobs final : public BlobBackend {
 public:
  ForwardedBlobs(const NodeAccess& node, std::shared_ptr<ThreadInbox> thread)
      : loop_(node.loop), backend_(node.blob_backend), thread_(std::move(thread)) {}

  kj::Promise<Blob> Put(SharedBytes bytes, PutOptions options) override {
    return loop_.Call(thread_, [to = backend_, bytes = std::move(bytes), options] {
      return to->Put(bytes, options);
    });
  }
  kj::Promise<SharedBytes> Get(Blob blob, uint64_t offset, uint64_t size) override {
    return loop_.Call(thread_,
                      [to = backend_, blob, offset, size] { return to->Get(blob, offset, size); });
  }
  kj::Promise<void> Erase(Blob blob) override {
    return loop_.Call(thread_, [to = backend_, blob] { return to->Erase(blob); });
  }

 private:
  const LoopRef loop_;
  BlobBackend* const backend_;
  const std::shared_ptr<ThreadInbox> thread_;
};

}  // namespace

Blobs NodeAccess::BlobsFor(std::shared_ptr<ThreadInbox> thread) const {
  return Blobs(std::make_shared<ForwardedBlobs>(*this, std::move(thread)));
}

}  // namespace troupe
