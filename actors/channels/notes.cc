#include "troupe/actors/channels/notes.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/module_context.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/small_message.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

struct ChainLinkHead {
  uint64_t type;
  uint64_t turn;
  uint32_t key_bytes;
  uint32_t has_effects;
};

struct WillHead {
  uint64_t name;
  uint32_t method;
  uint32_t callee;
};

// Calls visit(ActorView, const ChainLinkHead&).
void ForEachLink(const Letter::Content& ask, const AskNote& note, auto visit) {
  std::string_view in = ask.note.substr(sizeof note);
  for (size_t links = note.chain_links; links > 0; --links) {
    ChainLinkHead head;
    std::string_view key;
    if (links > kChainMax || !TakeFlat(in, head) || head.key_bytes > kKeyBytesMax ||
        !TakeBytes(in, head.key_bytes, key))
      Throw(Failed("the chain of a call is malformed"));
    visit(ActorView(head.type, key), head);
  }
}

}  // namespace

bool Will::IsNeeded(const ClusterState& map, ShardId shard) {
  return !map.IsDurable(shard) && map.format_level >= kLevelOfLosses;
}

Payload Will::Encode() const {
  std::string bytes;
  AppendFlat(WillHead{name, method, static_cast<uint32_t>(callee)}, bytes);
  return PackBytes(bytes.append(params.bytes()));
}

std::optional<Will> Will::Decode(const Payload& encoded) {
  std::optional<Will> out;
  (void)kj::runCatchingExceptions([&] {
    std::string_view in = UnpackBytes(encoded);
    WillHead head;
    if (!TakeFlat(in, head)) return;
    Will will{head.name, static_cast<uint16_t>(head.method),
              head.callee == 0 ? Callee::kHeir : Callee::kTestator};
    if (will.method != 0) CheckMessage((will.params = Payload::Own(CopyWords(in))).words());
    out = std::move(will);
  });
  return out;
}

ActorId Pseudonym(const ActorId& actor) {
  ActorId out{actor.type, KeyWithHash(PlacementHash(actor))};
  if (!AffinityOf(actor.key).empty()) out.key += KeyWithHash(ActorKeyHash(actor));
  return out;
}

Letter MakeAsk(const CallHeader& header, const Payload& params, AskNote note) {
  constexpr size_t kUsualLinkBytes = 48;
  const auto& id = std::get<ActorCall>(header.id);
  note.id = id.id;
  note.relay = id.relay;
  note.unattended = id.unattended;
  note.key = id.key;
  note.chain_links = static_cast<uint32_t>(header.chain.size());
  RecycledString bytes;
  bytes.reserve(sizeof note + kUsualLinkBytes * header.chain.size());
  bytes += BytesOfNote(note);
  for (const auto& [actor, turn, has_effects] : header.chain) {
    AppendFlat(
        ChainLinkHead{actor.type, turn, static_cast<uint32_t>(actor.key.size()), has_effects},
        bytes);
    bytes += actor.key;
  }
  return Letter({id.caller, header.actor, header.interface_id, header.method_id, params.words(),
                 header.metadata, Letter::Kind::kAsk, id.descent, bytes});
}

ReplyNote ReplyNoteOf(const Letter& letter) {
  ReplyNote note{.outcome = Ending::kGone};
  if (!letter.told() || !letter.has_note()) return note;
  std::string_view in = letter.content().note;
  TakeFlat(in, note);
  return note;
}

Id128 IdOfCall(const Letter& call) {
  if (call.kind() == Letter::Kind::kAsk) return call.note<AskNote>().id;
  Id128 id = call.id();
  if (!EffectKeyOf(call)) return id;
  std::string_view in = call.content().note.substr(sizeof(ReplyNote));
  TakeFlat(in, id);
  return id;
}

Letter MakeReply(const Letter::Content& told, const CallOutcome& outcome) {
  std::string_view rest = told.note;
  ReplyNote note;
  TakeFlat(rest, note);
  if (note.receipt) {
    const auto* error = outcome.error();
    const bool refused = error && (error->getType() == kj::Exception::Type::UNIMPLEMENTED ||
                                   ErrorCodeOf(*error) == ErrorCode::kNotAllowed ||
                                   ErrorCodeOf(*error) == ErrorCode::kNeedsToken);
    return Letter({told.target, told.caller, kActivationInterface, note.method, CopyWords(rest),
                   refused ? CallMetadata{{kReceiptOfRefusal, "true"}} : CallMetadata()});
  }
  note.outcome = outcome.results() != nullptr ? Ending::kResults : Ending::kError;
  return Letter({.caller = told.target,
                 .target = told.caller,
                 .interface_id = kActivationInterface,
                 .method_id = note.method,
                 .params = EncodeOutcome(outcome).words(),
                 .note = std::string(BytesOfNote(note)).append(rest)});
}

bool FailsWithItsReceiver(const Letter& letter) {
  return letter.kind() == Letter::Kind::kCall &&
         letter.content().interface_id != kActivationInterface;
}

kj::Exception LostWithItsReceiver(const Letter& told) {
  return Failed(absl::StrCat("StateLost: shard ", told.postmark().to,
                             " was lost with the call, so it is not known whether the call ran"),
                ErrorCode::kStateLost);
}

void CheckChain(const Letter::Content& ask, const AskNote& note) {
  ForEachLink(ask, note, [](ActorView, const ChainLinkHead&) {});
}

CallHeader HeaderOf(const Letter& letter) {
  Letter::Content content = letter.content();
  CallHeader header{.actor = ActorId(content.target),
                    .interface_id = content.interface_id,
                    .method_id = content.method_id,
                    .id = ActorCall{.caller = ActorId(content.caller),
                                    .id = IdOfCall(letter),
                                    .told = true,
                                    .era = letter.number().epoch,
                                    .number = letter.number().seq,
                                    .descent = content.descent,
                                    .returned = content.kind == Letter::Kind::kReturned,
                                    .key = EffectKeyOf(letter)},
                    .metadata = std::move(content.metadata)};
  if (content.kind != Letter::Kind::kAsk) return header;
  const auto& note = letter.note<AskNote>();
  auto& id = std::get<ActorCall>(header.id);
  id.told = false;
  id.unattended = note.unattended;
  id.relay = note.relay;
  ForEachLink(content, note, [&header](ActorView actor, const ChainLinkHead& link) {
    header.chain.push_back({ActorId(actor), link.turn, link.has_effects != 0});
  });
  return header;
}

Payload EncodeOutcome(const CallOutcome& outcome) {
  if (const auto* results = outcome.results()) return *results;
  SmallMessage message;
  EncodeFailure(*outcome.error(), message.initRoot<wire::Failure>());
  return Payload::Of(message);
}

CallOutcome DecodeOutcome(Ending kind, Payload params) {
  if (kind == Ending::kResults) return params;
  try {
    capnp::FlatArrayMessageReader reader(params.words());
    return DecodeFailure(reader.getRoot<wire::Failure>());
  } catch (kj::Exception& malformed) {
    return kj::mv(malformed);
  }
}

}  // namespace troupe
