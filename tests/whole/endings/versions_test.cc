// The table of docs/channels.md, "How work ends", for programs with different schemas: no work runs
// without a parameter or a result that only the newer program knows (docs/protocol.md P6.8).
#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <optional>
#include <string>
#include <tuple>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_replace.h"
#include "troupe/actors/calls/generated.h"
#include "troupe/actors/calls/known_fields.h"
#include "troupe/patterns/topic.h"
#include "troupe/sim/cluster.h"
#include "troupe/transactions/transaction.h"
#include "versions.troupe.h"

namespace troupe::endings {
namespace {

using ::testing::HasSubstr;

constexpr int64_t kFee = 7;
constexpr char kNoNote[] = "";

// The code of the older version uses none of the new fields.
template <bool kIsNewer>
class DeskActor final : public Desk::Actor {
 public:
  static Task<void> Order(Workflow& flow, int64_t cents, bool dry_run) {
    co_await flow.Sleep(absl::Seconds(2));
    flow.Step("book", [=](DeskActor& self) { self.Book(cents, dry_run); });
  }

 private:
  void Book(int64_t cents, bool dry_run) {
    ++state_.runs;
    if (!(kIsNewer && dry_run)) state_.charged += cents;
  }
  Task<void> Charge(int64_t cents, bool dry_run, std::string) override {
    co_return Book(cents, dry_run);
  }
  Task<int64_t> WouldCharge(int64_t cents, bool dry_run) const override {
    co_return kIsNewer&& dry_run ? 0 : cents;
  }
  Task<void> ChargeSlowly(int64_t cents, bool dry_run) override {
    co_await context().template Get<Desk>("other").Charge(1, false, kNoNote);
    co_await context().Sleep(absl::Seconds(2));
    Book(cents, dry_run);
  }
  Task<Desk::QuoteReply> Quote() override {
    ++state_.runs;
    co_return {100, kIsNewer ? kFee : 0};
  }
  Task<Desk::PeekReply> Peek() const override { co_return {100, kIsNewer ? kFee : 0}; }
  Task<Desk::BooksReply> Books() const override { co_return {state_.charged, state_.runs}; }
};

template <bool kIsNewer>
class BrokerActor final : public Broker::Actor {
 public:
  static Task<int64_t> ByWorkflow(Workflow& flow, std::string desk) {
    co_return Sum(co_await flow.Get<Desk>(desk).Quote());
  }

 private:
  static int64_t Sum(const auto& quote) { return quote.cents + (kIsNewer ? quote.fee : 0); }
  Task<int64_t> ByCall(std::string desk) override {
    const auto quote = co_await context().template Get<Desk>(desk).Quote();
    co_await context().Sleep(absl::Seconds(1));
    co_return Sum(quote);
  }
  Task<int64_t> ByReadInCall(std::string desk) override {
    co_return Sum(co_await context().template Get<Desk>(desk).Peek());
  }
  Task<int64_t> ByRead(std::string desk) const override {
    co_return Sum(co_await context().template Get<Desk>(desk).Peek());
  }
  Task<int64_t> ByTransaction(std::string desk) override {
    const auto body = [desk](Transaction& tx) { return tx.Get<Desk>(desk).Quote(); };
    auto quoted = Transact(context(), body);
    co_return Sum(co_await quoted);
  }
};

// One executable cannot have two schemas with the same ids. So the older program gets the outline
// and the known fields of the older interfaces, under the ids of the newer ones.
void GiveOlderSchema(ActorType& desk) {
  const auto older = capnp::Schema::from<OlderDesk>();
  const auto charges = capnp::Schema::from<OlderCharges>();
  for (const auto& [id, schema] :
       {std::pair(capnp::typeId<Desk>(), older), std::pair(capnp::typeId<Charges>(), charges)}) {
    for (const auto method : schema.getMethods()) {
      MethodInfo& info = desk.methods.at({id, method.getOrdinal()});
      info.params = std::make_shared<const KnownFields>(method.getParamType());
      info.results = std::make_shared<const KnownFields>(method.getResultType());
    }
  }
  const auto hex = [](uint64_t id) { return absl::StrCat(absl::Hex(id)); };
  desk.outline = absl::StrReplaceAll(OutlineOfType(older, desk.state),
                                     {{hex(capnp::typeId<OlderDesk>()), hex(desk.id)}});
}

class VersionsFixture : public ::testing::Test {
 protected:
  VersionsFixture() {
    HostAll<false>(older_);
    HostAll<true>(newer_);
    GiveOlderSchema(const_cast<ActorType&>(*older_.Find(capnp::typeId<Desk>())));
    cluster_ = std::make_unique<sim::Cluster>(
        sim::ClusterOptions{.nodes = {"a", "b", "c"}, .config = {.shards = 12}}, older_);
    client_ = &cluster_->AddClient("client");
    EXPECT_TRUE(cluster_->AwaitStable()) << cluster_->Describe();
  }
  ~VersionsFixture() noexcept override { work_ = nullptr; }

