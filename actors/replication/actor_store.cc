#include "troupe/actors/replication/actor_store.h"

#include <algorithm>

#include "troupe/actors/calls/limits.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/replication/state_patch.h"

namespace troupe {
namespace {

using StateForm = ActorUpdate::StateForm;
using BooksForm = ActorUpdate::BooksForm;

bool ById(const Report::Entry& a, const Report::Entry& b) { return a.actor < b.actor; }

size_t BytesOf(const StoredActor& actor) { return SizeOfRow(actor.state) + actor.books.size(); }

ActorStore::Outcome Judge(const StoredActor* held, const ActorUpdate& update) {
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

void ChangeState(const ActorUpdate& update, StoredActor& held) {
  if (update.state_form == StateForm::kSame) return;
  if (update.state_form == StateForm::kPatch) {
    held.state = std::make_shared<std::string>(ApplyPatch(*held.state, update.state));
  } else if (held.state_is_own && held.state.use_count() == 1 &&
             held.state->size() == update.state.size()) {
    std::ranges::copy(update.state, const_cast<char*>(held.state->data()));
  } else {
    held.state = std::make_shared<std::string>(update.state);
  }
  held.state_is_own = true;
}

void ChangeBooks(const ActorUpdate& update, std::string& books) {
  if (update.books_form == BooksForm::kAppended) {
    books += update.books;
  } else if (update.books.size() <= books.capacity() &&
             books.capacity() / 2 <= update.books.size()) {
    books = update.books;
  } else {
    std::string(update.books).swap(books);  // Takes no more memory than it needs.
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

ActorStore::Outcome ActorStore::Check(const ActorUpdate& update) const {
  return Judge(FindWithTombstones(update.actor), update);
}

StoredActor& ActorStore::Stamp(Table::iterator found, ActorView actor, Version version) {
  if (found == actors_.end()) {
    found = actors_.try_emplace(static_cast<ActorId>(actor)).first;
    if (actor.type == kRowType) ++rows_;
  }
  // RaiseMark() erases a tombstone at the entry with its version, so there must be only one.
  if (std::exchange(found->second.version, version) == version) return found->second;
  sorted_ &= recent_.empty() || recent_.back().first <= version;
  recent_.emplace_back(version, &*found);
  return found->second;
}

ActorStore::Outcome ActorStore::Apply(absl::Time now, const ActorUpdate& update, Row state) {
  const auto found = actors_.find(update.actor);
  const Outcome outcome = Judge(found == actors_.end() ? nullptr : &found->second, update);
  if (outcome != Outcome::kApplied) return outcome;
  StoredActor& held = Stamp(found, update.actor, update.version);
  bytes_ -= BytesOf(held);
  if (update.kind == ActorUpdate::Kind::kTombstone) {
    held = {.version = update.version};
    return outcome;
  }
  if (state == nullptr) {
    ChangeState(update, held);
  } else {
    held.state = std::move(state);
    held.state_is_own = false;
  }
  ChangeBooks(update, held.books);
  held.written = update.age_ms == 0 ? now : now - absl::Milliseconds(update.age_ms);
  bytes_ += BytesOf(held);
  return outcome;
}

const StoredActor& ActorStore::Restamp(const ActorId& actor, Version version) {
  return Stamp(actors_.find(actor), actor, std::max(version, VersionOf(actor)));
}

std::vector<Report::Entry> ActorStore::ListAboveMark() const {
  std::vector<Report::Entry> out;
  for (const auto& [version, entry] : recent_) {
    if (version > mark_ && entry->second.version == version) out.push_back({entry->first, version});
  }
  std::sort(out.begin(), out.end(), ById);
  return out;
}

std::vector<Report::Entry> ActorStore::ListAll() const {
  std::vector<Report::Entry> out;
  out.reserve(size());
  for (const auto& [actor, held] : actors_) out.push_back({actor, held.version});
  std::sort(out.begin(), out.end(), ById);
  return out;
}

void ActorStore::RaiseMark(Version mark) {
  // A mark names a batch that all copies have confirmed, or P3.27 would take whole disks for
  // faulty.
  if (mark <= mark_ || mark.seq == 0) return;
  mark_ = mark;
  if (!std::exchange(sorted_, true))
    std::ranges::sort(recent_, {}, [](const auto& change) { return change.first; });
  for (; !recent_.empty() && recent_.front().first <= mark; recent_.pop_front()) {
    const auto& [actor, held] = *recent_.front().second;
    if (!held.tombstone() || held.version != recent_.front().first) continue;
    if (actor.type == kRowType) --rows_;
    actors_.erase(actors_.find(actor));
  }
}

void ActorStore::Find(const ActorQuery& query, size_t& left, FoundActors& found) const {
  for (const auto& [actor, entry] : actors_) {
    if (left == 0 || found.actors.size() == ActorQuery::kFoundMax) {
      found.all = false;
      return;
    }
    --left;
    const auto text = query.texts.find(actor.type);
    const bool fits =
        text != query.texts.end() && actor.key.find(text->second) != std::string::npos;
    if (fits && !entry.tombstone()) found.actors.push_back(actor);
  }
}

}  // namespace troupe
