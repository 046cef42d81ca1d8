#include "troupe/actors/calls/call_wire.h"

#include <algorithm>
#include <cstring>
#include <limits>
#include <utility>

#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/frame_stream.h"
#include "troupe/rpc/segments.h"
#include "troupe/rpc/small_message.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kWordBytes = sizeof(capnp::word);

struct FlatMetadatum {
  uint16_t key_bytes, value_bytes;
};
static_assert(kCallMetadataBytesMax + kMetadataMax * sizeof(FlatMetadatum) <= UINT16_MAX &&
                  kEndedCallsMax <= UINT16_MAX && kKeyBytesMax < UINT16_MAX &&
                  kChainMax < UINT8_MAX,
              "A limit does not fit into its field of CallHead");

// ---- Writing

// The parts of a call are written twice by the same code: to count their bytes, and then into the
// room that was made for them.
struct ByteCounter {
  void append(const char*, size_t size) { bytes += size; }
  size_t bytes = 0;
};
struct ByteWriter {
  void append(const char* from, size_t size) {
    std::memcpy(to, from, size);
    to += size;
  }
  char* to;
};

void AppendText(const std::string& text, auto& out) { out.append(text.data(), text.size()); }

void AppendId(const CallId& id, auto& out) {
  if (const auto* client = std::get_if<ClientCall>(&id))
    return AppendFlat(FlatClientId{client->client, client->sequence}, out);
  const auto& call = std::get<ActorCall>(id);
  AppendFlat(FlatActorId{call.id, call.era, call.number, call.relay, call.caller.type,
                         static_cast<uint32_t>(call.caller.key.size()), call.told, call.unattended},
             out);
  AppendText(call.caller.key, out);
}

void AppendMetadata(const CallMetadata& metadata, auto& out) {
  if (metadata.empty()) return;
  for (const auto& [key, value] : metadata.entries()) {
    AppendFlat(
        FlatMetadatum{static_cast<uint16_t>(key.size()), static_cast<uint16_t>(value.size())}, out);
    AppendText(key, out);
    AppendText(value, out);
  }
}

void AppendCall(const CallHead& head, const CallHeader& header, auto& out) {
  AppendFlat(head, out);
  if (head.flags & (CallHead::kHasClientId | CallHead::kHasActorId)) AppendId(header.id, out);
  for (const uint64_t sequence : header.sending.ended) AppendFlat(sequence, out);
  AppendText(header.actor.key, out);
  AppendMetadata(header.metadata, out);
  for (const ChainLink& link : header.chain) {
    AppendFlat(FlatChainLink{link.actor.type, link.turn,
                             static_cast<uint32_t>(link.actor.key.size()), link.has_effects},
               out);
    AppendText(link.actor.key, out);
  }
}

uint8_t FlagsOf(const CallHeader& header) {
  const auto* client = std::get_if<ClientCall>(&header.id);
  uint8_t flags = 0;
  if (client == nullptr) {
    flags |= CallHead::kHasActorId;
  } else if (client->client != header.sending.sender ||
             client->sequence != header.sending.sequence) {
    flags |= CallHead::kHasClientId;
  }
  if (header.by_actor) flags |= CallHead::kByActor;
  if (header.only_reads) flags |= CallHead::kOnlyReads;
  return flags;
}

// A count that is too large for its field stays above its limit, so that the reader refuses it.
template <typename Field>
Field Saturated(size_t count) {
  return static_cast<Field>(std::min<size_t>(count, std::numeric_limits<Field>::max()));
}

CallHead HeadOf(uint64_t number, const CallHeader& header, absl::Duration time_left) {
  const Sending& sending = header.sending;
  ByteCounter metadata;
  AppendMetadata(header.metadata, metadata);
  return {.head_words = sizeof(CallHead) / kWordBytes,
          .patience = static_cast<uint8_t>(header.patience),
          .method_id = header.method_id,
          .time_left_ms = static_cast<uint32_t>(
              absl::ToInt64Milliseconds(std::clamp(time_left, absl::ZeroDuration(), kDeadlineMax))),
          .number = number,
          .actor_type = header.actor.type,
          .interface_id = header.interface_id,
          .sender = sending.sender,
          .sequence = sending.sequence,
          .lane = sending.lane,
          .previous = sending.previous,
          .first_open = sending.first_open,
          .lineage = sending.lineage,
          .ended_calls = Saturated<uint16_t>(sending.ended.size()),
          .key_bytes = Saturated<uint16_t>(header.actor.key.size()),
          .metadata_bytes = static_cast<uint16_t>(metadata.bytes),
          .chain_links = Saturated<uint8_t>(header.chain.size()),
          .flags = FlagsOf(header)};
}

