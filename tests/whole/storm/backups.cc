#include "backups.h"

#include <set>

#include "absl/strings/str_cat.h"
#include "exported_actors.h"
#include "troupe/actors/client_access.h"
#include "troupe/disk/disk.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/storm/nemesis.h"

namespace troupe::sim {
namespace {

constexpr char kOperator[] = "operator";
constexpr absl::Duration kBetweenBackups = absl::Milliseconds(600);
constexpr size_t kBackupsRestored = 2;
constexpr absl::Duration kRestoreLimit = absl::Minutes(3);

std::string WhyDealsAreOff(const TraderBooks& books) {
  std::multiset<uint64_t> deals;
  int64_t cash = 0;
  for (const auto& [key, book] : books) {
    deals.insert(book.deals.begin(), book.deals.end());
    cash += book.cash;
  }
  for (const auto& [key, book] : books) {
    for (const auto* known : {&book.deals, &book.brokered, &book.notes}) {
      for (const uint64_t deal : *known) {
        if (deals.count(deal) < 2) return absl::StrCat(key, " knows of the half deal ", deal);
      }
    }
  }
  return cash == 0 ? "" : absl::StrCat("the traders have ", cash, " in all, not 0");
}

// Returns what is wrong with traders that have nothing under way, or an empty string.
std::string WhyBooksAreOff(TraderBooks before, TraderBooks books) {
  for (const std::string& key : TradeFloor::Everyone()) {
    if (!books.contains(key)) return key + " does not answer";
    if (!books[key].wrong.empty()) return key + ": " + books[key].wrong;
  }
  for (const std::string& key : TradeFloor::traders()) {
    TraderBook& book = books[key];
    if (book.deals.size() < before[key].deals.size() ||
        book.ended.size() < before[key].ended.size())
      return key + " lacks what it had done before the backup began";
    const std::set items(book.items.begin(), book.items.end());
    if (items.size() < book.items.size()) return key + " has read an item twice";
    for (const std::string& other : TradeFloor::traders()) {
      if (book.sent[other] < before[key].sent[other] ||
          book.sent[other] != books[other].received[key]) {
        return absl::StrCat(key, " has paid ", other, " ", before[key].sent[other], " times, then ",
                            book.sent[other], " times, and ", books[other].received[key], " came");
      }
      const auto read = std::ranges::count(items, other, &TraderBook::Named::value_type::first);
      if (!items.empty() && std::cmp_not_equal(read, books[other].announced))
        return absl::StrCat(key, " has read ", read, " of ", books[other].announced, " items");
    }
  }
  return WhyDealsAreOff(books);
}

// As an operator does, runs the restore and then the release again until each succeeds.
Task<void> RestoreTraders(Client& client, StoredBackup backup) {
  RestoreOptions options;
  for (const HostedType& type : backup.info.types) {
    if (ClientAccess(client).map()->FindType(type.id) == nullptr)
      options.without.push_back(type.name);
  }
  for (bool is_restored = false;;) {
    auto restoring = kj::evalNow([&] {
      if (is_restored) {
        auto hold = kj::heap<ClusterHold>(client);
        return hold->ReleaseAsService().AsPromise().ignoreResult().attach(kj::mv(hold));
      }
      auto restore = kj::heap<ClusterRestore>(client, backup, options);
      return restore->Run().AsPromise().ignoreResult().attach(kj::mv(restore));
    });
    auto restored = co_await Settled(restoring);
    if (restored.ok() && std::exchange(is_restored, true)) co_return;
    auto waiting = ClientAccess(client).timer().afterDelay(1 * kj::SECONDS);
    co_await waiting;
  }
}

// Returns what is wrong, or an empty string.
std::string CheckRestored(const BackupsToRestore::Kept& made, const WorkloadPlan& plan,
                          Random random) {
  Registry registry;
  registry.With<Disk>();
  HostTraders(plan, registry);
  if (random.Chance(0.3)) registry = registry.OnDisk();
  ClusterOptions options{.seed = random.Next(), .workers = 1 + random.Below(2)};
  options.config.shards = 1 + static_cast<uint32_t>(random.Below(9));
  if (random.Chance(0.7)) options.node.replica.resident_bytes = 0;
  Cluster cluster(options, registry);
  Client& client = cluster.AddClient(kOperator);
  if (!cluster.AwaitStable()) return "the nodes found no cluster";
  cluster.Await(client.Connected(absl::Seconds(5)));
  Arena arena(cluster, random.Fork("arena"));
  Storm storm(arena, DrawNemeses(random));
  // A restore is short, so it begins when the first faults have struck.
  auto restoring = ClientAccess(client)
                       .timer()
                       .afterDelay(ToKj(arena.Within(absl::Seconds(3))))
                       .then([&] { return RestoreTraders(client, made.backup).AsPromise(); })
                       .eagerlyEvaluate(nullptr);
  storm.Rage(absl::Seconds(3));
  storm.Heal();
  cluster.Await(kj::mv(restoring), kRestoreLimit);
  std::string wrong;
  for (const absl::Time late = cluster.world().Now() + kRestoreLimit;
       cluster.world().Now() < late;) {
    cluster.Run(absl::Seconds(1));
    TraderBooks books;
    cluster.Await(ReadBooks(client, absl::Seconds(20), books));
    wrong = WhyBooksAreOff(made.before, books);
    if (wrong.empty()) break;
  }
  return wrong;
}

class Backups final : public Workload {
 public:
  Backups(Testbed& bed, const WorkloadPlan& plan)
      : Workload("backups", bed, Random(plan.seed).Fork("backups")),
        plan_(plan),
        client_(bed.AddClient(kOperator)) {}
  ~Backups() noexcept override { running_ = nullptr; }

