// Tests of ActorStore: a new primary, or a new replica that catches up, gets all data that is
// stored for an actor.
#include "troupe/actors/replication/actor_store.h"

#include <gtest/gtest.h>

#include "some_updates.h"
#include "start_time.h"

namespace troupe {
namespace {

const ActorId kStoredId{5, "key"};

TEST(ActorStore, AnImageHasAllThatIsHeld) {
  ActorStore store, other;
  store.Apply(kStart, {.actor = kStoredId, .version = {1, 6}, .state = "state", .books = "books"});
  const absl::Duration age = absl::Seconds(30);
  const absl::Time there = kStart - absl::Hours(7);
  for (const ActorUpdate& image :
       UpdatesOf(store.Restamp(kStoredId, {2, 1}).Whole(kStart + age, kStoredId))) {
    ASSERT_EQ(other.Apply(there, image), ActorStore::Outcome::kApplied);
  }
  // This no longer compiles when StoredActor gets a new field. Then check that field, too.
  const auto& [version, state, books, written] = *other.Find(kStoredId);
  EXPECT_EQ(version, (Version{2, 1}));
  EXPECT_EQ(*state, "state");
  EXPECT_EQ(books, "books");
  EXPECT_EQ(written, there - age);
}

TEST(ActorStore, AViewShowsOneBatchWhileLaterOnesChangeAddAndErase) {
  ActorStore store;
  for (const char* key : {"a", "c", "d", "e"})
    store.Apply(kStart, {.actor = {5, key}, .version = {1, 1}, .state = "old"});
  const auto view = store.OpenView({1, 1});
  const auto show = [&] {
    std::string out;
    store.Scan(*view, [&out](const ActorId& actor, const StoredActor* stored) {
      if (stored != nullptr) out += actor.key + "=" + *stored->state + " ";
      return true;
    });
    return out;
  };
  for (const uint64_t seq : {2, 3}) {
    for (const char* key : {"a", "b", "d"})
      store.Apply(kStart, {.actor = {5, key}, .version = {1, seq}, .state = "new"});
  }
  store.Apply(kStart,
              {.actor = {5, "e"}, .kind = ActorUpdate::Kind::kTombstone, .version = {1, 4}});
  store.RaiseMark({1, 4});
  EXPECT_EQ(show(), "a=old c=old d=old e=old ");
  view->ForgetBefore({5, "c"});
  EXPECT_EQ(show(), "c=old d=old e=old ");
}

TEST(ActorStore, OverwritesNoStateThatSomebodyHolds) {
  ActorStore store;
  store.Apply(kStart, {.actor = kStoredId, .version = {1, 1}, .state = "one"});
  const Row held = store.Find(kStoredId)->state;
  store.Apply(kStart, {.actor = kStoredId, .version = {1, 2}, .state = "two"});
  EXPECT_EQ(*held, "one");
  store.Apply(kStart, {.actor = kStoredId, .version = {1, 3}, .state = "six"});
  EXPECT_EQ(*store.Find(kStoredId)->state, "six");
}

TEST(ActorStore, AppendsToBooksOnlyUpToTheirLimit) {
  ActorStore store;
  store.Apply(
      kStart,
      {.actor = kStoredId, .version = {1, 1}, .books = std::string(kStoredBytesMax - 1, 'b')});
  ActorUpdate delta{kStoredId, ActorUpdate::Kind::kDelta, {1, 2}, {1, 1}};
  delta.books_form = ActorUpdate::BooksForm::kAppended;
  delta.books = "xy";
  EXPECT_EQ(store.Apply(kStart, delta), ActorStore::Outcome::kWrongBase);
  delta.books = "x";
  EXPECT_EQ(store.Apply(kStart, delta), ActorStore::Outcome::kApplied);
  EXPECT_EQ(store.bytes(), kStoredBytesMax);
}

}  // namespace
}  // namespace troupe
