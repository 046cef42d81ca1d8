#include "troupe/actors/replication/held_answers.h"

#include <utility>

namespace troupe {
namespace {

constexpr size_t kUpdateBytes = 256;  // The size of an update without its state and books.

}  // namespace

HeldAnswers::Dirty& HeldAnswers::Slot(const ActorId& actor) {
  auto [it, fresh] = dirty_.try_emplace(actor);
  if (fresh) order_.push_back(it);
  return it->second;
}

void HeldAnswers::Stage(const ActorId& actor, ActorChange change) {
  Dirty& dirty = Slot(actor);
  if (dirty.staged.has_value()) {
    // An earlier change of this actor is still waiting for the next batch.
    ActorChange& older = *dirty.staged;
    if (change.state == nullptr) change.state = older.state;
    change.rows.Merge(std::move(older.rows));
    if (change.books_form == ActorUpdate::BooksForm::kAppended) {
      change.books = std::move(older.books) + change.books;
      change.books_form = older.books_form;
    }
  }
  dirty.staged = std::move(change);
  dirty.live = false;
  dirty.for_staged.insert(dirty.for_staged.end(), dirty.for_live.begin(), dirty.for_live.end());
  dirty.for_live.clear();
}

size_t HeldAnswers::StagedRowBytes(const ActorId& actor) const {
  const auto it = dirty_.find(actor);
  return it == dirty_.end() || !it->second.staged ? 0 : it->second.staged->rows.bytes();
}

bool HeldAnswers::Expose(const ActorId& actor, TurnState turn, size_t live_bytes) {
  if (!dirty()) return false;
  auto it = dirty_.find(actor);
  if (it == dirty_.end()) return false;
  // Only the changes of finished methods must go into the next batch. If the actor is in the middle
  // of a method (kOpen), the changes of its earlier methods are either in `staged` or already in a
  // batch. So if `staged` is empty, there is nothing to add.
  if (turn == TurnState::kOpen && !it->second.staged.has_value()) return false;
  size_t bytes = kUpdateBytes + live_bytes;
  if (const auto& staged = it->second.staged) {
    bytes += staged->rows.bytes() + (staged->state == nullptr ? 0 : staged->state->size());
  }
  exposed_bytes_ += bytes - std::exchange(it->second.exposed_bytes, bytes);
  return true;
}

void HeldAnswers::Hold(Held held, const ActorId& actor, HoldKind kind, uint64_t seq) {
  auto it = dirty_.find(actor);
  if (it != dirty_.end() && it->second.live && kind != HoldKind::kOutgoing) {
    it->second.for_live.push_back(held);
  } else if (it != dirty_.end() && it->second.staged.has_value()) {
    it->second.for_staged.push_back(held);
  } else {
    waiting_.emplace(seq, held);
  }
}

void HeldAnswers::Cut(ActorSource& source, uint64_t seq, size_t bytes_max, ActorSource::Take take) {
  size_t bytes = 0;
  const auto add = [&](const ActorId& actor, ActorChange&& change, HeldList& covered) {
    for (const Held& held : covered) waiting_.emplace_hint(waiting_.end(), seq, held);
    covered.clear();
    bytes += kUpdateBytes + change.books.size() + SizeOfRow(change.state) + change.rows.bytes();
    take(actor, std::move(change));
  };
  std::erase_if(order_, [&](const auto entry) {
    auto& [actor, dirty] = *entry;
    if (std::exchange(dirty.exposed_bytes, 0) == 0 && bytes >= bytes_max) return false;
    if (auto newer = dirty.live ? source.Encode(actor) : std::nullopt) {
      dirty.live = false;
      dirty.staged ? Stage(actor, *std::move(newer))
                   : add(actor, *std::move(newer), dirty.for_live);
    }
    if (dirty.staged) add(actor, *std::exchange(dirty.staged, std::nullopt), dirty.for_staged);
    if (dirty.live) return false;  // The actor runs a method.
    dirty_.erase(entry);
    return true;
  });
  exposed_bytes_ = 0;
  own_rows_dirty_ = false;
  source.EncodeOwnRows(seq, take);
}

void HeldAnswers::Release(uint64_t complete, uint64_t confirmed, HoldTokens& out) {
  if (!MayRelease(complete)) return;
  auto end = waiting_.upper_bound(complete);
  for (auto it = waiting_.begin(); it != end; it = waiting_.erase(it)) {
    const Held& held = it->second;
    if (held.confirmation <= confirmed) {
      out.push_back(held.token);
    } else {
      unconfirmed_.emplace(held.confirmation, held.token);
    }
  }
  auto sure = unconfirmed_.upper_bound(confirmed);
  for (auto it = unconfirmed_.begin(); it != sure; it = unconfirmed_.erase(it)) {
    out.push_back(it->second);
  }
}

std::vector<HoldToken> HeldAnswers::TakeAll() {
  std::vector<HoldToken> out;
  for (const auto& [confirmation, token] : unconfirmed_) out.push_back(token);
  for (const auto& [seq, held] : waiting_) out.push_back(held.token);
  for (const auto entry : order_) {
    const Dirty& dirty = entry->second;
    for (const Held& held : dirty.for_staged) out.push_back(held.token);
    for (const Held& held : dirty.for_live) out.push_back(held.token);
  }
  *this = HeldAnswers();
  return out;
}

}  // namespace troupe
