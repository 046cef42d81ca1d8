#include "troupe/actors/ref.h"

#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/capnp_version.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using capnp::AnyPointer;

// For promise pipelining: a caller may call a ref in the results of a call before these have
// arrived. When they have, Cap'n Proto finds that ref through this class.
class ArrivedResults final : public capnp::PipelineHook, public kj::Refcounted {
 public:
  ArrivedResults(Payload results, kj::Own<CallOrigin> origin)
      : message_(std::move(results), kj::mv(origin)) {}
  kj::Own<capnp::PipelineHook> addRef() override { return kj::addRef(*this); }
  kj::Own<capnp::ClientHook> getPipelinedCap(kj::ArrayPtr<const capnp::PipelineOp> path) override {
    return message_.root().getPipelinedCap(path);
  }

 private:
  IncomingMessage message_;
};

// Lets refs in `results` be called at once. Cap'n Proto queues such calls until the results come.
kj::Own<capnp::PipelineHook> PipelineOf(kj::Promise<Payload> results, kj::Own<CallOrigin> origin) {
  return capnp::newLocalPromisePipeline(results.then(
      [origin = kj::mv(origin)](Payload&& payload) mutable -> kj::Own<capnp::PipelineHook> {
        return kj::refcounted<ArrivedResults>(std::move(payload), kj::mv(origin));
      }));
}

// A request that is made through Cap'n Proto's own API. It is sent through the ref's CallOrigin.
class ActorRequest final : public PlainRequestHook {
 public:
  ActorRequest(kj::Own<CallOrigin> origin, ActorId actor, SendOptions options,
               uint64_t interface_id, uint16_t method_id, kj::Maybe<capnp::MessageSize> hint)
      : origin_(kj::mv(origin)),
        actor_(std::move(actor)),
        options_(options),
        interface_id_(interface_id),
        method_id_(method_id),
        message_(FirstSegment(hint)) {}

  AnyPointer::Builder root() { return message_.root(); }

  capnp::RemotePromise<AnyPointer> send() override {
    auto results = Send().fork();
    auto pipeline = PipelineOf(results.addBranch(), Share(origin_));
    auto response = results.addBranch().then([origin = Share(origin_)](Payload&& payload) mutable {
      auto holder = kj::heap<ResponseMessage>(std::move(payload), kj::mv(origin));
      auto root = holder->root();
      return capnp::Response<AnyPointer>(root, kj::mv(holder));
    });
    return {kj::mv(response), AnyPointer::Pipeline(kj::mv(pipeline))};
  }
  kj::Promise<void> sendStreaming() override { return Send().ignoreResult(); }
  const void* getBrand() override { return this; }

 protected:
  AnyPointer::Pipeline SendForPipeline() override {
    return AnyPointer::Pipeline(PipelineOf(Send(), Share(origin_)));
  }

 private:
  static unsigned FirstSegment(kj::Maybe<capnp::MessageSize> hint) {
    unsigned words = 64;  // Enough for most parameters, and faster to clear than the default.
    KJ_IF_MAYBE (size, hint) words = static_cast<unsigned>(size->wordCount) + 4;
    return words;
  }
  kj::Promise<Payload> Send() {
    return origin_->Call(actor_, interface_id_, method_id_, message_.Take(), options_);
  }

  kj::Own<CallOrigin> origin_;
  ActorId actor_;
  SendOptions options_;
  uint64_t interface_id_;
  uint16_t method_id_;
  OutgoingMessage message_;
};

// A ref of an actor in the form of a Cap'n Proto capability.
class ActorHook final : public PlainClientHook, public kj::Refcounted {
 public:
  ActorHook(kj::Own<CallOrigin> origin, ActorId actor, SendOptions options)
      : origin_(kj::mv(origin)), actor_(std::move(actor)), options_(options) {}

  Request NewCall(uint64_t interface_id, uint16_t method_id,
                  kj::Maybe<capnp::MessageSize> hint) override {
    auto request =
        kj::heap<ActorRequest>(Share(origin_), actor_, options_, interface_id, method_id, hint);
    auto root = request->root();
    return Request(root, kj::mv(request));
  }

  // Handles a call that has arrived through a Cap'n Proto RPC connection.
  VoidPromiseAndPipeline Forward(uint64_t interface_id, uint16_t method_id,
                                 kj::Own<capnp::CallContextHook> context) override {
    if (interface_id == kActivationInterface) {
      auto why = Unimplemented("interface 0 is not for clients");
      return {kj::cp(why), capnp::newBrokenPipeline(kj::mv(why))};
    }
    OutgoingMessage params;
    params.root().set(context->getParams());
    auto results = origin_->Call(actor_, interface_id, method_id, params.Take(), options_).fork();
    auto pipeline = PipelineOf(results.addBranch(), Share(origin_));
    auto done = results.addBranch().then(
        [&context = *context, origin = Share(origin_)](Payload&& payload) mutable {
          IncomingMessage message(std::move(payload), kj::mv(origin));
          auto root = message.root();
          context.getResults(root.targetSize()).set(root);
        });
    return {done.attach(kj::mv(context)), kj::mv(pipeline)};
  }

  kj::Maybe<capnp::ClientHook&> getResolved() override { return nullptr; }
  kj::Maybe<kj::Promise<kj::Own<capnp::ClientHook>>> whenMoreResolved() override { return nullptr; }
  kj::Own<capnp::ClientHook> addRef() override { return kj::addRef(*this); }
  const void* getBrand() override { return &kBrand; }
  static ActorHook* Find(capnp::ClientHook& hook) {
    KJ_IF_MAYBE (resolved, hook.getResolved()) return Find(*resolved);
    return hook.getBrand() == &kBrand ? &kj::downcast<ActorHook>(hook) : nullptr;
  }
  const ActorId& actor() const { return actor_; }
  AnyRef ToRef() { return AnyRef(Share(origin_), actor_, options_); }
  kj::Maybe<int> getFd() override { return nullptr; }

 private:
  static constexpr int kBrand = 0;
  kj::Own<CallOrigin> origin_;
  ActorId actor_;
  SendOptions options_;
};

}  // namespace

kj::Own<capnp::ClientHook> HookOf(kj::Own<CallOrigin> origin, ActorId actor, SendOptions options) {
  return kj::refcounted<ActorHook>(kj::mv(origin), std::move(actor), options);
}

capnp::Capability::Client ReferTo(kj::Own<CallOrigin> origin, ActorId actor, SendOptions options) {
  return capnp::Capability::Client(HookOf(kj::mv(origin), std::move(actor), options));
}

const ActorId* FindActor(capnp::ClientHook& hook) {
  auto* found = ActorHook::Find(hook);
  return found == nullptr ? nullptr : &found->actor();
}

std::optional<AnyRef> FindRef(capnp::ClientHook& hook) {
  auto* found = ActorHook::Find(hook);
  return found == nullptr ? std::nullopt : std::optional<AnyRef>(found->ToRef());
}

}  // namespace troupe
