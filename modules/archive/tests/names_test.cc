// The names of an archive's files, the times that operators type, and what follows from names.
#include <algorithm>
#include <string>
#include <vector>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "troupe/archive/retention.h"
#include "troupe/rpc/status.h"

namespace troupe::names_test {

using testing::AllOf;
using testing::ElementsAre;
using testing::HasSubstr;
using testing::IsEmpty;

absl::Time At(int64_t seconds) { return absl::FromUnixSeconds(1'803'996'000 + seconds); }  // 14:00
ArchiveName Base(int64_t to) { return {.to = At(to), .writer = {1, 1}}; }
ArchiveName Step(int64_t from, int64_t to, uint32_t writer = 1) {
  return {At(from), At(to), {writer, 1}};
}

ArchiveIndex IndexOf(const std::vector<ArchiveName>& names) {
  std::vector<std::string> paths(names.size());
  std::ranges::transform(names, paths.begin(), &ArchiveName::Path);
  return ArchiveIndex(paths);
}

// Returns the text of the time, or the words of the error.
template <typename Find>
std::string Outcome(Find find) {
  try {
    return TextOfPoint(find());
  } catch (const kj::Exception& error) {
    return Words(error);
  }
}

TEST(ArchiveName, IsAStoredFormat) {
  const absl::Time from = At(189) + absl::Milliseconds(871), to = from + absl::Milliseconds(1003);
  const ArchiveName base{.to = to, .writer = {3, 0x9f2c01ab}}, step{from, to, {12, 5}, true};
  EXPECT_EQ(base.Path(), "bases/20270302T140310.874Z.3-9f2c01ab.base");
  EXPECT_EQ(step.Path(),
            "20270302T1403/20270302T140309.871Z-20270302T140310.874Z.12-00000005.loss.changes");
  EXPECT_EQ(ArchiveName::Parse(base.Path()), base);
  EXPECT_EQ(ArchiveName::Parse(step.Path()), step);
  EXPECT_EQ(base.writer.MarkerPath("c1"), "archivers/3-9f2c01ab.c1");
  EXPECT_EQ(ArchiverStart::OfMarker("archivers/3-9f2c01ab.c1"),
            std::pair(base.writer, std::string("c1")));
}

TEST(ArchiveName, IsNotThatOfAnyOtherFile) {
  const std::string good = Step(1, 2).Path(), marker = ArchiverStart{3, 4}.MarkerPath("c1");
  for (size_t size = 0; size < good.size(); ++size) {
    EXPECT_FALSE(ArchiveName::Parse(good.substr(0, size))) << size;
    EXPECT_FALSE(ArchiveName::Parse(good.substr(size + 1))) << size;
  }
  for (const std::string& path : {good + ".1a2b3c4d.partial", "old/" + good, Step(2, 2).Path(),
                                  Step(2, 1).Path(), marker + ".1a2b3c4d.partial"}) {
    EXPECT_FALSE(ArchiveName::Parse(path)) << path;
    EXPECT_FALSE(ArchiverStart::OfMarker(path)) << path;
  }
}

std::string TypedInBerlin(const char* text) {
  absl::TimeZone zone;
  EXPECT_TRUE(absl::LoadTimeZone("Europe/Berlin", &zone));
  const absl::Time now = absl::FromCivil(absl::CivilSecond(2027, 3, 28, 10), absl::UTCTimeZone());
  return Outcome([&] { return ParsePointInTime(text, now, zone); });  // Summer time is 9 hours old.
}

TEST(PointInTime, IsReadAsPeopleTypeIt) {
  const std::pair<const char*, const char*> cases[] = {
      {"2027-03-02T14:03:10Z", "03-02T14:03:10.000"},
      {"2027-03-02T14:03:10.874Z", "03-02T14:03:10.874"},
      {"2027-03-02t14:03z", "03-02T14:03:00.000"},
      {"2027-03-02 14:03:10 UTC", "03-02T14:03:10.000"},
      {"2027-03-02T14:03:10+05:30", "03-02T08:33:10.000"},
      {"2027-03-02 14:03:10 -0500", "03-02T19:03:10.000"},
      {"2027-03-02 14:03", "03-02T13:03:00.000"},
      {"2027-07-02 14:03:10.5", "07-02T12:03:10.500"},
      {"2027-10-31 02:30+01:00", "10-31T01:30:00.000"},
      {"2027-03-02", "03-01T23:00:00.000"},
      {" 11:59 ", "03-28T09:59:00.000"},
      {"9:05", "03-28T07:05:00.000"},
      {"14:03:10", "03-27T13:03:10.000"},  // Yesterday, in winter time.
      {"09:00 UTC", "03-28T09:00:00.000"},
      {"now", "03-28T10:00:00.000"},
      {"-10m", "03-28T09:50:00.000"},
      {"-1d12h", "03-26T22:00:00.000"},
      {"2d ago", "03-26T10:00:00.000"},
      {"1w 1h ago", "03-21T09:00:00.000"},
      {"@1803996000.25", "03-02T14:00:00.250"}};
  for (const auto& [typed, meant] : cases)
    EXPECT_EQ(TypedInBerlin(typed), std::string("2027-") + meant + "Z") << typed;
}

TEST(PointInTime, IsNeverGuessed) {
  for (const char* typed :
       {"", "z", "10m", "-10", "--10m", "-inf", "14", "25:00", "2:03pm", "@", "2027-02-30 10:00",
        "27-03-02 14:03", "03/02/2027", "14:03 CET", "infinite-future", "1803996000", "-1h2d"})
    EXPECT_THAT(TypedInBerlin(typed), HasSubstr("expected a time such as")) << typed;
  for (const char* typed : {"2027-10-31 02:30", "2027-03-28 02:30", "02:30"})
    EXPECT_THAT(TypedInBerlin(typed), HasSubstr("add the offset from UTC")) << typed;
}

TEST(ArchiveIndex, TakesTheFewestFilesOnEitherSideOfAFork) {
  const ArchiveIndex index = IndexOf(
      {Step(2, 5, 2), Step(1, 2), Base(0), Step(0, 1), Step(2, 3), Step(3, 4), Step(0, 2, 2)});
  EXPECT_THAT(index.ChainOf(At(4)), ElementsAre(Base(0), Step(0, 2, 2), Step(2, 3), Step(3, 4)));
  EXPECT_THAT(index.ChainOf(At(5)), ElementsAre(Base(0), Step(0, 2, 2), Step(2, 5, 2)));
  EXPECT_EQ(index.PointAt(At(2) - absl::Milliseconds(1), "a"), At(1));
  EXPECT_EQ(index.PointAt(At(2), "a"), At(2));
  EXPECT_EQ(index.PointAt(absl::InfiniteFuture(), "a"), At(5));
}

TEST(ArchiveIndex, LetsNoEarlierPointStandInForOneThatLacksAFile) {
  const ArchiveIndex index = IndexOf({Base(0), Step(0, 1), Step(2, 3), Base(5)});
  const auto at = [](const ArchiveIndex& in, int64_t time) {
    return Outcome([&] { return in.PointAt(At(time), "a"); });
  };
  EXPECT_THAT(index.WholePoints(), ElementsAre(At(0), At(1), At(5)));
  EXPECT_THAT(index.BrokenPoints(), ElementsAre(At(2), At(3)));
  EXPECT_THAT(index.ChainOf(At(3)), IsEmpty());
  EXPECT_THAT(at(index, 4), AllOf(HasSubstr("leads to its point 2027-03-02T14:00:02.000Z"),
                                  HasSubstr("before it with --at 2027-03-02T14:00:01.000Z"),
                                  HasSubstr("next one with --at 2027-03-02T14:00:05.000Z")));
  EXPECT_THAT(at(index, -1), HasSubstr("its oldest point is 2027-03-02T14:00:00.000Z"));
  EXPECT_THAT(at(IndexOf({Step(2, 3)}), 3), HasSubstr("lacks the file"));
  EXPECT_THAT(at(IndexOf({}), 3), HasSubstr("has no point yet"));
}

TEST(Retention, KeepsThePointsBehindAMissingFileUntilTheirTimeIsOver) {
  constexpr int64_t kHour = 3600;
  const ArchiveIndex index = IndexOf(
      {Base(0), Step(0, kHour), Step(2 * kHour, 2 * kHour + 1), Step(2 * kHour + 1, 2 * kHour + 2),
       Step(2 * kHour, 2 * kHour + 2), Step(2 * kHour + 2, 3 * kHour), Base(50 * kHour)});
  EXPECT_THAT(UnneededFiles(index, absl::Hours(60)),
              ElementsAre(Step(2 * kHour + 1, 2 * kHour + 2), Step(2 * kHour, 2 * kHour + 1)));
  EXPECT_EQ(UnneededFiles(index, absl::ZeroDuration()).size(), index.files().size() - 1);
}

TEST(Retention, LeavesFewerThan300FilesToAPoint) {
  std::vector<SizedFile> chain = {{Base(1), uint64_t{1} << 40}};
  size_t most = 0;
  for (int64_t now = 2; now < int64_t{8} * 24 * 3600; ++now) {
    chain.push_back({Step(now - 1, now), 1});
    most = std::max(most, chain.size());
    if (now % 20 != 19) continue;  // As often as the archiver tidies.
    while (const auto merge = NextMerge(chain)) {
      const auto first = chain.begin() + static_cast<ptrdiff_t>(merge->first);
      const auto end = first + static_cast<ptrdiff_t>(merge->count);
      first->name.to = end[-1].name.to;
      chain.erase(first + 1, end);
    }
  }
  EXPECT_THAT(most, AllOf(testing::Gt(250), testing::Lt(300)));
}

}  // namespace troupe::names_test
