// An archiver's files, from made-up cuts: through weeks of faults, when damaged, and as a format.
#include <unistd.h>

#include <algorithm>
#include <atomic>
#include <filesystem>
#include <fstream>
#include <list>
#include <random>
#include <set>
#include <thread>

#include "absl/strings/escaping.h"
#include "absl/strings/str_cat.h"
#include "actor_history.h"
#include "archive_keeper.h"
#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "troupe/actors/activation/savepoint.h"
#include "troupe/rpc/status.h"

namespace troupe::files_test {

namespace fs = std::filesystem;
using testing::ElementsAre;
using testing::HasSubstr;

using Shard = std::map<ActorId, std::pair<std::string, std::string>>;  // State and books.
using Shards = std::map<ShardId, Shard>;

constexpr uint64_t kType = 0x8000'0000'0000'0007;
constexpr TypeHome kHome = {0, 3};
constexpr Id128 kCluster = {3, 4};
const absl::Time kStart = absl::FromUnixSeconds(1'803'996'000);

std::string BytesOf(const std::string& path) {
  std::string bytes(fs::file_size(path), '\0');
  std::ifstream(path).read(bytes.data(), std::ssize(bytes));
  return bytes;
}

void Put(const fs::path& path, const std::string& bytes) {
  fs::create_directories(path.parent_path());
  std::ofstream(path) << bytes;
}

template <typename Work>
std::string ErrorOf(Work work) {
  try {
    work();
  } catch (const kj::Exception& error) {
    return Words(error);
  }
  return "";
}

void Apply(MergedShard&& changes, Shard& shard) {
  for (; const ActorUpdate* entry = changes.get(); changes.Next()) {
    auto& [state, books] = shard[ActorId(entry->actor)];
    state = entry->state;
    books.replace(OffsetOfPiece(*entry), books.npos, entry->books);
    if (entry->kind == ActorUpdate::Kind::kTombstone) shard.erase(ActorId(entry->actor));
  }
}

Shards ContentsOf(const ArchivePoint& point) {
  Shards shards;
  for (const auto& [shard, position] : point.shards())
    Apply(MergedShard(LayersOf(point.files(), shard)), shards[shard]);
  return shards;
}

// As a primary sends them.
Updates ChangesBetween(const Shard& old, const Shard& present) {
  std::string bytes;
  Shard both = present;
  both.insert(old.begin(), old.end());
  for (const auto& [id, entry] : both) {
    const auto was = old.find(id);
    const std::string_view books = entry.second;
    if (!present.contains(id)) {
      ActorUpdate{.actor = id, .kind = ActorUpdate::Kind::kTombstone}.AppendTo(bytes);
    } else if (was == old.end() || was->second != entry) {
      const bool grows = was != old.end() && books.starts_with(was->second.second);
      const size_t offset = grows ? was->second.second.size() : 0;
      PieceOf({.actor = id, .state = entry.first, .books = books.substr(offset)}, offset)
          .AppendTo(bytes);
    }
  }
  return Updates(std::move(bytes));
}

// A directory that stands for a bucket. Like rclone, it deletes in any order.
class Bucket final : public ArchiveStore {
 public:
  Bucket(const std::string& place, const std::string& local)
      : ArchiveStore(place, local), files_(At(place, "")) {}

  std::vector<std::string> List(const std::string& folder) const override {
    return files_->List(folder);
  }
  void Upload(const std::vector<std::string>& paths) const override {
    for (const std::string& path : paths) {
      Step();
      const fs::path draft = absl::StrCat(location(), "-", ++drafts_),
                     file = location() + "/" + path;
      fs::copy_file(local() + "/" + path, draft);
      for (std::error_code error; fs::exists(draft); fs::rename(draft, file, error))
        fs::create_directory(file.parent_path(), error);
      Step();
    }
  }
  void UploadIfOtherSize(const std::vector<std::string>& paths) const override {
    for (const std::string& path : paths) {
      if (fs::file_size(local() + "/" + path) != fs::file_size(location() + "/" + path))
        Upload({path});
    }
  }
  void Delete(const std::vector<std::string>& paths) const override {
    if (refuses_deleting) Throw(Failed("access denied"));
    for (const std::string& path : std::set(paths.begin(), paths.end())) {
      Step();
      files_->Delete({path});
    }
    DeleteLocal(paths);
  }
  void DropCopies(const std::vector<std::string>& paths) const override { DeleteLocal(paths); }

  mutable std::atomic<int64_t> steps_left = INT64_MAX;
  bool refuses_deleting = false;

 private:
  void Step() const {
    if (--steps_left < 0) Throw(Failed("the bucket is away"));
  }
  void Fetch(const std::vector<std::string>& paths) const override {
    for (const std::string& path : paths)
      Put(local() + "/" + path, BytesOf(location() + "/" + path));
  }

  const std::unique_ptr<ArchiveStore> files_;
  mutable std::atomic<int> drafts_ = 0;
};

class ArchiveFiles : public testing::Test {
 protected:
  struct Writer {
    Writer(const ArchiveFiles& test, const std::string& local)
        : bucket(test.place_, test.root_ + "/" + local),
          keeper(bucket, {kCluster, 7, test.keep_}) {}

    Bucket bucket;
    ArchiveKeeper keeper;
    std::map<ShardId, ShardPosition> known = keeper.Restart().shards;
  };

  ArchiveFiles() {
    fs::create_directories(place_);
    for (ShardId shard = 0; shard < kHome.shards; ++shard) versions_[shard].emplace_back();
  }
  ~ArchiveFiles() noexcept override { fs::remove_all(root_); }

  size_t Below(size_t end) { return random_() % end; }
  Shard& Change(ShardId shard) {
    return versions_[shard].emplace_back(Shard(versions_[shard].back()));
  }
  void Set(const std::string& key, const std::string& state) {
    Shard& shard = Change(kHome.ShardOf({kType, key}));
    state.empty() ? (void)shard.erase({kType, key}) : (void)(shard[{kType, key}].first = state);
  }
  // Actors often change back, and a log grows or begins again.
  void ChangeAtRandom() {
    for (size_t left = Below(4); left > 0; --left) {
      Set(absl::StrCat("k", Below(12)), std::string(Below(3), 'x'));
      std::string& log = Change(static_cast<ShardId>(Below(kHome.shards)))[{1, "log"}].second;
      log = absl::StrCat(Below(20) == 0 ? "" : log, Below(100));
    }
  }

  // With `scans`, some shards are read whole although the writer knows them.
  void Cut(Writer& writer, absl::Duration later, const std::string& loss = "", size_t scans = 0) {
    NewPoint point{{now_ += later, kCluster, 1, {}, loss}, {9, cuts_.size()}, {}, {{kType, kHome}}};
    PendingChanges changes(writer.bucket.local());
    for (const auto& [shard, versions] : versions_) {
      const size_t last = versions.size() - 1;
      point.cut.shards[shard] = {1, {1, last}};
      cuts_[now_][shard] = last;
      const bool is_scanned = !writer.known.contains(shard) || shard < scans;
      size_t at = is_scanned ? last - std::min<size_t>(last, 2) : writer.known[shard].batch.seq;
      if (is_scanned) {
        changes.BeginScan(shard);
        changes.TakeScanned(shard, ChangesBetween({}, versions[at]));
      }
      for (const size_t next : {(at + last) / 2, last}) {
        changes.BeginRun(shard);
        changes.TakeChanges(shard,
                            ChangesBetween(versions[std::exchange(at, next)], versions[next]));
      }
    }
    writer.keeper.Add(point, changes);
    writer.known = point.cut.shards;
  }
  void CutAndStore(Writer& writer, absl::Duration later = absl::Seconds(1)) {
    Cut(writer, later);
    while (writer.keeper.Store()) {
    }
  }

  Shards Expected(absl::Time at) const {
    Shards shards;
    for (const auto& [shard, version] : cuts_.at(at)) shards[shard] = versions_.at(shard)[version];
    return shards;
  }
  bool ReadsBack(absl::Time at) const {
    const ArchivePoint point = reader_.PointAt(at);
    return point.manifest().at == at && ContentsOf(point) == Expected(at);
  }
  std::vector<std::string> HistoryOf(const std::string& key, absl::Time since = kStart) const {
    std::vector<std::string> lines;
    const ArchivePoint last = reader_.PointAt();
    ActorHistory(reader_, last, {kType, key}).Read(reader_.ReadIndex(), since, [&](auto& version) {
      lines.push_back(absl::StrCat(absl::FormatDuration(version.at - kStart), " ",
                                   version.state.value_or("-")));
    });
    return lines;
  }

  void ExpectKeptPoints(const std::set<absl::Time>& stored);
  void ExpectHistory(const std::string& key, absl::Time since);
  void Follow();

  // In memory if possible, because thousands of files are flushed.
  const std::string root_ =
      absl::StrCat(::access("/dev/shm", W_OK) == 0 ? "/dev/shm/" : testing::TempDir(), "archive-",
                   ::getpid(), "-", std::random_device()());
  const std::string place_ = root_ + "/bucket";
  const ArchiveReader reader_{place_, root_};
  absl::Duration keep_ = absl::Hours(24 * 3);
  // --gtest_random_seed chooses other faults.
  std::mt19937_64 random_{static_cast<uint64_t>(GTEST_FLAG_GET(random_seed))};
  absl::Time now_ = kStart;
  std::map<ShardId, std::vector<Shard>> versions_;
  std::map<absl::Time, std::map<ShardId, size_t>> cuts_;

  struct {
    absl::Time at = kStart;
    Id128 id;
    Shards shards;
    size_t steps = 0, comparisons = 0;
  } follower_;
};

// `stored` has each point that was ever whole in the bucket.
void ArchiveFiles::ExpectKeptPoints(const std::set<absl::Time>& stored) {
  const std::vector<absl::Time> whole = reader_.ReadIndex().WholePoints();
  const absl::Time newest = *stored.rbegin();
  ASSERT_TRUE(ReadsBack(newest));
  for (auto next = std::next(stored.begin()); next != stored.end(); ++next) {
    const absl::Time at = *std::prev(next);
    const absl::Duration age = newest - *next;
    const int64_t unit_ms = age < absl::Hours(1) ? 1 : age < absl::Hours(24) ? 60'000 : 3'600'000;
    if (age >= keep_ || absl::ToUnixMillis(at) / unit_ms == absl::ToUnixMillis(*next) / unit_ms)
      continue;
    ASSERT_TRUE(std::ranges::binary_search(whole, at)) << at << " at " << newest;
  }
  const ArchiveIndex index = reader_.ReadIndex();
  for (const absl::Time at : whole) {
    ASSERT_LT(index.ChainOf(at).size(), 300u);
    if (Below(whole.size()) >= 20) continue;
    ASSERT_TRUE(ContentsOf(ArchivePoint(reader_.Open(index.ChainOf(at)))) == Expected(at)) << at;
  }
}

void ArchiveFiles::ExpectHistory(const std::string& key, absl::Time since) {
  std::vector<std::string> expected;
  std::string former = "-";
  const std::vector<absl::Time> whole = reader_.ReadIndex().WholePoints();
  for (size_t i = 0; i < whole.size(); ++i) {
    if (i + 1 < whole.size() && whole[i + 1] <= since) continue;
    const ActorId id{kType, key};
    const Shard& shard = versions_[kHome.ShardOf(id)][cuts_[whole[i]][kHome.ShardOf(id)]];
    const std::string state = shard.contains(id) ? shard.at(id).first : "-";
    if (std::exchange(former, state) != state)
      expected.push_back(absl::StrCat(absl::FormatDuration(whole[i] - kStart), " ", state));
  }
  EXPECT_EQ(HistoryOf(key, since), expected);
}

void ArchiveFiles::Follow() {
  auto& [at, id, shards, steps, comparisons] = follower_;
  for (PointFiles files; !(files = reader_.StepsAfter(at, id)).empty(); ++steps) {
    for (auto& [number, shard] : shards)
      Apply(MergedShard(LayersOf(files, number), MergedShard::Result::kChanges), shard);
    at = files.back()->manifest().at;
    id = files.back()->manifest().id;
    ASSERT_TRUE(shards == Expected(at)) << at;
  }
  const std::vector<absl::Time> whole = reader_.ReadIndex().WholePoints();
  if (whole.empty() || whole.back() == at) return;
  const ArchivePoint newest = reader_.PointAt(whole.back());
  follower_ = {whole.back(), newest.manifest().id, ContentsOf(newest), steps, comparisons + 1};
}

// This is one walk, with a branch for each fault.
// NOLINTNEXTLINE(readability-function-cognitive-complexity)
TEST_F(ArchiveFiles, KeepTheirPointsThroughWeeksOfFaults) {
  std::list<Writer> writers;  // The last one has taken over.
  size_t starts = 0, replaced = 0, failures = 0;
  writers.emplace_back(*this, "0");
  Set("erased", "a person's data");
  CutAndStore(writers.back());
  Set("erased", "");
  const absl::Time erased_at = now_;
  std::set<absl::Time> stored = {now_};
  std::vector<std::pair<absl::Time, absl::Time>> losses;
  for (size_t step = 0, burst = 0; now_ < kStart + absl::Hours(24 * 16); ++step) {
    if (burst == 0 && Below(60) == 0) burst = 60;
    const auto pause = absl::Milliseconds(500 + Below(burst > 0 ? 8'000 : 5'000'000));
    burst -= burst > 0;
    for (auto writer = writers.begin(); writer != writers.end();) {
      ChangeAtRandom();
      Cut(*writer, pause, Below(150) == 0 ? "shard 1" : "", Below(10) == 0 ? Below(4) : 0);
      writer->bucket.steps_left = Below(8) == 0 ? static_cast<int64_t>(Below(8)) : INT64_MAX;
      failures += !ErrorOf([&] { writer->keeper.Store(); }).empty();
      const ArchiveIndex index = reader_.ReadIndex();
      for (const absl::Time at : index.WholePoints()) stored.insert(at);
      for (const ArchiveName& name : index.FilesTo(now_)) {
        if (name.has_loss) losses.emplace_back(name.from, name.to);
      }
      bool goes_on = true;
      if (Below(3) == 0) {
        ASSERT_THAT(ErrorOf([&] { goes_on = writer->keeper.Tidy(); }),
                    testing::AnyOf("", "the bucket is away"));
      }
      ASSERT_FALSE(writer->keeper.needs_restart());
      ASSERT_TRUE(goes_on || &*writer != &writers.back());
      replaced += !goes_on;
      writer = goes_on ? std::next(writer) : writers.erase(writer);
    }
    if (const size_t fault = Below(100); fault < 3) {
      const std::string local = fs::path(writers.back().bucket.local()).filename();
      if (fault < 2) writers.pop_back();  // Or else it runs on beside the next one.
      writers.emplace_back(*this, fault == 0 ? local : absl::StrCat(++starts));
    }
    if (Below(4) == 0) Follow();
    ASSERT_FALSE(HasFailure());
    if (step % 50 != 0) continue;
    ASSERT_NO_FATAL_FAILURE(ExpectKeptPoints(stored));
    ExpectHistory(absl::StrCat("k", Below(12)), now_ - absl::Minutes(Below(6000)));
    for (const auto& [before, after] : losses)
      ASSERT_TRUE(after <= now_ - keep_ || !stored.contains(after) || ReadsBack(before)) << before;
  }
  ASSERT_GT(now_, erased_at + keep_ + absl::Hours(24 * 7));
  for (const auto& file : fs::recursive_directory_iterator(place_))
    EXPECT_TRUE(file.is_directory() || BytesOf(file.path()).find("a person") == std::string::npos);
  EXPECT_GT(failures, 0u);
  EXPECT_GT(replaced + starts, 0u);
  EXPECT_GT(follower_.steps, 3 * follower_.comparisons);
}

TEST_F(ArchiveFiles, GiveEachSecondAlthoughALaterArchiverHasMergedThem) {
  {
    Writer first(*this, "0");
    for (int i = 0; i < 9; ++i) CutAndStore(first, absl::Seconds(20));
  }
  Writer second(*this, "1");
  ASSERT_TRUE(second.keeper.Tidy());
  ASSERT_LT(reader_.PointAt().files().size(), cuts_.size());
  for (auto at = cuts_.begin(); std::next(at) != cuts_.end(); ++at) {
    const PointFiles steps = reader_.StepsAfter(at->first, reader_.PointAt(at->first).manifest().id,
                                                ArchiveReader::Steps::kShortest);
    ASSERT_FALSE(steps.empty());
    EXPECT_EQ(steps.front()->name().to, std::next(at)->first);
  }
}

TEST_F(ArchiveFiles, LoseAnErasedActorWithinAWeekAfterTheKeptTime) {
  Writer writer(*this, "0");
  Set("erased", "a person's data" + std::string(300'000, '.'));  // The hours never outweigh it.
  CutAndStore(writer);
  Set("erased", "");
  while (now_ < kStart + keep_ + absl::Hours(24 * 7)) {
    CutAndStore(writer, absl::Hours(1));
    ASSERT_TRUE(writer.keeper.Tidy());
    if (now_ < kStart + keep_) {
      ASSERT_EQ(reader_.ReadIndex().WholePoints().front(), cuts_.begin()->first);
    }
  }
  for (const auto& file : fs::recursive_directory_iterator(root_))
    EXPECT_TRUE(file.is_directory() || BytesOf(file.path()).find("a person") == std::string::npos);
}

TEST_F(ArchiveFiles, AreAddedStoredTidiedAndReadAtOnce) {
  keep_ = absl::Minutes(30);
  Writer writer(*this, "0");
  CutAndStore(writer);
  std::map<absl::Time, Shards> read;
  {
    const auto repeat = [](auto work) {
      return std::jthread([work](const std::stop_token& stop) {
        while (!stop.stop_requested()) work();
      });
    };
    const std::jthread threads[] = {
        repeat([&] { EXPECT_EQ(ErrorOf([&] { writer.keeper.Store(); }), ""); }),
        repeat([&] { EXPECT_EQ(ErrorOf([&] { EXPECT_TRUE(writer.keeper.Tidy()); }), ""); }),
        repeat([&] {
          ErrorOf([&] {  // At this speed, a reader may lose the race twice.
            const ArchivePoint point = reader_.PointAt();
            read[point.manifest().at] = ContentsOf(point);
          });
        })};
    for (int i = 0; i < 500; ++i) {
      ChangeAtRandom();
      Cut(writer, absl::Seconds(20));
      while (writer.keeper.waiting_files() > 3 && !HasFailure()) std::this_thread::yield();
    }
  }
  CutAndStore(writer);
  ASSERT_TRUE(writer.keeper.Tidy());
  for (const auto& [at, shards] : read) EXPECT_TRUE(shards == Expected(at));
  for (const absl::Time at : reader_.ReadIndex().WholePoints()) EXPECT_TRUE(ReadsBack(at));
  EXPECT_TRUE(ReadsBack(now_));
}

TEST_F(ArchiveFiles, AreMergedAlthoughTheBucketRefusesToDelete) {
  Writer writer(*this, "0");
  writer.bucket.refuses_deleting = true;
  for (int i = 0; i < 30; ++i) CutAndStore(writer, absl::Seconds(5));
  EXPECT_EQ(ErrorOf([&] { (void)writer.keeper.Tidy(); }), "access denied");
  EXPECT_LT(reader_.PointAt().files().size(), 12u);
}

TEST_F(ArchiveFiles, AreMendedAfterAKillHasCutThemShortOnTheirWay) {
  Set("a", "1");
  {
    Writer killed(*this, "0");
    for (int i = 0; i < 2; ++i) CutAndStore(killed);
  }
  const std::vector<std::string> paths = PathsOf(reader_.ReadIndex().files());
  fs::resize_file(root_ + "/0/" + paths[0], 10);
  fs::resize_file(place_ + "/" + paths[1], 10);
  EXPECT_FALSE(Writer(*this, "0").known.empty());
  EXPECT_TRUE(ReadsBack(now_));

  // A newer rclone leaves files with other names.
  const std::string partial = "/" + paths[0] + ".1a2b3c4d.partial";
  for (const std::string& directory : {root_ + "/1", place_}) Put(directory + partial, "half");
  EXPECT_FALSE(Writer(*this, "1").known.empty());
  EXPECT_FALSE(fs::exists(root_ + "/1" + partial) || fs::exists(place_ + partial));
}

TEST_F(ArchiveFiles, GetANewBaseIfSomebodyDeletesOne) {
  for (int i = 0; i < 2; ++i) Writer(*this, "0").keeper.Store();
  {
    Writer writer(*this, "0");
    for (int i = 0; i < 3; ++i) CutAndStore(writer);
    fs::remove_all(place_ + "/bases");
    fs::remove_all(place_ + "/archivers");
    EXPECT_THAT(ErrorOf([&] { (void)writer.keeper.Tidy(); }), HasSubstr("has lost a file"));
    ASSERT_TRUE(writer.keeper.needs_restart());
    writer.known = writer.keeper.Restart().shards;
    CutAndStore(writer);
    EXPECT_TRUE(ReadsBack(now_));
  }
  const Writer next(*this, "1");
  EXPECT_EQ(reader_.ReadIndex().starts().begin()->first.number, 4u);
}

TEST_F(ArchiveFiles, ShowNoStateInAHistoryThatATransactionTakesBack) {
  const ActorId actor{kType, "a"};
  const ShardId shard = kHome.ShardOf(actor);
  const uint64_t page = IdOfRow(1, 5), head = IdOfRow(kSavepointTable, kHeadRow);
  const auto row = [&actor](uint64_t id) { return RowId{actor, id}.Encode(); };
  Writer writer(*this, "0");
  Set("a", "before");
  Change(shard)[row(page)].first = "old page";
  CutAndStore(writer);
  const Shard before = versions_[shard].back();

  ActorRows rows(~TableSet(), [](uint64_t) { return nullptr; });
  Savepoint{.holder = 2,
            .claim = {},
            .note = "",
            .state = std::make_shared<std::string>("before"),
            .changed = {page}}
      .Write(rows);
  Set("a", "tentative");
  Shard& locked = Change(shard);
  locked[row(head)].first = *rows.Read(head);
  locked[Savepoint::RowOfState(actor)].first = "before";
  locked[row(page | uint64_t{1} << 63)].first = std::exchange(locked[row(page)].first, "new page");
  CutAndStore(writer);
  Change(shard) = before;
  CutAndStore(writer);
  EXPECT_THAT(HistoryOf("a"), ElementsAre("1s before"));

  // A change of a map counts, also if the map is too large to be kept.
  for (const char letter : {'x', 'x', 'y'}) {
    Change(shard)[row(page)].first = std::string(ActorHistory::kKeptPageBytes + 1, letter);
    CutAndStore(writer);
  }
  EXPECT_THAT(HistoryOf("a"), ElementsAre("1s before", "4s before", "6s before"));
}

TEST_F(ArchiveFiles, GiveAHistoryWhileTheOldestSecondsAreDeleted) {
  Writer writer(*this, "0");
  for (int i = 0; i < 200; ++i) {
    Set("a", absl::StrCat(i));
    CutAndStore(writer);
  }
  ASSERT_TRUE(writer.keeper.Tidy());
  const ArchiveIndex stale = reader_.ReadIndex();
  const ArchivePoint last = reader_.PointAt();
  std::vector<std::string> states;
  ActorHistory(reader_, last, {kType, "a"}).Read(stale, kStart, [&](const ActorVersion& version) {
    states.push_back(version.state.value_or(""));
    if (states.size() > 1) return;
    CutAndStore(writer, absl::Hours(1) - absl::Seconds(21));
    EXPECT_TRUE(writer.keeper.Tidy());
  });
  ASSERT_EQ(states.size(), 64u + 2 + 21);  // A batch, two minutes, and the seconds that stay.
  EXPECT_EQ(states[64], "118");
  EXPECT_EQ(states.back(), "199");
}

// ---- The stored format. Never change these bytes: every later version must read them.

const std::pair<const char*, const char*> kRecorded[] = {
    {"bases/20270302T140001.000Z.1-00000007.base",
     "0001000000000000000000000300046c6f676f6e652c000700000000000080000000040500676f6e65737461"
     "74650007000000000000800000000403006b6570746f6c64000000003f0000000000000002000700e8728a06"
     "a4010000010000000000000018000000020000001c000000020000002000000002000000790000007f000000"
     "00000000000000001d00000042050000c9000000170000000900000000000000000000000000000000000000"
     "0000000000000000000000000300000000000000040000000000000000000000140000000000000001000a00"
     "0000000000000000240000000200000028000000020000002c0000000200000035000000070000002d000000"
     "0700000029000000020000002500000005000000000000000000000000000000000000001900000006000000"
     "0000000000000000000000000000000000000000000000000000000000000000000000000000000000000000"
     "00000000000000000200030000000000020001000c0000000400010000000000000000000100000000000000"
     "0100000000000000010000000000000029000000170000000100000000000000010000000000000001000000"
     "0000000000000000000000002100000007000000020000000000000001000000000000000100000000000000"
     "0200000000000000110000001700000004000000020000000000000000000000160000006b092cef00000000"
     "02000000040000000200000016000000000000002e000000ce8e965f04000000020000000700000000000080"
     "00000000030000000002000000000000a1b737990100000074726f7570656172"},
    {"20270302T1400/20270302T140001.000Z-20270302T140002.000Z.1-00000007.loss.changes",
     "11010000000000000000040000000300036c6f6774776f020700000000000080000000040000676f6e650007"
     "000000000000800000000403006b6570746e657700000000250000000000000002000700d0768a06a4010000"
     "010000000000000018000000020000001c000000020000002000000002000000290000005700000021000000"
     "4200000021000000020000006100000017000000090000000000000001000000000000000900000000000000"
     "0000000000000000030000000000000004000000000000007368617264203100080000000400010000000000"
     "0000000001000000000000000100000000000000020000000000000015000000170000000200000000000000"
     "0100000000000000010000000000000004000000000000000d00000017000000040000000200000000000000"
     "00000000170000008627490704000000020000001700000000000000290000002f208b930400000002000000"
     "0700000000000080000000000300000030010000000000003ba5ea430100000074726f7570656172"}};

const Shards kRecordedShards = {{0, {{{1, "log"}, {"", "one,two"}}}}, {1, {}}, {2, {}}};

class RecordedArchive : public ArchiveFiles {
 protected:
  void Unpack() {
    for (const auto& [path, hex] : kRecorded) Put(place_ + "/" + path, absl::HexStringToBytes(hex));
  }
};

// If a format gains a field, record its bytes beside these, and compare with them here.
TEST_F(RecordedArchive, IsWhatThisVersionWrites) {
  Writer writer(*this, "0");
  Set("kept", "old");
  Set("gone", "state");
  Change(0)[{1, "log"}].second = "one,";
  CutAndStore(writer);
  Set("kept", "new");
  Set("gone", "");
  Change(0)[{1, "log"}].second += "two";
  Cut(writer, absl::Seconds(1), "shard 1");
  writer.keeper.Store();
  for (const auto& [path, hex] : kRecorded)
    EXPECT_EQ(absl::BytesToHexString(BytesOf(place_ + "/" + path)), hex);
}

TEST_F(RecordedArchive, IsRead) {
  Unpack();
  const ArchivePoint point = reader_.PointAt();
  Shards expected = kRecordedShards;
  expected[kHome.ShardOf({kType, "kept"})][{kType, "kept"}].first = "new";
  EXPECT_TRUE(ContentsOf(point) == expected);
  EXPECT_EQ(point.Info().cluster, kCluster);
  EXPECT_EQ(point.manifest().loss, "shard 1");
  EXPECT_THAT(HistoryOf("gone"), ElementsAre("1s state", "2s -"));
}

TEST_F(RecordedArchive, IsRefusedIfAnyByteIsChangedOrCutOff) {
  Unpack();
  const auto read = [this] { return ErrorOf([this] { ContentsOf(reader_.PointAt()); }); };
  for (const auto& [path, hex] : kRecorded) {
    const std::string good = absl::HexStringToBytes(hex), file = place_ + "/" + path;
    for (size_t i = 0; i < good.size(); ++i) {
      std::string flipped = good;
      flipped[i] = static_cast<char>(flipped[i] ^ 1 << i % 8);
      for (const std::string& bad : {flipped, good.substr(0, i), good.substr(i + 1)}) {
        Put(file, bad);
        ASSERT_THAT(read(), HasSubstr(file + " is damaged")) << i;
      }
    }
    Put(file, good);
  }
  EXPECT_EQ(read(), "");
  Put(place_ + "/" + kRecorded[1].first, absl::HexStringToBytes(kRecorded[0].second));
  EXPECT_THAT(read(), HasSubstr("is not the file that its name says"));
}

}  // namespace troupe::files_test
