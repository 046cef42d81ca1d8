#include "troupe/actors/replication/actor_update.h"

#include "troupe/actors/calls/limits.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/names/varint.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/runtime/recycled.h"

namespace troupe {
namespace {

constexpr size_t kUsualUpdatesBytes = 500;

// An encoded update is a head, the key, the state and the books, without padding. The head has:
//
//   flags         the kind (bits 0 and 1), the forms of state (2, 3) and books (4), and kIsRow
//   type          8 bytes, unless the update is for a row
//   version       epoch and seq
//   base          only in a delta: how far its epoch and seq are below those of the version
//   age_ms, and the sizes of key, state and books
//
// All but the type are varints. Most updates are small, and fixed sizes would double them.
constexpr uint64_t kIsRow = 1 << 5;
constexpr size_t kUpdateHeadBytesMax = 1 + 8 + 8 * kVarintBytesMax;

// Returns the size of the head.
size_t PutHead(const ActorUpdate& update, char (&head)[kUpdateHeadBytesMax]) {
  const bool is_row = update.actor.type == kRowType;
  head[0] =
      static_cast<char>(static_cast<int>(update.kind) | static_cast<int>(update.state_form) << 2 |
                        static_cast<int>(update.books_form) << 4 | is_row * kIsRow);
  std::memcpy(head + 1, &update.actor.type, 8);
  const auto [epoch, seq] = update.version;
  char* end = PutVarints(head + (is_row ? 1 : 9), epoch, seq);
  if (update.kind == ActorUpdate::Kind::kDelta)
    end = PutVarints(end, epoch - update.base.epoch, seq - update.base.seq);
  return PutVarints(end, update.age_ms, update.actor.key.size(), update.state.size(),
                    update.books.size()) -
         head;
}

}  // namespace

bool IsStorable(ActorView actor) {
  return actor.key.size() <= (actor.type == kRowType ? kRowKeyBytesMax : kKeyBytesMax);
}

bool ActorUpdate::IsWellFormed() const {
  if (!IsStorable(actor)) return false;
  if (state.size() > kStateBytesMax || state.size() + books.size() > kStoredBytesMax) return false;
  if (kind == Kind::kDelta) return state_form <= StateForm::kPatch;
  return kind <= Kind::kTombstone && state_form == StateForm::kWhole &&
         books_form == BooksForm::kWhole;
}

size_t ActorUpdate::encoded_bytes() const {
  char head[kUpdateHeadBytesMax];
  return PutHead(*this, head) + actor.key.size() + state.size() + books.size();
}

template <typename String>
void ActorUpdate::AppendTo(String& out) const {
  char head[kUpdateHeadBytesMax];
  const size_t head_bytes = PutHead(*this, head);
  // Reserves all at once, or appending the books would double the room that a large state has
  // taken.
  const size_t bytes = out.size() + head_bytes + actor.key.size() + state.size() + books.size();
  if (bytes > out.capacity()) out.reserve(std::max(kUsualUpdatesBytes, bytes));
  out.append(head, head_bytes);
  out += actor.key;
  if (!state.empty()) out += state;
  if (!books.empty()) out += books;
}
template void ActorUpdate::AppendTo(std::string&) const;
template void ActorUpdate::AppendTo(RecycledString&) const;

bool ActorUpdate::TakeFrom(std::string_view& in) {
  std::string_view rest = in;
  uint8_t flags;
  if (!TakeFlat(rest, flags) || flags >= 2 * kIsRow) return false;
  kind = static_cast<Kind>(flags & 3);
  state_form = static_cast<StateForm>(flags >> 2 & 3);
  books_form = static_cast<BooksForm>(flags >> 4 & 1);
  actor.type = kRowType;
  if ((flags & kIsRow) == 0 && !TakeFlat(rest, actor.type)) return false;
  VarintReader reader(rest);
  const uint64_t epoch = reader.Number(), seq = reader.Number();
  version = {epoch, seq};
  base = kind == Kind::kDelta ? Version{epoch - reader.Number(), seq - reader.Number()} : Version();
  age_ms = static_cast<uint32_t>(reader.Number());
  const uint64_t key_bytes = reader.Number(), state_bytes = reader.Number(),
                 books_bytes = reader.Number();
  actor.key = reader.Bytes(key_bytes);
  state = reader.Bytes(state_bytes);
  books = reader.Bytes(books_bytes);
  in = reader.rest();
  return reader.ok();
}

std::optional<Updates> Updates::Check(std::string_view bytes) {
  ActorUpdate update;
  for (std::string_view rest = bytes; !rest.empty();) {
    if (!update.TakeFrom(rest) || !update.IsWellFormed()) return std::nullopt;
  }
  return Unchecked(bytes);
}

std::vector<Updates> Updates::Split(size_t bytes_max) const {
  std::vector<Updates> parts;
  Updates rest = *this;
  std::string_view unread = bytes_;
  size_t size = 0;  // Of the updates that were read, and are still in `rest`.
  for (ActorUpdate update; update.TakeFrom(unread); size = rest.bytes_.size() - unread.size()) {
    if (size > 0 && rest.bytes_.size() - unread.size() > bytes_max)
      TakeBytes(rest.bytes_, size, parts.emplace_back(rest).bytes_);
  }
  parts.push_back(std::move(rest));
  return parts;
}

}  // namespace troupe
