// Helpers that make the bytes which the copies of a shard store and exchange.
#pragma once

#include "troupe/actors/replication/shard_replica.h"
#include "troupe/actors/state/actor_books.h"

namespace troupe {

inline Updates UpdatesOf(const ActorUpdate& update) {
  std::string bytes;
  update.AppendTo(bytes);
  return Updates(std::move(bytes));
}

// For tests in which no record gets old.
inline ActorChange NextChange(const std::string& state, RecordTable& records, BooksWriter& writer) {
  auto [bytes, whole] = writer.Write(absl::UnixEpoch(), {}, records, nullptr);
  using enum ActorUpdate::BooksForm;
  return {.state = std::make_shared<const std::string>(state),
          .books = std::move(bytes),
          .books_form = whole ? kWhole : kAppended};
}

}  // namespace troupe
