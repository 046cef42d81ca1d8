#include "troupe/actors/channels/letter.h"

#include <algorithm>
#include <cstddef>
#include <cstring>
#include <new>

#include "troupe/actors/calls/limits.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/channels/notes.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

constexpr size_t kWord = sizeof(capnp::word);

void ExpectOfLetter(bool holds) {
  if (!holds) Throw(Failed("a message between shards is malformed"));
}

}  // namespace

std::string EncodeEntries(const CallMetadata& metadata) {
  std::string out;
  for (const auto& [key, value] : metadata.entries()) {
    for (const std::string* text : {&key, &value}) {
      AppendFlat(static_cast<uint16_t>(text->size()), out);
      out += *text;
    }
  }
  return out;
}

CallMetadata DecodeEntries(std::string_view in) {
  CallMetadata out;
  for (std::string_view key, value; !in.empty(); out = out.With(key, value)) {
    for (uint16_t size; std::string_view * text : {&key, &value})
      ExpectOfLetter(TakeFlat(in, size) && TakeBytes(in, size, *text));
  }
  return out;
}

size_t Letter::Head::letter_bytes() const {
  static_assert(Flat<Head> && sizeof(Head) == kHeadBytes);
  const size_t names = size_t{target_bytes} + caller_bytes + metadata_bytes;
  return sizeof(Head) + (names + kWord - 1) / kWord * kWord + note_words * kWord + params_bytes;
}

char* Letter::Allocate(size_t bytes) {
  auto words = SharedWords(bytes / kWord);
  char* const begin = reinterpret_cast<char*>(words.get());
  bytes_ = {begin, bytes};
  owner_ = std::move(words);
  return begin;
}

Letter::Letter(const Content& content) {
  const std::string metadata =
      content.metadata.empty() ? std::string() : EncodeEntries(content.metadata);
  const auto params = content.params.asChars();
  const Head head{.postmark = {},
                  .descent = content.descent,
                  .interface_id = content.interface_id,
                  .params_bytes = static_cast<uint32_t>(params.size()),
                  .method_id = content.method_id,
                  .metadata_bytes = static_cast<uint16_t>(metadata.size()),
                  .note_words = static_cast<uint16_t>((content.note.size() + kWord - 1) / kWord),
                  .kind = content.kind,
                  .lane = static_cast<uint8_t>(HasFlag(content, kUrgent) * kUrgentLane |
                                               (content.kind == Kind::kAsk) * kAwaitedLane),
                  .target_bytes = static_cast<uint16_t>(content.target.key.size()),
                  .caller_bytes = static_cast<uint16_t>(content.caller.key.size()),
                  .target_type = content.target.type,
                  .caller_type = content.caller.type};
  char* const begin = Allocate(head.letter_bytes());
  char* const end_of_note = begin + bytes_.size() - params.size();
  char* const note = end_of_note - head.note_words * kWord;
  // Zeroes the two words that may end in padding. The contents then overwrite the rest of them.
  for (char* const padded : {note, end_of_note}) std::memset(padded - kWord, 0, kWord);
  new (begin) Head(head);
  const auto put = [](const auto& text, char* at) {
    return std::copy(text.begin(), text.end(), at);
  };
  put(metadata, put(content.caller.key, put(content.target.key, begin + sizeof head)));
  put(content.note, note);
  put(params, end_of_note);
}

Letter Letter::Take(std::string_view& in) {
  Letter out;
  out.bytes_ = in;
  ExpectOfLetter(in.size() >= sizeof(Head));
  const Head& head = out.head();
  ExpectOfLetter(head.kind <= Kind::kWill && head.params_bytes % kWord == 0 &&
                 head.params_bytes <= kCallBytesMax + kFrameRestBytes &&
                 std::max(head.target_bytes, head.caller_bytes) <= kKeyBytesMax &&
                 TakeBytes(in, head.letter_bytes(), out.bytes_));
  return out;
}

void Letter::Check() const {
  const Content in = content();
  const bool asks = kind() == Kind::kAsk;
  const size_t note_bytes = told()                  ? 0
                            : asks                  ? sizeof(AskNote)
                            : kind() <= Kind::kStep ? sizeof(StepNote)
                            : kind() == Kind::kDead ? sizeof(DeadNote)
                            : kind() == Kind::kWill ? sizeof(WillNote)
                                                    : sizeof(StoredNote);
  ExpectOfLetter(in.note.size() >= note_bytes && asks == ((head().lane & kAwaitedLane) != 0));
  if (kind() == Kind::kHasRun) return ExpectOfLetter(params_bytes() == sizeof(LetterNumber));
  if (asks) CheckChain(in, note<AskNote>());
  if (travels() || params_bytes() > 0) CheckMessage(in.params);
}

void Letter::SetTimeInCopy(absl::Duration time, std::span<char> ends_with_copy) const {
  const int64_t ms = absl::ToInt64Milliseconds(time);
  const size_t at = ends_with_copy.size() - params_bytes() - head().note_words * kWord;
  std::memcpy(&ends_with_copy[at], &ms, sizeof ms);
}

Letter Letter::Copy() const {
  Letter out;
  bytes_.copy(out.Allocate(bytes_.size()), bytes_.size());
  return out;
}

Letter::Content Letter::content() const {
  const Head& in = head();
  const char* const caller = bytes_.data() + sizeof in + in.target_bytes;
  return {{in.caller_type, {caller, in.caller_bytes}},
          target(),
          in.interface_id,
          in.method_id,
          words(),
          in.metadata_bytes == 0 ? CallMetadata()
                                 : DecodeEntries({caller + in.caller_bytes, in.metadata_bytes}),
          in.kind,
          in.descent,
          {&note<char>(), in.note_words * kWord}};
}

std::string_view Letter::lane() const {
  constexpr size_t kBegin = offsetof(Head, lane);
  return {bytes_.data() + kBegin,
          sizeof(Head) - kBegin + head().target_bytes + head().caller_bytes};
}

}  // namespace troupe
