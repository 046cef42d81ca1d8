#include "troupe/actors/replication/actor_store.h"

#include <algorithm>

#include "absl/container/inlined_vector.h"
#include "troupe/actors/calls/limits.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication/state_patch.h"
#include "troupe/actors/state/row_changes.h"

namespace troupe {
namespace {

using StateForm = ActorUpdate::StateForm;
using BooksForm = ActorUpdate::BooksForm;

// Each update passes through the functions that are marked `always_inline`, on every replica. Their
// usual case is a few instructions, which is less than a call costs.

size_t BytesOf(const StoredActor& actor) { return SizeOfRow(actor.state) + actor.books.size(); }

// Returns the outcome that applying `update` to `held` would have. `held` may be null.
[[gnu::always_inline]] inline ActorStore::Outcome Judge(const StoredActor* held,
                                                        const ActorUpdate& update) {
  using enum ActorStore::Outcome;
  if (update.version <= (held == nullptr ? Version() : held->version)) return kOlder;
  if (update.kind != ActorUpdate::Kind::kDelta) return kApplied;
  if (held == nullptr || held->tombstone() || held->version != update.base) return kWrongBase;
  const bool state_fits =
      update.state_form != StateForm::kPatch || PatchFits(held->state->size(), update.state);
  const bool books_fit = update.books_form == BooksForm::kWhole ||
                         BytesOf(*held) + update.books.size() <= kStoredBytesMax;
  return state_fits && books_fit ? kApplied : kWrongBase;
}

[[gnu::always_inline]] inline void ChangeState(const ActorUpdate& update, StoredActor& held) {
  if (update.state_form == StateForm::kSame) return;
  if (update.state_form == StateForm::kPatch) {
    PatchState(update.state, held.state);
  } else if (update.state.empty()) {
    static const std::string kEmpty;
    held.state = Row(Row(), &kEmpty);
  } else {
    Overwrite(held.state, update.state);
  }
}

[[gnu::always_inline]] inline void ChangeBooks(const ActorUpdate& update, RecycledString& books) {
  if (update.books_form == BooksForm::kAppended) {
    books += update.books;
  } else if (books.empty() && update.books.empty()) {
    return;
  } else if (update.books.size() <= books.capacity() &&
             books.capacity() / 2 <= update.books.size()) {
    books = update.books;
  } else {
    RecycledString(update.books).swap(books);  // Frees the room that is not needed.
  }
}

}  // namespace

ActorUpdate StoredActor::Whole(absl::Time now, ActorView actor) const {
  if (tombstone())
    return {.actor = actor, .kind = ActorUpdate::Kind::kTombstone, .version = version};
  const int64_t age_ms =
      std::clamp<int64_t>(absl::ToInt64Milliseconds(now - written), 0, UINT32_MAX);
  return {.actor = actor,
          .version = version,
          .state = *state,
          .books = books,
          .age_ms = static_cast<uint32_t>(age_ms)};
}

ActorStore::Entry* ActorStore::EntryOf(ActorView actor) {
  if (actor.type == kRowType && appended_ != nullptr && ActorView::Equal()(appended_->first, actor))
    return appended_;
  const auto found = actors_.find(actor);
  return found == actors_.end() ? nullptr : &*found;
}

const StoredActor* ActorStore::FindWithTombstones(ActorView actor) const {
  const auto found = actors_.find(actor);
  return found == actors_.end() ? nullptr : &found->second;
}

const StoredActor* ActorStore::Find(const ActorId& actor) const {
  const StoredActor* held = FindWithTombstones(actor);
  return held == nullptr || held->tombstone() ? nullptr : held;
}

Version ActorStore::VersionOf(const ActorId& actor) const {
  const StoredActor* held = FindWithTombstones(actor);
  return held == nullptr ? Version() : held->version;
}

ActorStore::Entry& ActorStore::Insert(ActorView actor) {
  auto& entry = *actors_.try_emplace(static_cast<ActorId>(actor)).first;
  in_order_.insert(in_order_.end(), &entry);  // Snapshots, disks and backups come in order.
  if (actor.type == kRowType) ++rows_;
  key_bytes_ += actor.key.size();
  return entry;
}

void ActorStore::Erase(Entry* entry) {
  if (entry->first.type == kRowType) --rows_;
  key_bytes_ -= entry->first.key.size();
  bytes_ -= BytesOf(entry->second);
  if (entry == appended_) appended_ = nullptr;
  in_order_.erase(entry);
  actors_.erase(actors_.find(entry->first));
}

// Prepares a change of an actor: adds its entry if `found` is null, gives the old value to the open
// views, sets the version, and notes the change in recent_.
[[gnu::always_inline]] inline StoredActor& ActorStore::Stamp(Entry* found, ActorView actor,
                                                             Version version, EntryChange change) {
  if (notes_ != nullptr) [[unlikely]]
    notes_->Add(actor, version, change);
  if (found == nullptr) {
    found = &Insert(actor);
  } else if (!views_.empty()) {
    Preserve(*found);
  }
  // PassMark() erases a tombstone when it passes the change with the tombstone's version. So
  // recent_ must have only one such change, or the second would point to the erased entry.
  if (std::exchange(found->second.version, version) == version) return found->second;
  sorted_ &= recent_.empty() || recent_.back().version <= version;
  recent_.push_back({version, found, change == EntryChange::kErased});
  return found->second;
}

ActorStore::Outcome ActorStore::ApplyAcknowledged(absl::Time now, const ActorUpdate& image) {
  if (EntryOf(image.actor) != nullptr || image.kind != ActorUpdate::Kind::kImage)
    return Apply(now, image);
  Fill(now, image);
  return Outcome::kApplied;
}

void ActorStore::Fill(absl::Time now, const ActorUpdate& image) {
  if (EntryOf(image.actor) != nullptr) return;
  StoredActor& held = Insert(image.actor).second;
  held = {image.version, nullptr, RecycledString(image.books),
          now - absl::Milliseconds(image.age_ms)};
  ChangeState(image, held);
  bytes_ += BytesOf(held);
}

void ActorStore::Evict(const ActorId& actor) {
  PassMark();  // No change in recent_ may point to the entry.
  Entry* const entry = EntryOf(actor);
  if (entry == nullptr) return;
  partial_ = true;
  Erase(entry);
}

// Applies an update that fits.
[[gnu::always_inline]] inline void ActorStore::Commit(Entry* found, absl::Time now,
                                                      const ActorUpdate& update, Row state) {
  const bool appends = update.books_form == BooksForm::kAppended;
  if (appends) appended_ = found;
  const bool tombstone = update.kind == ActorUpdate::Kind::kTombstone;
  const EntryChange change = tombstone ? EntryChange::kErased
                             : appends ? EntryChange::kAppended
                                       : EntryChange::kReplaced;
  StoredActor& held = Stamp(found, update.actor, update.version, change);
  bytes_ -= BytesOf(held);
  if (tombstone) {
    held = {.version = update.version};
    return;
  }
  if (state == nullptr) {
    ChangeState(update, held);
  } else {
    held.state = std::move(state);
  }
  ChangeBooks(update, held.books);
  held.written = update.age_ms == 0 ? now : now - absl::Milliseconds(update.age_ms);
  bytes_ += BytesOf(held);
}

bool ActorStore::ApplyBatch(absl::Time now, Version version, const Updates& updates) {
  absl::InlinedVector<std::pair<Entry*, ActorUpdate>, 4> all;
  for (std::string_view rest = updates.bytes(); !rest.empty();) {
    auto& [found, update] = all.emplace_back();
    if (!update.TakeFrom(rest) || !update.IsWellFormed() || update.version != version) return false;
    found = EntryOf(update.actor);
    if (Judge(found ? &found->second : nullptr, update) != Outcome::kApplied) return false;
  }
  // A faulty primary may name an actor twice. Only the first update was judged against its base.
  for (const auto& [found, update] : all) {
    if (found == nullptr) {
      Apply(now, update);
    } else if (found->second.version != version) {
      Commit(found, now, update, nullptr);
    }
  }
  return true;
}

ActorStore::Outcome ActorStore::ApplyTo(Entry* found, absl::Time now, const ActorUpdate& update,
                                        Row state) {
  const Outcome outcome = Judge(found == nullptr ? nullptr : &found->second, update);
  if (outcome == Outcome::kApplied) Commit(found, now, update, std::move(state));
  return outcome;
}

const StoredActor& ActorStore::Restamp(const ActorId& actor, Version version) {
  return Stamp(EntryOf(actor), actor, std::max(version, VersionOf(actor)),
               Has(actor) ? EntryChange::kReplaced : EntryChange::kErased);
}

std::vector<Report::Entry> ActorStore::ListAboveMark() const {
  std::vector<Report::Entry> out;
  for (const auto& [version, entry, tombstone] : recent_) {
    if (version > mark_ && entry->second.version == version) out.push_back({entry->first, version});
  }
  std::ranges::sort(out, {}, &Report::Entry::actor);
  return out;
}

std::vector<Report::Entry> ActorStore::ListAll() const {
  std::vector<Report::Entry> out;
  out.reserve(size());
  for (const auto* entry : in_order_) out.push_back({entry->first, entry->second.version});
  return out;
}

// ---- Views

void ActorStore::View::ForgetBefore(const ActorId& first) {
  first_ = std::max(first_, first);
  old_.erase(old_.begin(), old_.lower_bound(first_));
}

std::shared_ptr<ActorStore::View> ActorStore::OpenView(Version last_batch) {
  auto view = std::make_shared<View>(last_batch);
  views_.push_back(view);
  return view;
}

// Gives the value of an entry that is about to change to each open view that still needs it.
void ActorStore::Preserve(const Entry& entry) {
  std::erase_if(views_, [](const auto& view) { return view.expired(); });
  const auto& [actor, stored] = entry;
  for (const auto& open : views_) {
    View& view = *open.lock();
    if (stored.version <= view.batch_ && !stored.tombstone() && actor >= view.first_)
      view.old_.insert(entry);
  }
}

void ActorStore::Scan(const View& view,
                      absl::FunctionRef<bool(const ActorId&, const StoredActor*)> visit) const {
  auto old = view.old_.begin();
  auto held = in_order_.lower_bound(ActorView(view.first_));
  for (bool more = true; more && (old != view.old_.end() || held != in_order_.end());) {
    if (held == in_order_.end() || (old != view.old_.end() && old->first <= (*held)->first)) {
      if (held != in_order_.end() && old->first == (*held)->first) ++held;
      more = visit(old->first, old->second.tombstone() ? nullptr : &old->second);
      ++old;
    } else {
      const auto& [actor, stored] = **held++;
      more = visit(actor, stored.version > view.batch_ || stored.tombstone() ? nullptr : &stored);
    }
  }
}

// ---- The mark

void ActorStore::RaiseMark(Version mark) {
  // Batch 0 of an epoch does not exist. As a mark, it would claim that all replicas have everything
  // from earlier epochs, and one that lacks an unacknowledged batch would count as set back
  // (P3.27).
  if (mark <= mark_ || mark.seq == 0) return;
  mark_ = mark;
  PassMark();
}

// Forgets the changes up to the mark, and erases their tombstones.
void ActorStore::PassMark() {
  if (!std::exchange(sorted_, true))
    std::ranges::sort(recent_.begin() + passed_, recent_.end(), {}, &Change::version);
  for (; passed_ < recent_.size() && recent_[passed_].version <= mark_; ++passed_) {
    const auto& [version, entry, tombstone] = recent_[passed_];
    if (tombstone && entry->second.version == version) Erase(entry);
  }
  constexpr size_t kErasedAtOnce = 8;  // Fewer are not worth moving the others.
  if (passed_ < kErasedAtOnce || 2 * passed_ < recent_.size()) return;
  recent_.erase(recent_.begin(), recent_.begin() + std::exchange(passed_, 0));
  if (recent_.capacity() > 8 * (recent_.size() + 4)) recent_.shrink_to_fit();
}

}  // namespace troupe
