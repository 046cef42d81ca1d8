#include "troupe/actors/calls/interception.h"

#include <memory>
#include <utility>

#include "troupe/actors/calls/proxied_call.h"
#include "troupe/actors/interceptor.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

class Interception final : public CallHook {
 public:
  Interception(CallInfo info, std::shared_ptr<const Interceptors> interceptors, UserCode code)
      : info_(std::move(info)),
        interceptors_(std::move(interceptors)),
        code_(std::move(code)),
        host_(*code_.owner().host),
        arrived_(host_.clock().Now()) {}

  kj::Maybe<kj::Exception> Before() {
    const UserCode::Scope scope(code_);
    return kj::runCatchingExceptions([this] {
      for (; passed_ < interceptors_->size(); ++passed_) {
        (*interceptors_)[passed_]->Before(info_);
      }
    });
  }
  const CallMetadata& metadata() const { return info_.metadata; }

  void OnBegin() override { begun_ = host_.clock().Now(); }
  void OnEnd() override { ended_ = host_.clock().Now(); }
  void OnFinish(const CallOutcome& outcome) override {
    const absl::Time now = host_.clock().Now();
    const absl::Time begun = std::min(begun_, now), ended = std::min(ended_, now);
    CallResult result;
    result.error = outcome.error();
    result.moved = outcome.moved() != nullptr;
    result.queued = begun - arrived_;
    result.ran = std::max(ended, begun) - begun;
    result.held = now - std::max(ended, begun);
    const UserCode::Scope scope(code_);
    while (passed_ > 0) {
      auto failure =
          kj::runCatchingExceptions([&] { (*interceptors_)[--passed_]->After(info_, result); });
      KJ_IF_MAYBE (e, failure) {
        host_.log().Error("an interceptor failed after a call",
                          {{"method", info_.method}, {"error", Words(*e)}});
      }
    }
  }

 private:
  CallInfo info_;
  const std::shared_ptr<const Interceptors> interceptors_;
  const UserCode code_;
  Host& host_;
  const absl::Time arrived_;
  absl::Time begun_ = absl::InfiniteFuture();
  absl::Time ended_ = absl::InfiniteFuture();
  size_t passed_ = 0;  // How many interceptors have let the call pass. Their After() must run.
};

bool MayFollowOtherProxy(const CallHeader& call) {
  return call.patience == wire::Patience::MAY_HAVE_RUN && call.sending.number >> kProxyShift > 1;
}

}  // namespace

std::optional<kj::Exception> Intercept(InboundCall& call, const ActorType& type,
                                       const UserCode& code, const std::string& node) {
  const auto& header = call.header();
  Host& host = *code.owner().host;
  CallInfo info;
  info.actor = header.actor;
  info.type = type.name;
  info.method = code.occasion().place;
  info.node = node;
  info.received = info.metadata = header.metadata;
  const auto* by = std::get_if<ActorCall>(&header.id);
  info.by_actor = by != nullptr || header.by_actor;
  if (by != nullptr) info.caller = by->caller;
  info.time_left = call.deadline() - host.clock().Now();
  info.arrived = host.clock().WallNow();
  info.random = &host.random();
  auto interception = std::make_unique<Interception>(std::move(info), type.interceptors, code);
  auto refusal = interception->Before();
  call.SetMetadata(interception->metadata());
  call.SetHook(std::move(interception));
  KJ_IF_MAYBE (e, refusal) {
    // A refusal is not stored, so what an earlier proxy has sent may still run. The proxy takes
    // only an error of the callee for final.
    return MayFollowOtherProxy(call.header()) ? Failed(Words(*e)) : kj::mv(*e);
  }
  return std::nullopt;
}

}  // namespace troupe
