// CrashNote and RecentRuns: which runs a crash lists as suspects, and which one it names.
#include "troupe/runtime/crash_note.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <array>

namespace troupe {
namespace {

using ::testing::Contains;
using ::testing::ElementsAre;

class CrashNoteTest : public ::testing::Test {
 protected:
  static UserCode Call(RecentRuns& loop, uint64_t call, std::string key = "k") {
    return UserCode({.type = 7, .key = std::move(key), .hash = 5}, &loop)
        .For({"Stock.share", call, Caller::kKnown});
  }
  static uint32_t Enter(const UserCode& code) {
    const UserCode::Scope scope(code);
    return code.fingerprint();
  }
  // Returns the note as another node reads it.
  CrashNote Crash(const UserCode& running = {}) const {
    const std::array<const RecentRuns*, 4> loops = {&own_, nullptr, &other_, &own_};
    CrashNote note;
    note.Complete(CrashFacts::OfUnknownCode("SIGABRT", running, loops), absl::UnixEpoch());
    return CrashNote::Parse(note.bytes()).value();
  }

  RecentRuns own_, other_;
};

TEST_F(CrashNoteTest, ListsEachRecentRunOfAllLoopsOnce) {
  const uint32_t first = Enter(Call(own_, 1)), second = Enter(Call(own_, 2));
  Enter(Call(own_, 1));
  const uint32_t elsewhere = Enter(Call(other_, 3));
  EXPECT_EQ(Crash().blame, CrashBlame::kNobody);
  EXPECT_THAT(Crash().suspects(), ElementsAre(first, second, elsewhere));
}

TEST_F(CrashNoteTest, ListsARunThatCameHundredsOfTurnsEarlier) {
  for (uint64_t call = 1000; call < 5000; ++call) Enter(Call(own_, call));
  const uint32_t culprit = Enter(Call(own_, 1));
  for (uint64_t call = 2; call < 270; ++call) Enter(Call(own_, call));
  EXPECT_THAT(Crash().suspects(), Contains(culprit));
  EXPECT_EQ(Crash().suspect_count, CrashNote::kSuspectsMax);
}

TEST_F(CrashNoteTest, HasRoomForTheLongestKeyAndSomeSuspects) {
  for (uint64_t call = 2; call < 500; ++call) Enter(Call(own_, call));
  const std::string key(CrashNote::kKeyBytesMax, 'x');
  const CrashNote note = Crash(Call(own_, 1, key));
  EXPECT_EQ(note.blame, CrashBlame::kWasRunning);
  EXPECT_EQ(note.key(), key);
  EXPECT_THAT(note.suspects(), Contains(Call(own_, 499).fingerprint()));
}

TEST_F(CrashNoteTest, LeavesOutOldRunsUnlessTheyHaveGoneOn) {
  const absl::Time start = absl::UnixEpoch();
  const uint32_t ended = Enter(Call(own_, 1)), waiting = Enter(Call(own_, 2));
  own_.Age(start);
  EXPECT_THAT(Crash().suspects(), Contains(ended));
  Enter(Call(own_, 2));
  own_.Age(start + RecentRuns::kKeptFor);
  EXPECT_THAT(Crash().suspects(), ElementsAre(waiting));
}

TEST_F(CrashNoteTest, NamesTheTrialThatHasRunLast) {
  own_.BeginTrial(Call(own_, 1));
  own_.BeginTrial(Call(own_, 2));
  other_.BeginTrial(Call(other_, 3));
  EXPECT_EQ(Crash().call, 2u);
  Enter(Call(own_, 1));  // It goes on after a wait.
  Enter(Call(own_, 4));
  const CrashNote note = Crash(Call(own_, 4));
  EXPECT_EQ(note.blame, CrashBlame::kWasOnTrial);
  EXPECT_EQ(note.call, 1u);
  own_.EndAllTrials();
  EXPECT_EQ(Crash().call, 3u);
}

TEST_F(CrashNoteTest, NamesAnOldTrialOnlyIfItsOffloadedWorkCrashes) {
  own_.BeginTrial(Call(own_, 1));
  for (const int second : {1, 2}) own_.Age(absl::FromUnixSeconds(second));
  EXPECT_EQ(Crash().blame, CrashBlame::kNobody);
  EXPECT_EQ(Crash(Call(own_, 1).Clone()).blame, CrashBlame::kWasOnTrial);
}

TEST_F(CrashNoteTest, IsRefusedIfItClaimsAConvictionOrMoreSuspectsThanItHas) {
  CrashNote note;
  note.blame = CrashBlame::kConvicted;
  EXPECT_FALSE(CrashNote::Parse(note.bytes()).has_value());
  note.blame = CrashBlame::kNobody;
  const auto bytes = note.bytes();
  ASSERT_TRUE(CrashNote::Parse(bytes).has_value());
  note.suspect_count = 60000;
  EXPECT_FALSE(CrashNote::Parse(bytes).has_value());
}

}  // namespace
}  // namespace troupe
