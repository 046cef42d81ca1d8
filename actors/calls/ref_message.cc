#include "troupe/actors/calls/ref_message.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/ref.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using Table = kj::ArrayPtr<kj::Maybe<kj::Own<capnp::ClientHook>>>;

void EncodeRefs(Table table, wire::RefTable::Builder out) {
  if (table.size() > kRefsMax) {
    kj::throwFatalException(Failed(absl::StrCat("a message holds ", table.size(), " refs; at most ",
                                                kRefsMax, " are possible")));
  }
  auto refs = out.initRefs(static_cast<unsigned>(table.size()));
  for (unsigned i = 0; i < refs.size(); ++i) {
    KJ_IF_MAYBE (hook, table[i]) {
      const ActorId* actor = FindActor(**hook);
      if (actor == nullptr) {
        kj::throwFatalException(
            Failed("a capability that is not a ref of an actor cannot be sent or kept: parameters, "
                   "results and state outlive the process that it lives in"));
      }
      if (actor->key.size() > kKeyBytesMax) {
        kj::throwFatalException(
            Failed(absl::StrCat("a ref cannot be sent or kept: its key has ", actor->key.size(),
                                " bytes; at most ", kKeyBytesMax, " are allowed")));
      }
      EncodeActor(*actor, refs[i]);
    }
  }
}

// Cap'n Proto limits how many bytes a reader may read from one message. Data that is read several
// times counts several times. The limit must be enough to read a message four times.
static_assert(4 * std::max(kCallBytesMax, kStateBytesMax) <=
                  capnp::ReaderOptions().traversalLimitInWords * sizeof(capnp::word),
              "Large messages could not be read: give IncomingMessage::reader_ a higher limit");

wire::RefTable::Reader TableIn(capnp::FlatArrayMessageReader& reader) {
  auto table = reader.getRoot<wire::RefTable>();
  KJ_REQUIRE(table.getRefs().size() <= kRefsMax, "a message holds too many refs");
  return table;
}

}  // namespace

kj::Array<capnp::word> OutgoingMessage::ToWords(uint32_t state_version) {
  (void)message_.getRoot<capnp::AnyPointer>();  // Creates the root if nobody has set it.
  auto table = refs_.getTable();
  if (table.size() == 0 && state_version == 0) return capnp::messageToFlatArray(message_);
  capnp::MallocMessageBuilder behind;
  auto out_table = behind.initRoot<wire::RefTable>();
  if (table.size() > 0) EncodeRefs(table, out_table);
  out_table.setStateVersion(state_version);
  const size_t size = capnp::computeSerializedSizeInWords(message_);
  auto words = kj::heapArray<capnp::word>(size + capnp::computeSerializedSizeInWords(behind));
  auto bytes = words.asBytes();
  kj::ArrayOutputStream out(bytes);
  capnp::writeMessage(out, message_);
  capnp::writeMessage(out, behind);
  return words;
}

Payload OutgoingMessage::Take() {
  if (refs_.getTable().size() > 0) return Payload::Own(ToWords());
  if (message_.getSegmentsForOutput().size() == 0) (void)message_.getRoot<capnp::AnyPointer>();
  return message_.Finish();
}

std::string OutgoingMessage::ToBytes(uint32_t state_version) {
  if (refs_.getTable().size() > 0 || message_.getSegmentsForOutput().size() == 0 ||
      state_version != 0) {
    const auto words = ToWords(state_version);
    return {words.asChars().begin(), words.asChars().size()};
  }
  std::string out;
  out.reserve(size_bytes());
  WriteFramed(message_, [&out](const void* data, size_t bytes) {
    out.append(static_cast<const char*>(data), bytes);
  });
  return out;
}

IncomingMessage::IncomingMessage(Payload payload, kj::Own<CallOrigin> origin)
    : payload_(std::move(payload)), origin_(kj::mv(origin)), reader_(payload_.words()) {}

capnp::AnyPointer::Reader IncomingMessage::root() {
  auto root = reader_.getRoot<capnp::AnyPointer>();
  if (!refs_) {
    kj::Array<kj::Maybe<kj::Own<capnp::ClientHook>>> table;
    const auto* end = payload_.words().end();
    if (reader_.getEnd() != end && origin_.get() != nullptr) {
      capnp::FlatArrayMessageReader behind(kj::arrayPtr(reader_.getEnd(), end));
      auto refs = TableIn(behind).getRefs();
      table = kj::heapArray<kj::Maybe<kj::Own<capnp::ClientHook>>>(refs.size());
      for (unsigned i = 0; i < refs.size(); ++i) {
        if (refs[i].getType() == 0) continue;
        table[i] = HookOf(kj::addRef(*origin_), DecodeActor(refs[i]), CallOptions());
      }
    }
    refs_.emplace(kj::mv(table));
  }
  return refs_->imbue(root);
}

uint32_t IncomingMessage::state_version() {
  const auto* end = payload_.words().end();
  if (reader_.getEnd() == end) return 0;
  capnp::FlatArrayMessageReader behind(kj::arrayPtr(reader_.getEnd(), end));
  return TableIn(behind).getStateVersion();
}

void CheckMessage(kj::ArrayPtr<const capnp::word> words) {
  capnp::FlatArrayMessageReader message(words);
  if (message.getEnd() == words.end()) return;
  capnp::FlatArrayMessageReader behind(kj::arrayPtr(message.getEnd(), words.end()));
  for (auto ref : TableIn(behind).getRefs()) (void)DecodeActor(ref);
}

}  // namespace troupe
