// Tests of the tables that `troupe sql` makes from the cuts of a simulated cluster, and of
// the ArchiveFollower that keeps them from an archive of such cuts.
#include "mirror.h"

#include <fcntl.h>
#include <gmock/gmock.h>

#include <filesystem>
#include <fstream>
#include <sstream>

#include "archive_follower.h"
#include "cluster_fixture.h"
#include "exported_actors.h"
#include "module_commands.h"
#include "point_writer.h"
#include "seeds.h"
#include "sql_session.h"
#include "stall_actor.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/schemas/encode_schema.h"

namespace troupe::sql_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

class MirrorTest : public ClusterFixture {
 protected:
  MirrorTest() {
    registry_.Host<StallActor>();
    ModuleCommands modules;
    AddTransactionsCommands(modules);
    judges_ = modules.savepoint_judges;
    sim::ClusterOptions options = Options();
    options.on_disk = true;
    Start({"a", "b", "c"}, options);
  }

  Stall::Ref At(const std::string& key) { return client_->Get<Stall>(key); }
  std::shared_ptr<const TypeSchema> Schema() {
    return std::make_shared<TypeSchema>(EncodeTypeSchema(*registry_.Find(capnp::typeId<Stall>())));
  }
  void Cut() {
    exported_.TakeFrom(*cluster_, *client_);
    backup_ = exported_.backup();
  }
  // Returns what `troupe sql` prints for the last cut, or its error.
  std::string Ask(std::string_view sql, ResultFormat format = ResultFormat::kCsv) {
    MirrorSource source{{{Schema()}}, [this] {
                          ++copies_;
                          return MirrorSource::Copy{{backup_, judges_}, left_out_};
                        }};
    source.on_warning = [this](const std::string& warning) { warnings_.push_back(warning); };
    Mirror mirror(std::move(source));
    std::ostringstream out;
    try {
      SqlSession(mirror, format, out).Run(sql);
    } catch (const kj::Exception& error) {
      return Words(error);
    }
    return out.str();
  }
  // Lets `change` alter each image of the last cut, or drop it by returning false.
  void Damage(const std::function<bool(ActorUpdate&)>& change) {
    backup_.open = [change, open = backup_.open](ShardId shard) -> StoredBackup::Pages {
      return [change, next = open(shard)]() -> std::optional<Updates> {
        const auto page = next();
        if (!page) return std::nullopt;
        std::string bytes;
        for (ActorUpdate image : *page) {
          if (change(image)) image.AppendTo(bytes);
        }
        return Updates(std::move(bytes));
      };
    };
  }

  Task<void> KeepMoving(Client& client, Random random) {
    for (++movers_; !stops_;) {
      auto moving =
          Transact(client, [seed = random.Next()](Transaction& tx) { return MoveCents(tx, seed); });
      const auto outcome = co_await Settled(moving);
      moves_ += outcome.ok();
    }
    --movers_;
  }

  SavepointJudges judges_;
  ExportedActors exported_;
  StoredBackup backup_;
  std::set<uint64_t> left_out_;
  std::vector<std::string> warnings_;
  int copies_ = 0, movers_ = 0, moves_ = 0;
  bool stops_ = false;
};

TEST_P(MirrorTest, ShowsEachKindOfFieldExactlyAndNoSecret) {
  cluster_->Await(At("\xff").Decorate(At("other")));
  cluster_->Await(At("\xff").Book(-7, "left", 3));
  Cut();
  EXPECT_EQ(Ask("select * from stall", ResultFormat::kJson),
            R"({"key":"\\xff","cents":-7,"key_":"=\"a\"\\x00b","pin":"<secret>",)"
            R"("serial":"18446744073709551615u","debt":"-9223372036854775807",)"
            R"("share":0.30000000000000004,"open":true,"since":"1970-01-02 00:00:00.500",)"
            R"("pause":1.5,"limit":null,"last":{"cents":5,"card":"<secret>","note":"tea"},)"
            R"("partner":"Stall/other","order":[1,2],"tags":["\u0000\u0009\\u0000"]})"
            "\n");
  EXPECT_EQ(Ask(R"(select debt - 1 d, key_, "limit", since > datetime(86400, 'unixepoch') late,
                          last ->> 'note' note from Stall)"),
            R"("d","key_","limit","late","note")"
            "\n"
            R"(-9223372036854775808,"'=""a""\x00b",,1,"tea")"
            "\n");
  EXPECT_EQ(Ask("select d.entry, value, r.entry, card from Stall_drawers d\n"
                "join Stall_old_receipts r using (key); -- The end.",
                ResultFormat::kTable),
            "entry  value  entry                      card\n"
            "-----  -----  -------------------------  --------\n"
            "left      -7  [\"1970-01-01 00:00:03\",3]  <secret>\n");
  EXPECT_THAT(warnings_, IsEmpty());
}

