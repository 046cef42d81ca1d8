#include "troupe/actors/calls/ref_message.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/ref.h"
#include "troupe/rpc/segments.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

using Table = kj::ArrayPtr<kj::Maybe<kj::Own<capnp::ClientHook>>>;

void EncodeRefs(Table table, wire::RefTable::Builder out) {
  if (table.size() > kRefsMax) {
    Throw(Failed(absl::StrCat("a message holds ", table.size(), " refs; at most ", kRefsMax,
                              " are possible")));
  }
  auto refs = out.initRefs(static_cast<unsigned>(table.size()));
  for (unsigned i = 0; i < refs.size(); ++i) {
    KJ_IF_MAYBE (hook, table[i]) {
      const ActorId* actor = FindActor(**hook);
      if (actor == nullptr) {
        Throw(
            Failed("a capability that is not a ref of an actor cannot be sent or kept: parameters, "
                   "results and state outlive the process that it lives in"));
      }
      if (actor->key.size() > kKeyBytesMax) {
        Throw(Failed(absl::StrCat("a ref cannot be sent or kept: its key has ", actor->key.size(),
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
              "Large messages could not be read: give IncomingMessage a higher limit");

wire::RefTable::Reader TableIn(capnp::FlatArrayMessageReader& reader) {
  auto table = reader.getRoot<wire::RefTable>();
  KJ_REQUIRE(table.getRefs().size() <= kRefsMax, "a message holds too many refs");
  return table;
}

}  // namespace

capnp::AnyPointer::Builder OutgoingMessage::root() {
  if (arena_.get() == nullptr) arena_ = kj::heap<Arena>(first_segment_words_);
  auto root = arena_->refs.imbue(arena_->message.getRoot<capnp::AnyPointer>());
  if (const auto plain = std::move(plain_)) root.setAs<capnp::AnyStruct>(plain->root().asReader());
  return root;
}

capnp::AnyStruct::Builder OutgoingMessage::InitStruct(uint16_t data_words, uint16_t pointers) {
  if (pointers > 0 || data_words > PlainMessage::kDataWordsMax || arena_.get() != nullptr)
    return root().initAsAnyStruct(data_words, pointers);
  return (plain_ = PlainMessage::Borrow(data_words))->root();
}

size_t OutgoingMessage::size_bytes() {
  if (arena_.get() == nullptr) return Borrow().size_bytes();
  return capnp::computeSerializedSizeInWords(arena_->message) * sizeof(capnp::word);
}

kj::Array<capnp::word> OutgoingMessage::ToWords(uint32_t state_version) {
  root();  // Creates it if nobody has set it.
  SmallMessage& message = arena_->message;
  auto table = arena_->refs.getTable();
  if (table.size() == 0 && state_version == 0) return capnp::messageToFlatArray(message);
  capnp::MallocMessageBuilder behind;
  auto out_table = behind.initRoot<wire::RefTable>();
  if (table.size() > 0) EncodeRefs(table, out_table);
  out_table.setStateVersion(state_version);
  const size_t size = capnp::computeSerializedSizeInWords(message);
  auto words = kj::heapArray<capnp::word>(size + capnp::computeSerializedSizeInWords(behind));
  auto bytes = words.asBytes();
  kj::ArrayOutputStream out(bytes);
  capnp::writeMessage(out, message);
  capnp::writeMessage(out, behind);
  return words;
}

Payload OutgoingMessage::Take() {
  return plain_ != nullptr ? Payload::Copy(std::exchange(plain_, nullptr)->words()) : Borrow();
}

Payload OutgoingMessage::Borrow(uint32_t state_version) {
  if (state_version != 0) return Payload::Own(ToWords(state_version));
  if (plain_ != nullptr) return {nullptr, plain_->words()};
  if (arena_.get() == nullptr) return EmptyResults();
  return arena_->refs.getTable().size() > 0 ? Payload::Own(ToWords()) : arena_->message.Finish();
}

Payload EmptyResults() {
  static constexpr uint64_t kWords[] = {uint64_t{1} << 32, 0};  // One segment with a null pointer.
  return {nullptr, {reinterpret_cast<const capnp::word*>(kWords), std::size(kWords)}};
}

capnp::FlatArrayMessageReader& IncomingMessage::Reader() {
  if (arena_.get() == nullptr) {
    FewSegments(payload_.words());
    arena_ = kj::heap<Arena>(payload_);
  }
  return arena_->reader;
}

capnp::AnyStruct::Reader IncomingMessage::Struct() {
  if (payload_.words().begin() == EmptyResults().words().begin()) return {};
  const auto plain = PlainMessage::Read(payload_.words());
  return plain ? *plain : root().getAs<capnp::AnyStruct>();
}

capnp::AnyPointer::Reader IncomingMessage::root() {
  auto root = Reader().getRoot<capnp::AnyPointer>();
  if (!arena_->refs) {
    kj::Array<kj::Maybe<kj::Own<capnp::ClientHook>>> table;
    const auto* end = payload_.words().end();
    if (Reader().getEnd() != end && origin_.get() != nullptr) {
      capnp::FlatArrayMessageReader behind(FewSegments(kj::arrayPtr(Reader().getEnd(), end)));
      auto refs = TableIn(behind).getRefs();
      table = kj::heapArray<kj::Maybe<kj::Own<capnp::ClientHook>>>(refs.size());
      for (unsigned i = 0; i < refs.size(); ++i) {
        if (refs[i].getType() == 0) continue;
        table[i] = HookOf(Share(origin_), DecodeActor(refs[i]), SendOptions());
      }
    }
    arena_->refs.emplace(kj::mv(table));
  }
  return arena_->refs->imbue(root);
}

uint32_t IncomingMessage::state_version() {
  const auto* end = payload_.words().end();
  if (Reader().getEnd() == end) return 0;
  capnp::FlatArrayMessageReader behind(FewSegments(kj::arrayPtr(Reader().getEnd(), end)));
  return TableIn(behind).getStateVersion();
}

void CheckMessage(kj::ArrayPtr<const capnp::word> words) {
  if (PlainMessage::Read(words)) return;
  capnp::FlatArrayMessageReader message(FewSegments(words));
  if (message.getEnd() == words.end()) return;
  capnp::FlatArrayMessageReader behind(FewSegments(kj::arrayPtr(message.getEnd(), words.end())));
  for (auto ref : TableIn(behind).getRefs()) (void)DecodeActor(ref);
}

}  // namespace troupe
