#include "troupe/actors/node/expired_books.h"

#include "troupe/actors/state/actor_books.h"

namespace troupe {
namespace {

// Less is not worth a write to all copies. It goes with the actor's next change.
constexpr size_t kFreedBytesMin = 128;

// An actor that has called others stays, because they may remember its turn numbers.
bool HasOnlyRecords(const StoredActor& stored) {
  if (!stored.state->empty()) return false;
  const BooksSummary summary = BooksSummary::Of(stored.books);
  return !summary.called && !summary.MustRun() && summary.agenda == Agenda();
}

}  // namespace

std::set<ActorId> ListPerhapsExpired(absl::Time now, const ActorStore& store) {
  std::set<ActorId> out;
  store.ForEachWithoutRows(
      [&, long_ago = now - kRecordAge](const ActorId& actor, const StoredActor& stored) {
        const bool old = stored.books.size() > kFreedBytesMin && stored.written < long_ago;
        if (old || HasOnlyRecords(stored)) out.insert(actor);
      });
  return out;
}

std::optional<ActorChange> WithoutExpired(absl::Time now, const StoredActor& stored) {
  ActorBooks books;
  const auto read = [&] { books = ActorBooks::Read(stored.books, stored.written); };
  if (kj::runCatchingExceptions(read) != nullptr) return std::nullopt;  // Its activation says why.
  books.records.Age(now);
  if (books.records.empty() && HasOnlyRecords(stored)) return ActorChange{.removed = true};
  std::string bytes = std::move(books).Encode(now);
  if (bytes.size() + kFreedBytesMin > stored.books.size()) return std::nullopt;
  return ActorChange{.books = std::move(bytes)};
}

}  // namespace troupe
