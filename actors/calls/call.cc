#include "troupe/actors/calls/call.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/names/hash_input.h"
#include "troupe/actors/names/pool_key.h"
#include "troupe/rpc/frame_stream.h"
#include "troupe/rpc/small_message.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

HashInput HashOfId(const Id128& id) {
  return HashInput(0x74726f7570652069, 0x6473206f6620636c).Add(id.hi).Add(id.lo);
}

void EncodeSending(const Sending& from, wire::CallFrame::Sending::Builder out) {
  out.setSenderHi(from.sender.hi);
  out.setSenderLo(from.sender.lo);
  out.setSequence(from.sequence);
  out.setLane(from.lane);
  out.setPrevious(from.previous);
  out.setFirstOpen(from.first_open);
  out.setLineage(from.lineage);
  if (!from.ended.empty()) out.setEnded(kj::arrayPtr(from.ended.data(), from.ended.size()));
}

Sending DecodeSending(uint64_t number, wire::CallFrame::Sending::Reader in) {
  Sending out{{in.getSenderHi(), in.getSenderLo()},
              number,
              in.getSequence(),
              in.getLane(),
              in.getPrevious(),
              in.getFirstOpen()};
  out.lineage = in.getLineage();
  if (!in.hasEnded()) return out;
  KJ_REQUIRE(in.getEnded().size() <= kEndedCallsMax, "a call names too many calls that have ended");
  for (const uint64_t sequence : in.getEnded()) out.ended.push_back(sequence);
  return out;
}

}  // namespace

void FailIfMalformed(kj::Own<InboundCall>& call, kj::FunctionParam<void()> answer) {
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { answer(); })) {
    if (call.get() == nullptr || call->answered()) kj::throwFatalException(kj::mv(*e));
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

void EncodeCall(uint64_t number, const CallHeader& header, absl::Duration time_left,
                wire::CallFrame::Builder out) {
  out.setNumber(number);
  EncodeActor(header.actor, out.initActor());
  out.setInterface(header.interface_id);
  out.setMethod(header.method_id);
  out.setTimeLeftMs(static_cast<uint32_t>(std::clamp<int64_t>(
      absl::ToInt64Milliseconds(time_left), 0, absl::ToInt64Milliseconds(kDeadlineMax))));
  const auto* client = std::get_if<ClientCall>(&header.id);
  const Id128& name = client != nullptr ? client->client : std::get<ActorCall>(header.id).id;
  out.setIdHi(name.hi);
  out.setIdLo(name.lo);
  if (client != nullptr) {
    out.getId().initClient().setSequence(client->sequence);
  } else {
    const auto& call = std::get<ActorCall>(header.id);
    auto id = out.getId().initActor();
    EncodeActor(call.caller, id.initCaller());
    id.setTold(call.told);
    id.setUnattended(call.unattended);
    id.setEra(call.era);
    id.setNumber(call.number);
    id.setRelay(call.relay);
  }
  EncodeSending(header.sending, out.getSending());
  out.setPatience(header.patience);
  out.setByActor(header.by_actor);
  out.setOnlyReads(header.only_reads);
  if (!header.metadata.empty()) {
    EncodeMetadata(header.metadata,
                   out.initMetadata(static_cast<unsigned>(header.metadata.entries().size())));
  }
  if (!header.chain.empty()) EncodeChain(header.chain, out.initChain());
}

CallHeader DecodeCall(wire::CallFrame::Reader in) {
  CallHeader out;
  out.actor = DecodeActor(in.getActor());
  out.interface_id = in.getInterface();
  out.method_id = in.getMethod();
  const Id128 name{in.getIdHi(), in.getIdLo()};
  if (in.getId().isClient()) {
    out.id = ClientCall{name, in.getId().getClient().getSequence()};
  } else {
    auto id = in.getId().getActor();
    out.id = ActorCall{DecodeActor(id.getCaller()),
                       name,
                       id.getTold(),
                       id.getUnattended(),
                       id.getEra(),
                       id.getNumber(),
                       id.getRelay()};
  }
  out.sending = DecodeSending(in.getNumber(), in.getSending());
  out.patience = in.getPatience();
  out.by_actor = in.getByActor();
  out.only_reads = in.getOnlyReads();
  if (in.hasMetadata()) {
    KJ_REQUIRE(in.getMetadata().size() <= kMetadataMax,
               "a call has more than 16 entries of metadata");
    static_assert(kMetadataMax == 16);
    out.metadata = DecodeMetadata(in.getMetadata());
  }
  if (in.hasChain()) out.chain = DecodeChain(in.getChain());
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

const char* InboundCall::WhyTooLate(absl::Time now) {
  if (deadline_ <= now) return " waited for its turn past its deadline";
  if (times_ == nullptr || now <= arrived_ || now - arrived_ <= deadline_ - now) return nullptr;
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
  if (std::holds_alternative<Moved>(outcome)) return;  // The call runs elsewhere or later.
  const auto* error = std::get_if<kj::Exception>(&outcome);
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
  if (auto* results = std::get_if<Payload>(&outcome)) return caller.Fulfill(std::move(*results));
  if (auto* error = std::get_if<kj::Exception>(&outcome)) return caller.Reject(kj::mv(*error));
  caller.Reject(Disconnected("the calling actor has been deactivated"));
}

void SendAnswer(FrameStream& stream, uint64_t number, CallOutcome&& outcome, uint64_t map_version) {
  if (const auto* results = std::get_if<Payload>(&outcome)) {
    thread_local SmallMessage header;  // Setting up a message costs more than sending it.
    thread_local auto with_results = header.initRoot<wire::AnswerFrame>();
    with_results.setNumber(number);
    return stream.Send(wire::KIND_ANSWER, header, *results);
  }
  SmallMessage message;
  auto answer = message.initRoot<wire::AnswerFrame>();
  answer.setNumber(number);
  if (const auto* error = std::get_if<kj::Exception>(&outcome)) {
    EncodeFailure(*error, answer.initFailure());
  } else {
    const auto& moved = std::get<Moved>(outcome);
    auto out = answer.initMoved();
    out.setMapVersion(std::max(moved.map_version, map_version));
    out.setComeBackInMs(static_cast<uint32_t>(absl::ToInt64Milliseconds(moved.come_back_in)));
    out.setMayHaveRun(moved.may_have_run);
    out.setText(kj::StringPtr(moved.text.c_str(), moved.text.size()));
  }
  stream.Send(wire::KIND_ANSWER, message);
}

CallOutcome ReadAnswer(kj::Own<Frame> frame) {
  auto answer = frame->header<wire::AnswerFrame>();
  switch (answer.which()) {
    case wire::AnswerFrame::RESULTS:
      return Payload::Of(kj::mv(frame));
    case wire::AnswerFrame::FAILURE:
      return DecodeFailure(answer.getFailure());
    case wire::AnswerFrame::MOVED:
      break;
  }
  auto moved = answer.getMoved();
  return Moved{moved.getMapVersion(), std::string(moved.getText().begin(), moved.getText().size()),
               absl::Milliseconds(moved.getComeBackInMs()), moved.getMayHaveRun()};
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