void SendAnswerFrame(FrameStream& stream, uint64_t number, AnswerHead::Outcome outcome,
                     const Payload& payload) {
  const AnswerHead head{sizeof(AnswerHead) / kWordBytes, outcome, {}, number};
  stream.SendFlat(wire::KIND_ANSWER, sizeof head, payload,
                  [&](char* to) { std::memcpy(to, &head, sizeof head); });
}

// ---- Reading

[[noreturn, gnu::cold]] void ThrowMalformed(const char* what) { Throw(Failed(what)); }

// Each of the following functions removes what it has read from `in`.
std::string_view NextBytes(std::string_view& in, size_t size) {
  std::string_view bytes;
  if (!TakeBytes(in, size, bytes)) ThrowMalformed("a call or an answer ends too early");
  return bytes;
}

template <Flat T>
T Next(std::string_view& in) {
  T value;
  std::memcpy(&value, NextBytes(in, sizeof value).data(), sizeof value);
  return value;
}

template <Flat Head>
Head NextHead(std::string_view& in) {
  const Head head = Next<Head>(in);
  if (head.head_words * kWordBytes < sizeof head)
    ThrowMalformed("the head of a call or an answer is too short");
  NextBytes(in, head.head_words * kWordBytes - sizeof head);
  return head;
}

std::string_view NextKey(std::string_view& in, size_t size) {
  if (size > kKeyBytesMax) ThrowMalformed("an actor's key is too long");
  return NextBytes(in, size);
}

CallId NextId(std::string_view& in, const CallHead& head) {
  if (head.flags & CallHead::kHasActorId) {
    const auto id = Next<FlatActorId>(in);
    const std::string_view key = NextKey(in, id.key_bytes);
    return ActorCall{.caller = {id.caller_type, std::string(key)},
                     .id = id.id,
                     .told = id.told != 0,
                     .unattended = id.unattended != 0,
                     .era = id.era,
                     .number = id.number,
                     .relay = id.relay};
  }
  if (!(head.flags & CallHead::kHasClientId)) return ClientCall{head.sender, head.sequence};
  const auto id = Next<FlatClientId>(in);
  return ClientCall{id.client, id.sequence};
}

RecycledVector<uint64_t> NextEnded(std::string_view& in, size_t count) {
  if (count == 0) return {};
  if (count > kEndedCallsMax) ThrowMalformed("a call names too many calls that have ended");
  const std::string_view bytes = NextBytes(in, count * sizeof(uint64_t));
  RecycledVector<uint64_t> ended(count);
  std::memcpy(ended.data(), bytes.data(), bytes.size());
  return ended;
}

[[gnu::noinline]] CallMetadata NextMetadata(std::string_view& in, size_t size, LastMetadata& last) {
  // With() does not count entries that repeat a key, but `last` would keep their bytes.
  if (size > kCallMetadataBytesMax + kMetadataMax * sizeof(FlatMetadatum))
    ThrowMalformed("a call's metadata is too large");
  const std::string_view bytes = NextBytes(in, size);
  if (bytes == last.bytes) return last.metadata;
  CallMetadata metadata;
  size_t entries = 0;
  for (std::string_view rest = bytes; !rest.empty();) {
    // With() has the same limit, but does not count entries that repeat a key.
    static_assert(kMetadataMax == 16);
    if (++entries > kMetadataMax) ThrowMalformed("a call has more than 16 entries of metadata");
    const auto entry = Next<FlatMetadatum>(rest);
    const std::string_view key = NextBytes(rest, entry.key_bytes);
    metadata = metadata.With(key, NextBytes(rest, entry.value_bytes));
  }
  last = {std::string(bytes), metadata};
  return metadata;
}

[[gnu::noinline]] CallChain NextChain(std::string_view& in, size_t links) {
  if (links > kChainMax) ThrowMalformed("the chain of calls within calls is too long");
  CallChain chain;
  for (size_t i = 0; i < links; ++i) {
    const auto link = Next<FlatChainLink>(in);
    const std::string_view key = NextKey(in, link.key_bytes);
    chain.push_back({{link.actor_type, std::string(key)}, link.turn, link.has_effects != 0});
  }
  return chain;
}