  template <bool kIsNewer>
  static void HostAll(Registry& program) {
    program.Host<DeskActor<kIsNewer>>({.durable = true});
    program.Host<BrokerActor<kIsNewer>>({.durable = true});
    program.Host<Topic>();
  }
  void Install(const std::string& node, const Registry& program) {
    if (cluster_->has(node)) cluster_->Kill(node, SimDiskAfter::kKeep);
    cluster_->Run(absl::Milliseconds(500));
    cluster_->SetProgram(node, program);
    cluster_->Restart(node);
    ASSERT_TRUE(cluster_->AwaitStable()) << cluster_->WhyEnded(node);
  }
  void InstallCanary() {
    Install("a", newer_);
    cluster_->Run(absl::Seconds(5));
  }
  template <typename Interface>
  std::string KeyOn(const std::string& node) {
    std::string key = "k";
    while (cluster_->PrimaryOf({capnp::typeId<Interface>(), key}) != node && key.size() < 200)
      key += "k";
    EXPECT_LT(key.size(), 200u) << node << " has no primary";
    return key;
  }
  void Begin(Task<void> work) {
    work_ = kj::mv(work)
                .AsPromise()
                .then([this] { outcome_ = "done"; },
                      [this](kj::Exception&& error) { outcome_ = Error(kj::mv(error)).what(); })
                .eagerlyEvaluate(nullptr);
  }
  auto BooksOf(const std::string& desk) {
    return cluster_->Await(client_->Get<Desk>(desk).Books());
  }