 private:
  void Start() override { running_ = MakeMany().AsPromise().eagerlyEvaluate(nullptr); }

  Task<void> MakeMany() {
    while (!stopped_) {
      auto waiting =
          ClientAccess(client_).timer().afterDelay(ToKj(kBetweenBackups * 2 * random_.Unit()));
      co_await waiting;
      auto making = MakeOne(kHoldLimitDefault);
      auto made = co_await Settled(making);  // The faults may be too much for it.
    }
  }
  Task<void> MakeOne(absl::Duration hold_limit) {
    TraderBooks before;
    auto reading = ReadBooks(client_, absl::Milliseconds(200), before);
    co_await reading;
    const auto actors = std::make_shared<ExportedActors>();
    auto taking = actors->Take(client_, hold_limit);
    co_await taking;
    ++answered_;
    const auto open = [actors](ShardId shard) { return actors->backup().open(shard); };
    const std::string wrong = made_.Offer(std::move(before), {actors->backup().info, open});
    if (!wrong.empty()) Report(wrong);
  }

  void Check() override {
    running_ = nullptr;
    ++open_;
    tasks_.add(MakeOne(kHoldLimitMax).AsPromise().attach(kj::defer([this] { --open_; })));
    AwaitIdle();
  }

  Sequel MakeSequel() override { return made_.Restore(name_, plan_, random_); }

  const WorkloadPlan plan_;
  Client& client_;
  BackupsToRestore made_{kBackupsRestored};
  kj::Promise<void> running_ = nullptr;
};

}  // namespace

kj::Promise<void> ReadBooks(Client& client, absl::Duration limit, TraderBooks& out) {
  kj::Vector<kj::Promise<void>> reads;
  for (const std::string& key : TradeFloor::Everyone()) {
    auto take = [&out, key](auto&& reply) { out[key] = TraderBook::From(reply.getState()); };
    auto shown = client.Get<Trader>(key, {.deadline = limit}).Show().AsPromise();
    reads.add(shown.then(kj::mv(take), [](kj::Exception&&) {}));
  }
  return kj::joinPromises(reads.releaseAsArray());
}

std::string BackupsToRestore::Offer(TraderBooks before, StoredBackup backup) {
  try {
    const size_t letters = BackupContents::Of(backup).letters.size();
    kept_.push_back({std::move(before), std::move(backup), letters});
  } catch (const kj::Exception& malformed) {
    return Words(malformed);
  }
  std::ranges::stable_sort(kept_, std::greater(), &Kept::letters);
  kept_.resize(std::min(kept_.size(), count_));
  return "";
}

Workload::Sequel BackupsToRestore::Restore(std::string checker, const WorkloadPlan& plan,
                                           Random random) const {
  return [kept = kept_, checker = std::move(checker), plan, random](const Problem& problem) {
    for (int i = 0; const Kept& one : kept) {
      const std::string wrong = CheckRestored(one, plan, random.Fork(absl::StrCat(i++)));
      if (!wrong.empty()) problem(checker, "after a restore, " + wrong);
    }
  };
}

Workload::Maker MakeBackups(const WorkloadPlan& plan) {
  return [plan](Testbed& bed) { return std::make_unique<Backups>(bed, plan); };
}

}  // namespace troupe::sim
