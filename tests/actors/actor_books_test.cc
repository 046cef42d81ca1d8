#include "troupe/actors/state/actor_books.h"

#include <gtest/gtest.h>

namespace troupe {
namespace {

const absl::Time kBooksWritten = absl::FromUnixSeconds(1000);

ActorBooks FullBooks() {
  return {{.agenda = {SetOf(2), {absl::InfinitePast(), kBooksWritten}}},
          std::make_shared<BegunTurn>(BegunTurn{.header = {.actor = {1, "a"}},
                                                .deadline = kBooksWritten + absl::Seconds(3)})};
}

TEST(ActorBooks, AreReadAsTheyWereWrittenWhateverTheClock) {
  const ActorBooks books = FullBooks();
  const ActorBooks read = ActorBooks::Read(books.Encode(kBooksWritten), absl::UnixEpoch());
  EXPECT_TRUE(read.summary.has_begun);
  EXPECT_EQ(read.summary.agenda, books.summary.agenda);
  EXPECT_EQ(read.begun->deadline, absl::FromUnixSeconds(3));
}

TEST(ActorBooks, OfAPlainActorNeedNoMemoryOfTheirOwn) {
  EXPECT_EQ(ActorBooks().Encode(kBooksWritten), "");
}

TEST(ActorBooks, ThatAreCutShortAreRefused) {
  const std::string bytes(FullBooks().Encode(kBooksWritten));
  for (size_t size = 1; size < bytes.size(); ++size)
    EXPECT_THROW(ActorBooks::Read(bytes.substr(0, size), kBooksWritten), kj::Exception) << size;
}

}  // namespace
}  // namespace troupe