TEST_P(MirrorTest, ComparesNumbersAsNumbersAlsoIfTheyAreQuoted) {
  cluster_->Await(At("0").Book(100, "7", 3));
  Cut();
  EXPECT_EQ(Ask("select serial = key a, value > '50' b, entry = 7 c "
                "from Stall join Stall_drawers using (key)"),
            "\"a\",\"b\",\"c\"\n1,1,1\n");
}

TEST_P(MirrorTest, ExplainsAFaultyStatementBeforeItCopiesAnything) {
  EXPECT_THAT(Ask("select * from Stalls"), HasSubstr("the nearest known is Stall,"));
  EXPECT_THAT(Ask("select order from Stall"), HasSubstr("needs double quotes: \"order\""));
  EXPECT_THAT(Ask("select sum(\"cent\") from Stall"), HasSubstr("no such column: cent"));
  EXPECT_THAT(Ask("update Stall set cents = 0"), HasSubstr("SQL changes no actor"));
  EXPECT_THAT(Ask("begin"), HasSubstr("each statement is a transaction of its own"));
  EXPECT_EQ(Ask("\xef\xbb\xbf-- All.\r\n.tables\r\n"),
            "Stall\nStall_drawers\nStall_lower\nStall_old_receipts\nStall_upper\n");
  EXPECT_EQ(copies_, 0);
}

TEST_P(MirrorTest, NamesTheLineOfAFaultyStatement) {
  EXPECT_THAT(Ask("select 1;\n\nselect 2; -- Next:\n/* a\nb */ select\n missing;\nselect 3"),
              ::testing::StartsWith("line 5: no such column"));
  EXPECT_THAT(Ask("select 1;\n.nothing\n"), ::testing::StartsWith("line 2: there is no command"));
}

TEST_P(MirrorTest, ComparesTimesInAnySpelling) {
  cluster_->Await(At("0").Decorate(At("other")));
  Cut();
  EXPECT_EQ(Ask("select since > '1970-01-02T00:00:00Z' a, since = '1970-01-02T01:00:00.5+01:00' b, "
                "since < '1970-01-02T00:00:00.4' c from Stall"),
            "\"a\",\"b\",\"c\"\n1,1,0\n");
}

TEST_P(MirrorTest, RefusesOnlyAStatementThatUsesATypeWhichIsLeftOut) {
  Cut();
  left_out_ = {capnp::typeId<Stall>()};
  EXPECT_EQ(Ask("select 1 installed, 'stall' stall"), "\"installed\",\"stall\"\n1,\"stall\"\n");
  EXPECT_THAT(Ask("select count(*) from stall"), HasSubstr("Stall is memory-only"));
}

TEST_P(MirrorTest, CountsWhatCannotBeReadAndShowsTheRest) {
  for (const char* key : {"bad", "good"}) {
    cluster_->Await(At(key).Stock(kReceipts));
    cluster_->Await(At(key).Book(5, "left", 0));
  }
  Cut();
  Damage([](ActorUpdate& image) {
    if (OwnerOf(image.actor).key != "bad") return true;
    if (image.actor.type != kRowType) image.state = "no message, but 24 bytes";
    return !IsColdRow(image.actor);
  });
  EXPECT_EQ(Ask("select key, cents from Stall order by 1; select name, key from troupe_errors "
                "order by 1; select count(*) n from Stall_old_receipts where key = 'good'"),
            "\"key\",\"cents\"\n\"bad\",\n\"good\",5\n"
            "\"name\",\"key\"\n\"Stall\",\"bad\"\n\"Stall_old_receipts\",\"bad\"\n\"n\"\n150\n");
  EXPECT_THAT(warnings_, ElementsAre(HasSubstr("1 values of Stall cannot be read"),
                                     HasSubstr("1 values of Stall_old_receipts cannot be read")));
}

