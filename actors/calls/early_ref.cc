#include "troupe/actors/calls/early_ref.h"

#include <utility>

#include "troupe/actors/calls/call_ref.h"
#include "troupe/actors/calls/capnp_version.h"
#include "troupe/actors/ref.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using capnp::AnyPointer;

// A call through an EarlyRef.
class EarlyRequest final : public PlainRequestHook {
 public:
  EarlyRequest(kj::Own<ComingResults> results, ComingResults::Path path, uint64_t interface_id,
               uint16_t method_id)
      : results_(kj::mv(results)),
        path_(std::move(path)),
        interface_id_(interface_id),
        method_id_(method_id) {}

  AnyPointer::Builder root() { return message_.root(); }

  capnp::RemotePromise<AnyPointer> send() override { return Send()->Response(); }
  kj::Promise<void> sendStreaming() override { return Send()->Arrival().ignoreResult(); }
  const void* getBrand() override { return this; }

 protected:
  AnyPointer::Pipeline SendForPipeline() override {
    return AnyPointer::Pipeline(Send()->Pipeline());
  }

 private:
  kj::Own<ComingResults> Send() {
    return results_->Call(path_, interface_id_, method_id_, message_.Take());
  }

  kj::Own<ComingResults> results_;
  const ComingResults::Path path_;
  const uint64_t interface_id_;
  const uint16_t method_id_;
  OutgoingMessage message_;
};

// A ref in results that have not arrived yet.
class EarlyRef final : public PlainClientHook, public kj::Refcounted {
 public:
  EarlyRef(kj::Own<ComingResults> results, ComingResults::Path path)
      : results_(kj::mv(results)), path_(std::move(path)) {}

  Request NewCall(uint64_t interface_id, uint16_t method_id,
                  kj::Maybe<capnp::MessageSize>) override {
    auto request = kj::heap<EarlyRequest>(kj::addRef(*results_), path_, interface_id, method_id);
    auto root = request->root();
    return Request(root, kj::mv(request));
  }
  VoidPromiseAndPipeline Forward(uint64_t interface_id, uint16_t method_id,
                                 kj::Own<capnp::CallContextHook> context) override {
    OutgoingMessage params;
    params.root().set(context->getParams());
    return results_->Call(path_, interface_id, method_id, params.Take())->Answer(kj::mv(context));
  }
  kj::Maybe<capnp::ClientHook&> getResolved() override {
    if (resolved_.get() == nullptr) {
      KJ_IF_MAYBE (found, results_->Find(path_)) {
        resolved_ = kj::mv(*found);
      } else {
        return nullptr;
      }
    }
    return *resolved_;
  }
  kj::Maybe<kj::Promise<kj::Own<capnp::ClientHook>>> whenMoreResolved() override {
    return results_->Arrival().then([self = kj::addRef(*this)](Payload&&) mutable {
      return KJ_ASSERT_NONNULL(self->getResolved()).addRef();
    });
  }
  kj::Own<capnp::ClientHook> addRef() override { return kj::addRef(*this); }
  const void* getBrand() override { return this; }
  kj::Maybe<int> getFd() override { return nullptr; }

 private:
  kj::Own<ComingResults> results_;
  const ComingResults::Path path_;
  kj::Own<capnp::ClientHook> resolved_;  // Null until the results have arrived.
};

class EarlyPipeline final : public capnp::PipelineHook, public kj::Refcounted {
 public:
  explicit EarlyPipeline(kj::Own<ComingResults> results) : results_(kj::mv(results)) {}
  kj::Own<capnp::PipelineHook> addRef() override { return kj::addRef(*this); }
  kj::Own<capnp::ClientHook> getPipelinedCap(kj::ArrayPtr<const capnp::PipelineOp> path) override {
    ComingResults::Path fields;
    for (const auto& step : path) {
      if (step.type == capnp::PipelineOp::GET_POINTER_FIELD) fields.push_back(step.pointerIndex);
    }
    KJ_IF_MAYBE (found, results_->Find(fields)) return kj::mv(*found);
    return kj::refcounted<EarlyRef>(kj::addRef(*results_), std::move(fields));
  }

 private:
  kj::Own<ComingResults> results_;
};

}  // namespace

