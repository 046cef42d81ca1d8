#include "troupe/actors/replication/actor_update.h"

#include "troupe/actors/calls/limits.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/runtime/recycled.h"

namespace troupe {
namespace {

constexpr size_t kUsualUpdatesBytes = 500;

// An encoded update is this head, the key, the state and the books, without padding.
struct UpdateHead {
  uint64_t type;
  Version version;
  Version base;
  uint32_t age_ms;
  uint32_t state_bytes;
  uint32_t books_bytes;
  uint16_t key_bytes;
  ActorUpdate::Kind kind;
  uint8_t forms;  // Twice the StateForm, plus the BooksForm.
};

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
  return sizeof(UpdateHead) + actor.key.size() + state.size() + books.size();
}

template <typename String>
void ActorUpdate::AppendTo(String& out) const {
  const int forms = 2 * static_cast<int>(state_form) + static_cast<int>(books_form);
  // Reserves all at once, or appending the books would double the room that a large state has
  // taken.
  if (out.size() + encoded_bytes() > out.capacity())
    out.reserve(std::max(kUsualUpdatesBytes, out.size() + encoded_bytes()));
  AppendFlat(UpdateHead{actor.type, version, base, age_ms, static_cast<uint32_t>(state.size()),
                        static_cast<uint32_t>(books.size()),
                        static_cast<uint16_t>(actor.key.size()), kind, static_cast<uint8_t>(forms)},
             out);
  out += actor.key;
  if (!state.empty()) out += state;
  if (!books.empty()) out += books;
}
template void ActorUpdate::AppendTo(std::string&) const;
template void ActorUpdate::AppendTo(RecycledString&) const;

bool ActorUpdate::TakeFrom(std::string_view& in) {
  UpdateHead head;
  if (!TakeFlat(in, head)) return false;
  actor.type = head.type;
  kind = head.kind;
  version = head.version;
  base = head.base;
  state_form = static_cast<StateForm>(head.forms / 2);
  books_form = static_cast<BooksForm>(head.forms % 2);
  age_ms = head.age_ms;
  return TakeBytes(in, head.key_bytes, actor.key) && TakeBytes(in, head.state_bytes, state) &&
         TakeBytes(in, head.books_bytes, books);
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
  size_t size = 0;
  for (const ActorUpdate& update : *this) {
    if (size > 0 && size + update.encoded_bytes() > bytes_max) {
      TakeBytes(rest.bytes_, size, parts.emplace_back(rest).bytes_);
      size = 0;
    }
    size += update.encoded_bytes();
  }
  parts.push_back(std::move(rest));
  return parts;
}

}  // namespace troupe