TEST_P(MirrorTest, NeverShowsHalfATransaction) {
  constexpr std::string_view kUneven = R"(
      select (select total(cents) from Stall) != 0 or exists (select * from Stall k where
          cents != (select total(value) from Stall_drawers d where d.key = k.key) or
          cents != (select total(cents) from Stall_old_receipts r where r.key = k.key)) uneven)";
  constexpr std::string_view kEven = "\"uneven\"\n0\n";
  for (uint64_t i = 0; i < kStalls; ++i) cluster_->Await(At(std::to_string(i)).Stock(kReceipts));
  Random random(GetParam());
  auto movers = KJ_MAP(seed, kj::range(uint64_t{0}, uint64_t{4})) {
    return KeepMoving(*client_, Random(GetParam() + seed)).AsPromise().eagerlyEvaluate(nullptr);
  };
  // The cuts go on until each of the two simple rules would have been wrong.
  const SavepointJudges right = judges_;
  std::set<bool> refuted;
  for (int cuts = 1; cuts <= 30 || (cuts <= 1000 && refuted.size() < 2); ++cuts) {
    cluster_->Run(absl::Microseconds(random.Below(20'000)));
    if (cuts % 15 == 0) {
      const std::string node = cluster_->names()[random.Below(3)];
      cluster_->Kill(node, SimDiskAfter::kKeep);
      cluster_->Restart(node);
      ASSERT_TRUE(cluster_->AwaitStable());
    }
    Cut();
    judges_ = right;
    ASSERT_EQ(Ask(kUneven), kEven) << "cut " << cuts;
    for (const bool keeps : {false, true}) {
      judges_[Transactions::kTable] = [keeps](auto&&...) { return keeps; };
      if (!refuted.contains(keeps) && Ask(kUneven) != kEven) refuted.insert(keeps);
    }
  }
  stops_ = true;
  ASSERT_TRUE(cluster_->RunUntil([this] { return movers_ == 0; }, absl::Minutes(2)));
  EXPECT_EQ(refuted.size(), 2);
  EXPECT_GT(moves_, 20);
  EXPECT_THAT(warnings_, IsEmpty());
}

INSTANTIATE_TEST_SUITE_P(Seeds, MirrorTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 20))));

class FollowerTest : public MirrorTest {
 protected:
  FollowerTest() {
    KJ_REQUIRE(::mkdtemp(folder_.data()) != nullptr);
    std::filesystem::create_directory(folder_ + "/archive");
    store_ = ArchiveStore::At(folder_ + "/archive", "");
    StartFollower();
  }
  ~FollowerTest() noexcept override { std::filesystem::remove_all(folder_); }

  FollowOptions Following() {
    return {.archive = store_->location(),
            .on_note = [this](const std::string& note) { notes_.push_back(note); }};
  }
  void StartFollower() {
    follower_.reset();
    target_ = CopyIntoSqlite(folder_ + "/copy.db");
    follower_.emplace(Following(), judges_, *target_);
  }
  // Adds a point to the archive, with the entries that differ from those of the last.
  void AddPoint() {
    Cut();
    const BackupInfo& info = backup_.info;
    NewPoint point{
        {.at = absl::FromUnixSeconds(++points_), .cluster = info.cluster, .types = info.types},
        {1, points_},
        {}};
    std::erase_if(point.cut.types, [](const HostedType& type) { return type.name != "Stall"; });
    if (has_schema_) point.schemas.emplace_back(Schema()->encoded().bytes());
    PendingChanges changes(folder_);
    for (const auto& [shard, lineage] : info.lineages) {
      point.cut.shards[shard] = {lineage};
      changes.BeginScan(shard);
      for (const auto next = backup_.open(shard); const auto page = next();)
        changes.TakeScanned(shard, *page);
    }
    const auto last = files_.empty() ? nullptr : std::make_unique<ArchivePoint>(files_);
    files_.push_back(WritePoint(*store_, {1, 1}, last.get(), point, changes));
  }
  // Replaces the files from `first` on by one, as the archiver does after some time.
  void MergeFrom(ptrdiff_t first) {
    const PointFiles old(files_.begin() + first, files_.end());
    files_.erase(files_.begin() + first, files_.end());
    files_.push_back(MergeFiles(*store_, {1, 1}, old));
    for (const auto& file : old) store_->Delete({file->name().Path()});
  }
  // Returns the error, if any.
  static std::string Follow(ArchiveFollower& follower) {
    try {
      while (follower.Advance()) {
      }
    } catch (const kj::Exception& error) {
      return Words(error);
    }
    return "";
  }
  std::string Follow() { return follower_ ? Follow(*follower_) : "no follower"; }
  // Lists the rows that only the followed or only the queried tables have.
  std::string Differences() {
    std::string sql = "attach '" + folder_ + "/copy.db' as copy;";
    for (const std::string table : {"Stall", "Stall_drawers", "Stall_lower", "Stall_old_receipts",
                                    "Stall_upper", "troupe_errors"}) {
      absl::StrAppend(&sql, "select * from main.", table, " except select * from copy.", table,
                      ";");
      absl::StrAppend(&sql, "select * from copy.", table, " except select * from main.", table,
                      ";");
    }
    return Ask(sql, ResultFormat::kJson);
  }
  // Returns what a run of `troupe changes --once` prints, which goes into `output`.
  std::string Changes(const std::string& output = "") {
    const std::string path = output.empty() ? folder_ + "/lines" : output;
    const kj::AutoCloseFd file(::open(path.c_str(), O_WRONLY | O_CREAT | O_TRUNC, 0600));
    const auto lines = CopyIntoLines(file.get(), folder_ + "/state");
    ArchiveFollower follower(Following(), judges_, *lines);
    if (std::string error = Follow(follower); !error.empty()) return error;
    return (std::ostringstream() << std::ifstream(path).rdbuf()).str();
  }

