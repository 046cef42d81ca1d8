#include "troupe/testing/probe.h"

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/rpc/status.h"
#include "troupe/testing/dynamic_text.h"
#include "troupe/testing/watched_call.h"

namespace troupe::testing {

template <typename Base>
class Probe::Tapped : public Base {
 public:
  Tapped(Probe& probe, kj::Own<Base> real, std::shared_ptr<Doer> by, Deed::Kind kind,
         absl::Duration limit = absl::InfiniteDuration())
      : real_(kj::mv(real)), probe_(probe), by_(std::move(by)), kind_(kind), limit_(limit) {}

  kj::Promise<Payload> Call(const ActorId& target, uint64_t interface_id, uint16_t method_id,
                            Payload params, const SendOptions& given) override {
    Watch& watch = *probe_.watch;
    const ActorType* type = watch.Find(target.type);
    const MethodInfo* method = type ? type->FindMethod(interface_id, method_id) : nullptr;
    const bool told = kind_ == Deed::Kind::kTells, observer = IsObserverKey(target.key);
    const bool reads = IsPoolKey(target.key) || (method != nullptr && method->read_only);
    const std::string callee =
        observer ? "an observer"
                 : watch.NameOf({target.type, IsPoolKey(target.key) ? "" : target.key});
    std::string text = absl::StrCat(told ? "tells " : "calls ", callee);
    if (method != nullptr) text += Describe(*type, interface_id, method_id, params);
    if (method != nullptr && !observer) probe_.sent_[{callee, method->name}].push_back(by_->chain);
    probe_.Show(*by_, text);
    if (given.checksum) absl::StrAppend(&text, " with the checksum ", *given.checksum);
    probe_.Note(reads ? Deed::Kind::kOther : kind_, *by_, text);
    if (type == nullptr && target.type != 0 && !observer)
      watch.report(absl::StrCat(by_->place, " ", text, ", whose type the test does not host"));
    if (!reads && ChangesFromBody(target, given)) ReportCallInBody(text);
    if (type != nullptr && !observer && !IsPoolKey(target.key)) probe_.last_called = target;
    if (!told && !reads) probe_.on_wait(method != nullptr && !observer ? &target : nullptr);

    SendOptions options = given;
    if (limit_ < options.TimeLimit()) options.deadline = limit_;
    auto call = real_->Call(target, interface_id, method_id, std::move(params), options);
    if (told) return call;
    const bool may_pass = IsPoolKey(target.key) || (reads && by_->work == Doer::Work::kReads);
    WatchedCall watched =
        WatchCall(kj::mv(call), may_pass ? nullptr : BeginWait(callee), OnError());
    const std::shared_ptr<EndsOfEffects> effects = by_->effects.lock();
    // A transaction awaits its own calls.
    if (effects != nullptr && !reads && !observer && !std::is_same_v<Base, CallScope>)
      effects->push_back(kj::mv(watched.ended));
    return kj::mv(watched.result);
  }
  kj::Promise<Payload> Refuse(kj::Exception&& why) override { return real_->Refuse(kj::mv(why)); }

 protected:
  kj::Own<Base> real_;

 private:
  std::string Describe(const ActorType& type, uint64_t interface_id, uint16_t method_id,
                       const Payload& params) {
    const auto schema = KJ_REQUIRE_NONNULL(type.interface.findSuperclass(interface_id));
    const auto method = schema.getMethods()[method_id];
    IncomingMessage message(params, kj::addRef(*this));
    const auto name = [this](const ActorId& actor) { return probe_.watch->NameOf(actor); };
    const auto order = kind_ == Deed::Kind::kTells ? ListOrder::kSorted : ListOrder::kAsWritten;
    return absl::StrCat(".", method.getProto().getName().cStr(),
                        TextOf(message.root(), method.getParamType(), name, order));
  }
  // The code may catch the error that it gets for such a call, so this does not wait for that.
  void ReportCallInBody(const std::string& call) {
    const kj::Exception why =
        kind_ == Deed::Kind::kTells ? NotInBody("use Tell()") : OrdinaryCallInBody();
    probe_.watch->report(
        absl::StrCat(by_->place, " ", call, " outside of its transaction: ", Words(why)));
  }
  std::shared_ptr<void> BeginWait(const std::string& callee) {
    auto& waits = probe_.waits_;
    const auto wait = waits.insert(waits.end(), {*by_, callee, probe_.watch->now()});
    return std::shared_ptr<void>(nullptr, [&waits, wait](void*) { waits.erase(wait); });
  }
  kj::Function<void(const kj::Exception&)> OnError() {
    return [&probe = probe_, by = *by_](const kj::Exception& error) {
      if (!IsFromCallee(error)) {
        probe.Show(by, "gets the error: " + probe.watch->Readable(error));
        probe.has_unknown |= error.getType() != kj::Exception::Type::FAILED;
      }
      probe.OnError(by, error);
    };
  }

