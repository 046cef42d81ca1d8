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

bool IsWellFormed(const ActorUpdate& update) {
  using Kind = ActorUpdate::Kind;
  if (!IsStorable(update.actor)) return false;
  if (update.state.size() > kStateBytesMax ||
      update.state.size() + update.books.size() > kStoredBytesMax)
    return false;
  if (update.kind == Kind::kDelta) return update.state_form <= ActorUpdate::StateForm::kPatch;
  return update.kind <= Kind::kTombstone && update.state_form == ActorUpdate::StateForm::kWhole &&
         update.books_form == ActorUpdate::BooksForm::kWhole;
}

}  // namespace

bool IsStorable(ActorView actor) {
  return actor.key.size() <= (actor.type == kRowType ? kRowKeyBytesMax : kKeyBytesMax);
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

bool Updates::Take(std::string_view& in, ActorUpdate& update) {
  UpdateHead head;
  if (!TakeFlat(in, head)) return false;
  update.actor.type = head.type;
  update.kind = head.kind;
  update.version = head.version;
  update.base = head.base;
  update.state_form = static_cast<ActorUpdate::StateForm>(head.forms / 2);
  update.books_form = static_cast<ActorUpdate::BooksForm>(head.forms % 2);
  update.age_ms = head.age_ms;
  return TakeBytes(in, head.key_bytes, update.actor.key) &&
         TakeBytes(in, head.state_bytes, update.state) &&
         TakeBytes(in, head.books_bytes, update.books);
}

std::optional<Updates> Updates::Check(std::string_view bytes) {
  Updates checked;
  checked.bytes_ = bytes;
  for (ActorUpdate update; !bytes.empty();) {
    if (!Take(bytes, update) || !IsWellFormed(update)) return std::nullopt;
  }
  return checked;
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