  std::string folder_ = ::testing::TempDir() + "follower-XXXXXX";
  std::unique_ptr<ArchiveStore> store_;
  PointFiles files_;
  uint32_t points_ = 0;
  bool has_schema_ = true;
  std::unique_ptr<CopyTarget> target_;
  std::optional<ArchiveFollower> follower_;
  std::vector<std::string> notes_;
};

TEST_P(FollowerTest, KeepsTheTablesThatAQueryWouldHave) {
  for (uint64_t i = 0; i < kStalls; ++i) cluster_->Await(At(std::to_string(i)).Stock(kReceipts));
  Random random(GetParam());
  auto movers = KJ_MAP(seed, kj::range(uint64_t{0}, uint64_t{4})) {
    return KeepMoving(*client_, Random(GetParam() + seed)).AsPromise().eagerlyEvaluate(nullptr);
  };
  for (int cuts = 1; cuts <= 50; ++cuts) {
    cluster_->Run(absl::Microseconds(random.Below(20'000)));
    const auto items = static_cast<uint32_t>(100 * random.Below(4));
    cluster_->Await(
        At(random.Below(2) == 0 ? "\xff" : "\\xff").Shelve(random.Below(2) == 0, items));
    AddPoint();
    if (random.Below(5) == 0) continue;  // The next step has several files.
    if (random.Below(8) == 0) StartFollower();
    ASSERT_EQ(Follow(), "");
    ASSERT_EQ(Differences(), "") << "cut " << cuts;
  }
  stops_ = true;
  ASSERT_TRUE(cluster_->RunUntil([this] { return movers_ == 0; }, absl::Minutes(2)));
  EXPECT_GT(moves_, 20);
  EXPECT_THAT(notes_, IsEmpty());  // Only the first point was copied whole.
}

TEST_P(FollowerTest, NoticesPagesThatStayAsTheyAreButGoToAnotherMap) {
  for (const bool up : {true, false, true}) {
    cluster_->Await(At("a").Shelve(up, 100));
    AddPoint();
    ASSERT_EQ(Follow(), "");
    EXPECT_EQ(Differences(), "");
  }
}

TEST_P(FollowerTest, CopiesEverythingIfNoFileBuildsOnItsPoint) {
  AddPoint();
  for (const bool restarts : {false, true}) {
    // The merged file lacks what has changed and changed back.
    cluster_->Await(At("a").Book(5, "left", 0));
    AddPoint();
    ASSERT_EQ(Follow(), "");
    cluster_->Await(At("a").Book(-5, "left", 0));
    AddPoint();
    MergeFrom(1);
    if (restarts) StartFollower();
    ASSERT_EQ(Follow(), "");
    EXPECT_EQ(Differences(), "");
  }
  EXPECT_THAT(notes_, ElementsAre(HasSubstr("no file of the archive builds on"),
                                  HasSubstr("lacks the last point")));
}

TEST_P(FollowerTest, StopsAtADamagedFileUntilANewBaseLeadsPastIt) {
  AddPoint();
  ASSERT_EQ(Follow(), "");
  cluster_->Await(At("a").Book(5, "left", 0));
  AddPoint();
  std::filesystem::resize_file(files_.back()->path(), 100);
  EXPECT_THAT(Follow(), HasSubstr("is damaged"));
  files_.clear();
  AddPoint();
  ASSERT_EQ(Follow(), "");
  EXPECT_EQ(Differences(), "");
}

TEST_P(FollowerTest, WaitsForASchemaAndKeepsWhatUsersHaveAdded) {
  has_schema_ = false;
  AddPoint();
  EXPECT_THAT(Follow(), HasSubstr("no schema, and so no table, for Stall"));
  has_schema_ = true;
  AddPoint();
  ASSERT_EQ(Follow(), "");
  SqlDatabase user(folder_ + "/copy.db");
  user.Run("create unique index own on Stall (cents)");
  for (const char* key : {"a", "b"}) cluster_->Await(At(key).Book(5, "left", 0));
  AddPoint();
  EXPECT_THAT(Follow(),
              ::testing::ContainsRegex(R"(cannot write the row \([ab]\) of Stall: .*UNIQUE)"));
  EXPECT_THAT(user.Run("select * from Stall_drawers"), IsEmpty());
  cluster_->Await(At("a").Book(1, "left", 0));
  for (const bool has_schema : {false, true}) {
    has_schema_ = has_schema;
    AddPoint();
    EXPECT_EQ(Follow().empty(), has_schema);
  }
  EXPECT_EQ(Differences(), "");
  EXPECT_EQ(user.Run("select 1 from sqlite_schema where name = 'own'").size(), 1);
}

TEST_P(FollowerTest, TwoFollowersOfOneFileDoNoHarm) {
  const auto other_target = CopyIntoSqlite(folder_ + "/copy.db");
  ArchiveFollower other(Following(), judges_, *other_target);
  for (int step = 0; step < 8; ++step) {
    cluster_->Await(At("a").Book(step % 2 == 0 ? 5 : -5, "left", 0));
    AddPoint();
    ASSERT_EQ(step % 3 == 0 ? Follow(other) : Follow(), "");
    ASSERT_EQ(Differences(), "");
  }
  EXPECT_THAT(notes_, IsEmpty());
}

TEST_P(FollowerTest, PrintsOnlyWhatChangesAndRepeatsAnInterruptedStep) {
  const auto book = [this](int64_t cents) {
    cluster_->Await(At("a").Book(cents, "left", 0));
    AddPoint();
  };
  book(5);
  EXPECT_THAT(Changes(),
              ::testing::StartsWith(R"({"reset":true,"tables":["Stall","Stall_drawers",)"));
  cluster_->Await(At("a").Shelve(true, 0));
  AddPoint();
  EXPECT_EQ(Changes(), "{\"point\":\"1970-01-01T00:00:02.000Z\"}\n");
  book(-5);
  EXPECT_THAT(Changes("/dev/full"), HasSubstr("cannot write the changes"));
  const std::string repeated = Changes();
  EXPECT_THAT(repeated,
              HasSubstr(R"({"table":"Stall_drawers","key":"a","entry":"left","deleted":true})"));
  EXPECT_THAT(
      repeated,
      HasSubstr(R"({"table":"Stall","key":"a","row":{"cents":0,"key_":"","pin":"<secret>",)"));
  EXPECT_EQ(std::ranges::count(repeated, '\n'), 4);
  // A reader may have a part of a step that only a longer one, without that change, replaces.
  book(5);
  EXPECT_THAT(Changes("/dev/full"), HasSubstr("cannot write the changes"));
  book(-5);
  MergeFrom(3);
  EXPECT_THAT(Changes(), ::testing::StartsWith(R"({"reset":true,)"));
}

INSTANTIATE_TEST_SUITE_P(Seeds, FollowerTest, ::testing::ValuesIn(SeedsOr(1, ShortOrFull(1, 20))));

}  // namespace
}  // namespace troupe::sql_test