kj::Own<capnp::ClientHook> RefIn(IncomingMessage& message, const std::vector<uint16_t>& path) {
  kj::Vector<capnp::PipelineOp> steps;
  for (const uint16_t field : path) {
    capnp::PipelineOp step;
    step.type = capnp::PipelineOp::GET_POINTER_FIELD;
    step.pointerIndex = field;
    steps.add(step);
  }
  return message.root().getPipelinedCap(steps.asPtr());
}

ComingResults::ComingResults(kj::Own<CallOrigin> origin, uint64_t call,
                             kj::Promise<Payload> results)
    : origin_(kj::mv(origin)),
      call_(call),
      results_(results
                   .then([this](Payload&& arrived) {
                     Arrive(arrived);
                     return kj::mv(arrived);
                   })
                   .fork()) {}

capnp::RemotePromise<AnyPointer> ComingResults::Response() {
  auto response = Arrival().then([origin = Share(origin_)](Payload&& payload) mutable {
    auto holder = kj::heap<ResponseMessage>(std::move(payload), kj::mv(origin));
    auto root = holder->root();
    return capnp::Response<AnyPointer>(root, kj::mv(holder));
  });
  return {kj::mv(response), AnyPointer::Pipeline(Pipeline())};
}

capnp::ClientHook::VoidPromiseAndPipeline ComingResults::Answer(
    kj::Own<capnp::CallContextHook> context) {
  auto& results = *context;
  auto done = Arrival()
                  .then([&results, origin = Share(origin_)](Payload&& payload) mutable {
                    IncomingMessage message(std::move(payload), kj::mv(origin));
                    auto root = message.root();
                    results.getResults(root.targetSize()).set(root);
                  })
                  .attach(kj::mv(context));
  return {kj::mv(done), Pipeline()};
}

kj::Own<capnp::PipelineHook> ComingResults::Pipeline() {
  return kj::refcounted<EarlyPipeline>(kj::addRef(*this));
}

void ComingResults::Arrive(const Payload& results) {
  arrived_.emplace(results, Share(origin_));
  if (open_ == 0) return;
  for (const Path& path : called_) {
    origin_->WaitBeforeCalling(ActorAt(path), AllDone().attach(kj::addRef(*this)));
  }
}

kj::Promise<void> ComingResults::AllDone() {
  return all_done_ ? all_done_->addBranch() : kj::READY_NOW;
}

kj::Maybe<kj::Own<capnp::ClientHook>> ComingResults::Find(const Path& path) {
  if (!arrived_) return nullptr;
  return RefIn(*arrived_, path);
}

ActorId ComingResults::ActorAt(const Path& path) {
  auto hook = KJ_ASSERT_NONNULL(Find(path));
  const ActorId* actor = FindActor(*hook);
  return actor == nullptr ? ActorId() : *actor;
}

kj::Own<ComingResults> ComingResults::Call(const Path& path, uint64_t interface_id,
                                           uint16_t method_id, Payload params) {
  CallOptions options;
  auto directly = [this, path, interface_id, method_id, params](const CallOptions& options) {
    const ActorId actor = ActorAt(path);
    if (actor.type == 0) {
      return kj::Promise<Payload>(Failed("the results have no ref in the field that was called"));
    }
    return CallRef(*origin_, actor, interface_id, method_id, params, options);
  };
  if (arrived_) return Of(*origin_, directly(options));
  auto tried = origin_->CallEarly(call_, path, interface_id, method_id, params, options);
  const uint64_t number = origin_->LastCall();
  // Evaluated eagerly, so that the calls are made in order, even if the caller waits for their
  // answers in another order.
  auto answer =
      tried
          .then([this, directly, options, before = AllDone()](
                    std::optional<Payload>&& early) mutable -> kj::Promise<Payload> {
            if (early) return *std::move(early);
            // To keep the order, first wait for the early calls that were made before this one.
            return results_.addBranch()
                .then([before = kj::mv(before)](Payload&&) mutable { return kj::mv(before); })
                .then([directly, options] { return directly(options); });
          })
          .eagerlyEvaluate(nullptr)
          .fork();
  if (number != 0) {
    called_.insert(path);
    ++open_;
    all_done_ =
        kj::joinPromises(
            kj::arr(AllDone(), answer.addBranch().ignoreResult().catch_([](kj::Exception&&) {})))
            .then([this] { --open_; })
            .fork();
  }
  return kj::refcounted<ComingResults>(Share(origin_), number,
                                       answer.addBranch().attach(kj::addRef(*this)));
}

}  // namespace troupe
