// Blobs checks the arguments, and passes the work to its backend. This file also has the backends
// of clients and of actors.
#include "troupe/compute/blobs.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/module_context.h"
#include "troupe/compute/blobs/blob_access.h"
#include "troupe/compute/node/blob_backend.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr absl::Duration kBlobConnectLimit = absl::Seconds(10);

class ClientBlobs final : public BlobBackend {
 public:
  ClientBlobs(Client& client, Boot beside) : client_(client), access_(client) {
    access_.beside = beside;
  }

  kj::Promise<Blob> Put(SharedBytes bytes, PutOptions options) override {
    return Connected().then([this, bytes = std::move(bytes), options]() mutable {
      return access_.Put(std::move(bytes), options).AsPromise();
    });
  }
  kj::Promise<SharedBytes> Get(Blob blob, uint64_t offset, uint64_t size) override {
    return Connected().then(
        [this, blob, offset, size] { return access_.Get(blob, offset, size).AsPromise(); });
  }
  kj::Promise<void> Erase(Blob blob) override {
    return Connected().then([this, blob] { return access_.Erase(blob).AsPromise(); });
  }

 private:
  kj::Promise<void> Connected() {
    if (ClientAccess(client_).map() != nullptr) return kj::READY_NOW;
    return client_.Connected(kBlobConnectLimit);
  }

  Client& client_;
  BlobAccess access_;
};

// Each Put() makes a new id. A replay of the method must get the first, to pass on the same blob.
class RecordedBlobs final : public BlobBackend {
 public:
  RecordedBlobs(const ActorContext& context, Blobs blobs)
      : context_(context), blobs_(std::move(blobs)) {}

 private:
  kj::Promise<Blob> Put(SharedBytes bytes, PutOptions options) override {
    const OutsideRequest request{"a Put() of a blob", PackBytes(std::to_string(bytes.size())),
                                 false};
    auto put = [blobs = blobs_, bytes = std::move(bytes), options](SentBefore) {
      return blobs.Put(bytes, options).AsPromise().then([](Blob blob) {
        capnp::MallocMessageBuilder message;
        blob.Write(message.initRoot<schema::Blob>());
        return Payload::Of(message);
      });
    };
    return ModuleContext::Of(context_)
        .Request(request, std::move(put))
        .then([](Payload&& recorded) {
          capnp::FlatArrayMessageReader message(recorded.words());
          return Blob::Read(message.getRoot<schema::Blob>());
        });
  }
  kj::Promise<SharedBytes> Get(Blob blob, uint64_t offset, uint64_t size) override {
    return blobs_.Get(blob, offset, size).AsPromise();
  }
  kj::Promise<void> Erase(Blob blob) override { return blobs_.Erase(blob).AsPromise(); }

  const ActorContext& context_;
  const Blobs blobs_;
};

// Starts the work at once, like a call to an actor, and keeps the backend until the work is done.
template <typename T>
Task<T> StartBlobWork(kj::Promise<T> work, std::shared_ptr<BlobBackend> backend) {
  return work.attach(std::move(backend)).eagerlyEvaluate(nullptr);
}

}  // namespace

Blobs::Blobs(Client& client) : Blobs(BlobsBeside(client, 0)) {}

Blobs::Blobs(const ActorContext& context) {
  const auto node = ModuleContext::Of(context).node();
  auto* compute = node.Find<BlobsOfNode>();
  if (compute == nullptr) {
    Throw(
        Failed("an actor can use blobs only on a node that troupe::Program runs, and only if the "
               "actor is no child"));
  }
  backend_ = std::make_shared<RecordedBlobs>(context, compute->BlobsFor(node.host));
}

Blobs BlobsBeside(Client& client, Boot node) {
  return Blobs(std::make_shared<ClientBlobs>(client, node));
}

Task<Blob> Blobs::Put(SharedBytes bytes, PutOptions options) const {
  if (options.replicas < 1 || options.replicas > static_cast<int>(kBlobReplicasMax)) {
    return kj::Promise<Blob>(
        Failed(absl::StrCat("PutOptions::replicas must be 1, 2 or 3, got ", options.replicas)));
  }
  if (options.keep_unread <= absl::ZeroDuration()) {
    return kj::Promise<Blob>(Failed(absl::StrCat("PutOptions::keep_unread must be positive, got ",
                                                 absl::FormatDuration(options.keep_unread))));
  }
  return StartBlobWork(backend_->Put(std::move(bytes), options), backend_);
}

Task<SharedBytes> Blobs::Get(const Blob& blob, uint64_t offset, uint64_t size) const {
  if (!blob || blob.size > kBlobBytesMax) {
    return kj::Promise<SharedBytes>(Failed("this Blob names no blob: it does not come from Put()"));
  }
  if (offset > blob.size || size > blob.size - offset) {
    return kj::Promise<SharedBytes>(
        Failed(absl::StrCat("cannot read ", size, " bytes at offset ", offset, " of blob ",
                            ShownBlobId(blob.id), ", which has ", blob.size, " bytes")));
  }
  return StartBlobWork(backend_->Get(blob, offset, size), backend_);
}

Task<void> Blobs::Erase(const Blob& blob) const {
  return StartBlobWork(backend_->Erase(blob), backend_);
}

bool IsBlobLost(const Error& error) { return error.code() == kBlobLost; }

}  // namespace troupe