[[gnu::noinline]] CallOutcome ReadError(kj::ArrayPtr<const capnp::word> words) {
  capnp::FlatArrayMessageReader message(FewSegments(words));
  const auto error = message.getRoot<wire::AnswerError>();
  if (error.isFailure()) return DecodeFailure(error.getFailure());
  if (!error.isMoved()) ThrowMalformed("an answer has an unknown outcome");
  const auto moved = error.getMoved();
  return Moved{moved.getMapVersion(), std::string(moved.getText().begin(), moved.getText().size()),
               absl::Milliseconds(moved.getComeBackInMs()), moved.getMayHaveRun()};
}

}  // namespace

[[gnu::flatten]] void SendCall(FrameStream& stream, uint64_t number, const CallHeader& header,
                               absl::Duration time_left, const Payload& params) {
  const CallHead head = HeadOf(number, header, time_left);
  ByteCounter size;
  AppendCall(head, header, size);
  stream.SendFlat(wire::KIND_CALL, size.bytes, params, [&](char* to) {
    ByteWriter out{to};
    AppendCall(head, header, out);
  });
}

std::string BytesOfCall(uint64_t number, const CallHeader& header, absl::Duration time_left) {
  std::string bytes;
  AppendCall(HeadOf(number, header, time_left), header, bytes);
  bytes.resize((bytes.size() + kWordBytes - 1) / kWordBytes * kWordBytes);
  return bytes;
}

CallReader::CallReader(std::string_view bytes) : head_(NextHead<CallHead>(bytes)), parts_(bytes) {
  if (patience() > wire::Patience::MAY_HAVE_RUN) ThrowMalformed("a call has an unknown patience");
}

[[gnu::flatten]] CallHeader CallReader::ReadHeader(LastMetadata& last) const {
  std::string_view in = parts_;
  // These are statements and not one initializer, because g++ 12 destroys the members of a nested
  // struct twice if a later part of the initializer throws.
  CallHeader header;
  header.id = NextId(in, head_);
  Sending& sending = header.sending;
  sending.ended = NextEnded(in, head_.ended_calls);
  header.actor.key.append(NextKey(in, head_.key_bytes));
  if (head_.metadata_bytes > 0) header.metadata = NextMetadata(in, head_.metadata_bytes, last);
  if (head_.chain_links > 0) header.chain = NextChain(in, head_.chain_links);
  header.actor.type = head_.actor_type;
  header.interface_id = head_.interface_id;
  header.method_id = head_.method_id;
  header.by_actor = (head_.flags & CallHead::kByActor) != 0;
  header.only_reads = (head_.flags & CallHead::kOnlyReads) != 0;
  header.patience = patience();
  sending.sender = head_.sender;
  sending.number = head_.number;
  sending.sequence = head_.sequence;
  sending.lane = head_.lane;
  sending.previous = head_.previous;
  sending.first_open = head_.first_open;
  sending.lineage = head_.lineage;
  return header;
}

CallHeader CallReader::ReadHeader() const {
  LastMetadata none;
  return ReadHeader(none);
}

void SendAnswer(FrameStream& stream, uint64_t number, CallOutcome&& outcome, uint64_t map_version) {
  if (const auto* results = outcome.results())
    return SendAnswerFrame(stream, number, AnswerHead::kResults, *results);
  SmallMessage message;
  auto answer = message.initRoot<wire::AnswerError>();
  if (const auto* error = outcome.error()) {
    EncodeFailure(*error, answer.initFailure());
  } else {
    const auto& moved = *outcome.moved();
    auto out = answer.initMoved();
    out.setMapVersion(std::max(moved.map_version, map_version));
    out.setComeBackInMs(static_cast<uint32_t>(absl::ToInt64Milliseconds(moved.come_back_in)));
    out.setMayHaveRun(moved.may_have_run);
    out.setText(kj::StringPtr(moved.text.c_str(), moved.text.size()));
  }
  SendAnswerFrame(stream, number, AnswerHead::kError, message.Finish());
}

ReceivedAnswer ReadAnswer(const Frame& frame) {
  std::string_view in = frame.flat_header();
  const auto head = NextHead<AnswerHead>(in);
  if (head.outcome == AnswerHead::kResults) return {head.number, frame.SharePayload()};
  if (head.outcome != AnswerHead::kError) ThrowMalformed("an answer has an unknown outcome");
  return {head.number, ReadError(frame.payload())};
}

}  // namespace troupe
