// Tests of the tables that `troupe sql` makes from the cuts of a simulated cluster.
#include "mirror.h"

#include <gmock/gmock.h>

#include <sstream>

#include "cluster_fixture.h"
#include "exported_actors.h"
#include "module_commands.h"
#include "seeds.h"
#include "sql_session.h"
#include "stall.troupe.h"
#include "troupe/actors/names/row_id.h"
#include "troupe/actors/schemas/encode_schema.h"
#include "troupe/state_map/disk_map.h"
#include "troupe/transactions/transaction.h"

namespace troupe::sql_test {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;
using ::testing::IsEmpty;

constexpr uint64_t kStalls = 6;
constexpr uint32_t kReceipts = 150;  // They fill several leaves.

class StallActor final : public Stall::Actor {
  using ReceiptKey = std::pair<absl::Time, uint32_t>;
  static ReceiptKey KeyOf(uint32_t number) { return {absl::FromUnixSeconds(number), number}; }
  static Receipt::Value ReceiptOf(int64_t cents) {
    return {.cents = cents, .card = "4111-secret", .note = std::string(100, 'n')};
  }

  Task<void> Book(int64_t cents, std::string drawer, uint32_t number) override {
    state_.cents += cents;
    const int64_t in_drawer = drawers_.Get(drawer).value_or(0) + cents;
    in_drawer == 0 ? (void)drawers_.Erase(drawer) : drawers_.Put(drawer, in_drawer);
    auto reading = receipts_.Get(KeyOf(number));
    const auto old = co_await reading;
    const Receipt::Value receipt = ReceiptOf(cents + (old ? old->cents : 0));
    auto writing = receipts_.Put(KeyOf(number), receipt);
    co_await writing;
  }
  Task<void> Stock(uint32_t receipts) override {
    const Receipt::Value receipt = ReceiptOf(0);
    for (uint32_t number = 0; number < receipts; ++number) {
      auto writing = receipts_.Put(KeyOf(number), receipt);
      co_await writing;
    }
  }
  Task<void> Decorate(Stall::Ref partner) override {
    state_.key = std::string("=\"a\"\0b", 6);
    state_.pin = "1234-secret";
    state_.serial = UINT64_MAX;
    state_.debt = INT64_MIN + 1;
    state_.share = 0.1 + 0.2;
    state_.open = true;
    state_.since = absl::FromUnixMillis(86'400'500);
    state_.pause = absl::Milliseconds(1500);
    state_.last = {.cents = 5, .card = "4111-secret", .note = "tea"};
    state_.partner = partner;
    state_.order = {1, 2};
    co_return;
  }

  StateMap<std::string, int64_t> drawers_{*this, "drawers"};
  DiskMap<ReceiptKey, Receipt::Value> receipts_{*this, "old receipts"};
};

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
  void Cut() {
    exported_.TakeFrom(*cluster_, *client_);
    backup_ = exported_.backup();
  }
  // Returns what `troupe sql` prints for the last cut, or its error.
  std::string Ask(std::string_view sql, ResultFormat format = ResultFormat::kCsv) {
    MirrorSource source{
        {std::make_shared<TypeSchema>(EncodeTypeSchema(*registry_.Find(capnp::typeId<Stall>())))},
        [this] {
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

  static Task<void> Move(Transaction& tx, uint64_t seed) {
    Random random(seed);
    const auto cents = static_cast<int64_t>(1 + random.Below(3));
    for (const int64_t change : {-2 * cents, cents, cents}) {
      const Stall::Ref stall = tx.Get<Stall>(std::to_string(random.Below(kStalls)));
      auto booking = stall.Book(change, std::to_string(random.Below(4)),
                                static_cast<uint32_t>(random.Below(2 * uint64_t{kReceipts})));
      co_await booking;
    }
  }
  Task<void> KeepMoving(Client& client, Random random) {
    for (++movers_; !stops_;) {
      auto moving =
          Transact(client, [seed = random.Next()](Transaction& tx) { return Move(tx, seed); });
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
            R"("partner":"Stall/other","order":[1,2]})"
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
            "Stall\nStall_drawers\nStall_old_receipts\n");
  EXPECT_EQ(copies_, 0);
}

TEST_P(MirrorTest, NamesTheLineOfAFaultyStatement) {
  EXPECT_THAT(Ask("select 1;\n\nselect 2; -- Next:\n/* a\nb */ select\n nothing;\nselect 3"),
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

}  // namespace
}  // namespace troupe::sql_test
