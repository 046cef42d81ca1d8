#include "troupe/actors/calls/call.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/hash_input.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

HashInput HashOfId(const Id128& id) {
  return HashInput(0x74726f7570652069, 0x6473206f6620636c).Add(id.hi).Add(id.lo);
}

}  // namespace

void FailIfMalformed(kj::Own<InboundCall>& call, kj::FunctionParam<void()> answer) {
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { answer(); })) {
    if (call.get() == nullptr || call->answered()) Throw(kj::mv(*e));
    call->Finish(Failed(Words(*e)));
  }
}

void EncodeActor(const ActorId& actor, wire::ActorName::Builder out) {
  out.setType(actor.type);
  out.setKey(kj::arrayPtr(reinterpret_cast<const kj::byte*>(actor.key.data()), actor.key.size()));
}

ActorId DecodeActor(wire::ActorName::Reader in) {
  auto key = in.getKey();
  KJ_REQUIRE(key.size() <= kKeyBytesMax, "an actor's key is too long", key.size(), kKeyBytesMax);
  return {in.getType(), std::string(reinterpret_cast<const char*>(key.begin()), key.size())};
}

void EncodeChain(const CallChain& chain, wire::Chain::Builder out) {
  auto links = out.initLinks(static_cast<unsigned>(chain.size()));
  for (unsigned i = 0; i < links.size(); ++i) {
    EncodeActor(chain[i].actor, links[i].initActor());
    links[i].setTurn(chain[i].turn);
    links[i].setHasEffects(chain[i].has_effects);
  }
}

CallChain DecodeChain(wire::Chain::Reader in) {
  KJ_REQUIRE(in.getLinks().size() <= kChainMax, "the chain of calls within calls is too long");
  CallChain out;
  for (const auto link : in.getLinks())
    out.push_back({DecodeActor(link.getActor()), link.getTurn(), link.getHasEffects()});
  return out;
}

kj::Exception ResultsTooLarge(const std::string& what, size_t bytes) {
  return Failed(absl::StrCat("the results of ", what, " are ", bytes, " bytes; at most ",
                             kCallBytesMax, " can be sent"));
}

kj::Exception RetryMismatch(const std::string& what) {
  return Failed(
      absl::StrCat("RetryMismatch: ", what,
                   " has the same idempotency key as an earlier call with other arguments"),
      ErrorCode::kRetryMismatch);
}

kj::Exception ArrivedLate(const std::string& actor) {
  return Overloaded(absl::StrCat("the call to ", actor, " arrived after its deadline"),
                    ErrorCode::kArrivedLate);
}

absl::Time DeadlineHere(absl::Time now, absl::Duration time_left) {
  const int64_t micros =
      absl::ToInt64Microseconds(std::clamp(time_left, -kDeadlineMax, kDeadlineMax));
  return now + absl::Microseconds(micros - std::min<int64_t>(micros / 20, 100'000));
}

const char* InboundCall::WhyTooLittleIsLeft(absl::Time now) {
  if (now - arrived_ <= deadline_ - now) return nullptr;
  // The call has waited for more than half of its time. If an earlier sending may have done a part
  // of its work, it runs in any case.
  if (header_.patience != wire::Patience::MAY_HAVE_RUN &&
      times_->needed().IsTooLittle(now, {header_.interface_id, header_.method_id}, deadline_ - now))
    return " waited for its turn until it had too little time to end";
  begun_late_ = now;
  return nullptr;
}

void InboundCall::NoteTime(const CallOutcome& outcome) {
  times_->OnEnd();
  if (outcome.moved() != nullptr) return;  // The call runs elsewhere or later.
  const auto* error = outcome.error();
  const absl::Time now = times_->Note(arrived_, method);
  if (error != nullptr) times_->NoteError(now, header_, method, *error);
  if (begun_late_ > now) return;
  // An error shortly before the deadline also counts as running out of time, because the calls that
  // a method makes time out a little earlier than the method's own call.
  const absl::Duration took = now - begun_late_;
  if (now >= deadline_ || (error != nullptr && took > deadline_ - now))
    times_->needed().OnTimeRanOut(now, {header_.interface_id, header_.method_id}, took);
}

CallOutcome RefusalOf(wire::Patience call, kj::Exception why) {
  if (call != wire::Patience::MAY_HAVE_RUN) return why;
  return Moved{0, Words(why), absl::Milliseconds(500)};
}

void Settle(Fulfiller<Payload>& caller, CallOutcome&& outcome) {
  if (auto* results = outcome.results()) return caller.Fulfill(std::move(*results));
  if (auto* error = outcome.error()) return caller.Reject(kj::mv(*error));
  caller.Reject(Disconnected("the calling actor has been deactivated"));
}

[[gnu::flatten]] Id128 DerivedId(const Id128& inbound, const ActorId& callee, uint64_t interface_id,
                                 uint16_t method_id, uint64_t ordinal) {
  return HashOfId(inbound).Add(interface_id).Add(ordinal).Add(method_id).Hash128(callee);
}

Id128 InboundId(const CallHeader& call) {
  // An actor's id for a call is unique only with its caller and its callee.
  if (const auto* by = std::get_if<ActorCall>(&call.id)) {
    ActorView callee = call.actor;
    if (IsPoolKey(callee.key)) callee.key = {};  // A retry may go to another of its objects.
    return HashOfId(by->id).Add(by->caller).Hash128(callee);
  }
  const auto& client = std::get<ClientCall>(call.id);
  return HashOfId(client.client).Hash128({client.sequence, ""});
}

}  // namespace troupe