  Probe& probe_;
  const std::shared_ptr<Doer> by_;
  const Deed::Kind kind_;
  const absl::Duration limit_;
};

class Probe::TappedScope final : public Tapped<CallScope> {
 public:
  using Tapped::Tapped;
  Host* host() override { return real_->host(); }
  Id128 id() const override { return real_->id(); }
  const ActorId& self() const override { return real_->self(); }
  kj::Promise<void> Sleep(absl::Duration duration) override { return real_->Sleep(duration); }
  bool AcceptsRecordedCalls() const override { return real_->AcceptsRecordedCalls(); }
  std::optional<absl::Time> latest() const override { return real_->latest(); }
  void RefuseMethod(const kj::Exception& why) override { real_->RefuseMethod(why); }
  void NoteNoEffect(const ActorId& callee, Id128 call) override {
    real_->NoteNoEffect(callee, call);
  }
  std::optional<uint64_t> RecallOrNote(Id128 name, uint64_t choice) override {
    return real_->RecallOrNote(name, choice);
  }
};

kj::Own<CallOrigin> Probe::Tap(kj::Own<CallOrigin> real, std::shared_ptr<Doer> by, Deed::Kind kind,
                               absl::Duration limit) {
  return kj::refcounted<Tapped<CallOrigin>>(*this, kj::mv(real), std::move(by), kind, limit);
}

kj::Own<CallScope> Probe::Tap(kj::Own<CallScope> real, std::shared_ptr<Doer> by) {
  return kj::refcounted<TappedScope>(*this, kj::mv(real), std::move(by), Deed::Kind::kCalls);
}

void Probe::Note(Deed::Kind kind, const Doer& by, std::string text) {
  deeds.push_back({kind, by, std::move(text), watch->now()});
  if (by.work != Doer::Work::kTest && !by.place.starts_with("a timer")) busy_at = watch->now();
}

void Probe::OnError(const Doer& by, const kj::Exception& error) {
  const std::string words = Words(error);
  errors.insert(words);
  if (IsFromCallee(error)) return;
  // A cycle in which one run could give way is over, and has cost only time.
  const bool is_cycle = ErrorCodeOf(error) == ErrorCode::kCallCycle && !IsPassing(error);
  if (is_cycle || absl::StrContains(words, "readOnly"))
    on_error(by.place + " does what troupe refuses", error);
}

void Probe::OnThrown(const Doer& by, const kj::Exception& error) {
  OnError(by, error);
  on_error(by.place + " throws an error that the test has not allowed", error);
}

// The order of calls can change on their way, which only swaps two chains.
void Probe::Link(Doer& doer, bool wakes) {
  constexpr absl::Duration kAtOnce = absl::Milliseconds(15);  // Nodes look for wakes every 10 ms.
  if (wakes) {
    const Wake& last = last_wakes_[doer.name];
    if (watch->now() - last.at < kAtOnce) doer.chain = last.chain;
  } else if (auto& sent = sent_[{doer.name, doer.place}]; !sent.empty()) {
    doer.chain = sent.front();
    sent.pop_front();
  }
  if (doer.chain == nullptr) doer.chain = std::make_shared<Chain>(Chain{doer.place});
  ++doer.chain->turns;
  if (wakes) last_wakes_[doer.name] = {watch->now(), doer.chain};
  on_link(doer);
}

std::string Probe::FindDeadlock(absl::Time since) const {
  std::list<Wait> left = waits_;
  const auto can_end = [&](const Wait& wait) {
    return wait.since > since || wait.by.work == Doer::Work::kTest ||
           std::ranges::none_of(left, [&](auto& next) { return next.by.name == wait.callee; });
  };
  for (auto at = left.begin(); (at = std::ranges::find_if(left, can_end)) != left.end();)
    left.erase(at);
  std::string text;
  for (const Wait& wait : left)
    absl::StrAppend(&text, "\n  ", wait.by.name, " waits in ", wait.by.place, " for ", wait.callee);
  return text;
}

}  // namespace troupe::testing