  Registry older_, newer_;
  std::unique_ptr<sim::Cluster> cluster_;
  Client* client_ = nullptr;
  kj::Promise<void> work_ = nullptr;
  std::string outcome_ = "open";
};

enum class Carrier : uint8_t { kCall, kRead, kRun, kTransaction, kTopicMessage, kWorkflow };
constexpr const char* kCarriers[] = {"Call",        "Read",         "Run",
                                     "Transaction", "TopicMessage", "Workflow"};

class NewParameter : public VersionsFixture, public ::testing::WithParamInterface<Carrier> {
 protected:
  Task<void> Charge(std::string key, bool dry_run) {
    const Desk::Ref desk = client_->Get<Desk>(key);
    const auto body = [=](Transaction& tx) {
      return tx.Get<Desk>(key).Charge(100, dry_run, kNoNote);
    };
    Task<void> work = kj::Promise<void>(kj::READY_NOW);
    if (GetParam() == Carrier::kCall) work = desk.Charge(100, dry_run, kNoNote);
    if (GetParam() == Carrier::kRun) work = desk.ChargeSlowly(100, dry_run);
    if (GetParam() == Carrier::kTransaction) work = Transact(*client_, body);
    if (GetParam() == Carrier::kWorkflow) work = desk.Order("1", 100, dry_run).Result();
    if (GetParam() == Carrier::kRead) read_ = co_await desk.WouldCharge(100, dry_run);
    if (GetParam() == Carrier::kTopicMessage) {
      const auto topic = GetTopic<Charges>(*client_, "charges");
      auto subscribed = topic.Subscribe(client_->Get<Desk>(key));
      co_await subscribed;
      auto published = topic.Publish([dry_run](auto& all) { all.Charge(100, dry_run, kNoNote); });
      co_await published;
    }
    co_await work;
  }
  // Returns how much was charged in how many runs.
  std::pair<int64_t, uint32_t> Done(const std::string& key) {
    if (GetParam() == Carrier::kRead) return {read_.value_or(0), read_.has_value()};
    const auto books = BooksOf(key);
    return {books.charged, books.runs};
  }
  std::optional<int64_t> read_;
};
INSTANTIATE_TEST_SUITE_P(Each, NewParameter,
                         ::testing::Values(Carrier::kCall, Carrier::kRead, Carrier::kRun,
                                           Carrier::kTransaction, Carrier::kTopicMessage,
                                           Carrier::kWorkflow),
                         [](const auto& one) { return kCarriers[static_cast<int>(one.param)]; });

TEST_P(NewParameter, WithItsDefaultRunsOnAnOlderNode) {
  InstallCanary();
  const std::string key = KeyOn<Desk>("b");
  Begin(Charge(key, false));
  cluster_->Run(absl::Seconds(8));
  EXPECT_EQ(outcome_, "done");
  EXPECT_EQ(Done(key), std::pair(int64_t{100}, 1u));
  EXPECT_EQ(cluster_->PrimaryOf({capnp::typeId<Desk>(), key}), "b");
}

TEST_P(NewParameter, InAMixedClusterRunsOnTheNewerNode) {
  InstallCanary();
  const std::string key = KeyOn<Desk>("b");
  Begin(Charge(key, true));
  cluster_->Run(absl::Seconds(8));
  EXPECT_EQ(outcome_, "done");
  EXPECT_EQ(Done(key), std::pair(int64_t{0}, 1u));
}

TEST_P(NewParameter, ThatNoNodeKnowsIsRefusedOrWaitsForTheUpdate) {
  Begin(Charge("desk", true));
  cluster_->Run(absl::Seconds(25));
  EXPECT_EQ(Done("desk"), std::pair(int64_t{0}, 0u));
  if (GetParam() != Carrier::kTopicMessage) {
    EXPECT_THAT(outcome_, HasSubstr("have a field that the program on node"));
    return;
  }
  InstallCanary();
  cluster_->Run(absl::Seconds(20));
  EXPECT_EQ(Done("desk"), std::pair(int64_t{0}, 1u));
}

// The newer node has begun the work, and is taken back before it has finished.
class NewParameterOfLongWork : public NewParameter {};
INSTANTIATE_TEST_SUITE_P(Each, NewParameterOfLongWork,
                         ::testing::Values(Carrier::kRun, Carrier::kWorkflow),
                         [](const auto& one) { return kCarriers[static_cast<int>(one.param)]; });

TEST_P(NewParameterOfLongWork, WaitsThroughARollback) {
  InstallCanary();
  const std::string key = KeyOn<Desk>("a");
  Begin(Charge(key, true));
  cluster_->Run(absl::Seconds(1));
  Install("a", older_);
  cluster_->Run(absl::Seconds(10));
  EXPECT_NE(outcome_, "done");
  InstallCanary();
  cluster_->Run(absl::Seconds(40));
  EXPECT_EQ(Done(key), std::pair(int64_t{0}, 1u));
}

constexpr const char* kBrokerWays[] = {"Call", "ReadInCall", "Read", "Transaction", "Workflow"};

class NewResult : public VersionsFixture, public ::testing::WithParamInterface<int> {
 protected:
  Task<void> Ask(std::string key, std::string desk) {
    const Broker::Ref broker = client_->Get<Broker>(key);
    if (GetParam() == 0) sum_ = co_await broker.ByCall(desk);
    if (GetParam() == 1) sum_ = co_await broker.ByReadInCall(desk);
    if (GetParam() == 2) sum_ = co_await broker.ByRead(desk);
    if (GetParam() == 3) sum_ = co_await broker.ByTransaction(desk);
    if (GetParam() == 4) sum_ = co_await broker.ByWorkflow("1", desk).Result();
  }
  int64_t sum_ = 0;
};
INSTANTIATE_TEST_SUITE_P(Each, NewResult, ::testing::Range(0, 5),
                         [](const auto& one) { return kBrokerWays[one.param]; });

TEST_P(NewResult, InAMixedClusterIsReadOnTheNewerNode) {
  InstallCanary();
  const std::string desk = KeyOn<Desk>("a");
  Begin(Ask(KeyOn<Broker>("b"), desk));
  cluster_->Run(absl::Seconds(9));
  EXPECT_EQ(outcome_, "done");
  EXPECT_EQ(sum_, 100 + kFee);
  EXPECT_EQ(BooksOf(desk).runs, GetParam() == 1 || GetParam() == 2 ? 0u : 1u);
}

TEST_F(VersionsFixture, ARecordedResultWaitsOnlyWhileSomeMemberHasItsField) {
  InstallCanary();
  const std::string desk = KeyOn<Desk>("a");
  const auto broker = client_->Get<Broker>(KeyOn<Broker>("a"), {.deadline = absl::Minutes(1)});
  int64_t sum = 0;
  Begin(broker.ByCall(desk).AsPromise().then([&sum](int64_t answer) { sum = answer; }));
  cluster_->Run(absl::Milliseconds(500));
  cluster_->Kill("a", SimDiskAfter::kKeep);
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(outcome_, "open");
  Install("a", older_);
  cluster_->Run(absl::Seconds(5));
  EXPECT_EQ(sum, 100);
  EXPECT_EQ(BooksOf(desk).runs, 1u);
}

TEST_F(VersionsFixture, ARetryIsRecognizedAfterItsMethodHasGotParameters) {
  const auto desk = [this] { return client_->Get<Desk>("desk").WithIdempotencyKey("1"); };
  const Desk::Ref ref = *desk().operator->();
  OutCall first(ref, capnp::typeId<Charges>(), 0);
  first.Params<OlderCharges::ChargeParams>().setCents(100);
  cluster_->Await(first.Send());
  for (const char* node : {"a", "b", "c"}) Install(node, newer_);
  cluster_->Await(desk()->Charge(100, false, kNoNote));
  EXPECT_EQ(BooksOf("desk").charged, 100);
  Begin(desk()->Charge(100, false, "other"));
  cluster_->Run(absl::Seconds(1));
  EXPECT_THAT(outcome_, HasSubstr("RetryMismatch"));
}

}  // namespace
}  // namespace troupe::endings
