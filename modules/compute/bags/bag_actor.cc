#include "troupe/compute/bags/bag_actor.h"

#include <set>

#include "bags/bag.troupe.h"
#include "troupe/actors/module_context.h"
#include "troupe/compute/bags/bag_book.h"
#include "troupe/compute/bags/bag_codec.h"
#include "troupe/compute/node/jobs.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/host.h"
#include "troupe/state_map/state_map.h"
#include "troupe/watches/watches.h"

namespace troupe {
namespace {

// A bag whose tasks have all ended stays on the cluster's list of active jobs for this long. So the
// workers are still ready if the client soon adds another round of tasks.
constexpr absl::Duration kBagStaysListed = absl::Seconds(5);
constexpr size_t kBagWatchersMax = 64;  // Further drivers only poll.
constexpr uint64_t kFailuresLogged = 10;

template <typename Key, typename Value>
class SavedBagTable final : public BagTable<Key, Value> {
 public:
  SavedBagTable(auto& actor, std::string name) : map_(actor, std::move(name)) {}

  std::optional<Value> Get(const Key& key) const override {
    const auto stored = map_.Get(key);
    if (!stored) return std::nullopt;
    return Unpacked(*stored);
  }
  std::optional<std::pair<Key, Value>> From(const Key& key) const override {
    for (const auto& entry : map_.From(key)) return std::pair(entry.key, Unpacked(entry.value));
    return std::nullopt;
  }
  size_t size() const override { return map_.size(); }
  void Put(const Key& key, const Value& value) override {
    if constexpr (kIsNumber) {
      map_.Put(key, value);
    } else {
      map_.Put(key, PackValue(value));
    }
  }
  void Erase(const Key& key) override { map_.Erase(key); }

 private:
  static constexpr bool kIsNumber = std::is_integral_v<Value>;
  static Value Unpacked(uint64_t number) { return number; }
  static Value Unpacked(const std::string& bytes) {
    Value value;
    UnpackValue(bytes, value);
    return value;
  }

  StateMap<Key, std::conditional_t<kIsNumber, Value, std::string>> map_;
};

class TaskBagActor final : public compute::TaskBag::Actor, public WithWatches {
  using Watcher = compute::BagWatcher::Ref;
  enum class Caller : uint8_t { kVolunteer, kOther };

  Task<std::string> Open(uint64_t id, std::string packed) override {
    BagOptions options;
    UnpackValue(packed, options);
    if (book_) {
      if (book_->options() == options) co_return "";
      co_return "the bag exists with other options: erase it, or choose another name";
    }
    if (std::string why = WhyWrong(options); !why.empty()) co_return why;
    head_.id = std::max<uint64_t>(id, 1);
    options_.Put(0, options);
    book_.emplace(tables_, std::move(options), Now());
    co_return "";
  }

  Task<std::string> Add(uint64_t first, capnp::List<capnp::Data>::Reader inputs,
                        uint8_t same) override {
    if (!book_) co_return kBagNotOpen;
    if (inputs.size() > kBagBatchTasks) co_return "one call adds too many tasks";
    std::vector<std::string_view> views;
    for (auto input : inputs) views.push_back(ViewOfData(input));
    std::string refusal = book_->Add(first, views, static_cast<SameInput>(same));
    AfterTurn();
    co_return refusal;
  }

  Task<void> Next(uint64_t cursor, Watcher watcher, compute::BagEnds::Builder out) override {
    Answer(book_ ? EndsInOrder(tables_, cursor) : EndBatch{kBagNotOpen}, watcher, out);
    return kj::READY_NOW;
  }
  Task<void> Results(uint64_t first, uint64_t count, Watcher watcher,
                     compute::BagEnds::Builder out) override {
    Answer(book_ ? EndsByNumber(tables_, first, count) : EndBatch{kBagNotOpen}, watcher, out);
    return kj::READY_NOW;
  }
  Task<void> Failures(uint64_t first, compute::BagEnds::Builder out) const override {
    ToWire(book_ ? FailedEnds(tables_, first) : EndBatch{kBagNotOpen}, out);
    return kj::READY_NOW;
  }
  Task<void> Status(compute::BagFigures::Builder out) const override {
    if (book_) {
      ToWire(book_->Status(), out);
    } else {
      out.setRefusal(kBagNotOpen);
    }
    return kj::READY_NOW;
  }
  Task<compute::TaskBag::CancelReply> Cancel(uint64_t first, uint64_t count) override {
    if (!book_) co_return {kBagNotOpen, 0};
    const uint64_t passed = book_->Cancel(first, count);
    AfterTurn();
    co_return {"", passed};
  }
  Task<void> Erase() override {
    if (head_.listed) CloseJob(context(), Job::Kind::kBag, name());
    WakeWatchers();
    context().Erase();
    return kj::READY_NOW;
  }

  Task<void> Work(compute::BagReport::Reader in, compute::BagOrders::Builder out) override {
    ToWire(OnReport(in, {.name = "", .volunteer = false}), out);
    return kj::READY_NOW;
  }
  Task<void> Volunteer(compute::BagReport::Reader in, compute::BagOrders::Builder out) override {
    ToWire(OnReport(in, {.name = "", .volunteer = true}), out);
    return kj::READY_NOW;
  }
  Task<void> OnNotice(const Notice& notice) override {
    if (book_) {
      book_->OnNodeGone(notice.node);
      AfterTurn();
    }
    return kj::READY_NOW;
  }
  Task<void> OnActivate() override {
    if (head_.id != 0) {
      book_.emplace(tables_, options_.Get(0).value(), Now());
      AfterTurn();
    }
    return kj::READY_NOW;
  }
  void Save(compute::TaskBagState::Builder out) const override { ToWire(head_, out); }
  void Load(compute::TaskBagState::Reader in) override { head_ = FromWire(in); }

  // Handles a worker's report, and returns what the worker should do next. `kind` says whether the
  // worker is a volunteer (an untrusted client) or a node. The report could lie about that, so
  // `kind` is derived from the method that the worker has called.
  WorkerOrders OnReport(compute::BagReport::Reader in, const WorkerId& kind) {
    WorkerReport report;
    WorkerOrders orders;
    if (!book_) orders.refusal = kBagNotOpen;
    try {
      report = FromWire(in);
    } catch (const kj::Exception& error) {
      orders.refusal = Words(error);
    }
    if (!orders.refusal.empty()) return orders;
    report.worker.volunteer = kind.volunteer;
    orders = book_->OnReport(Now(), std::move(report));
    AfterTurn(kind.volunteer ? Caller::kVolunteer : Caller::kOther);
    return orders;
  }

  void Answer(const EndBatch& batch, const Watcher& watcher, compute::BagEnds::Builder out) {
    if (batch.wait && watchers_.size() < kBagWatchersMax) watchers_.insert(watcher);
    ToWire(batch, out);
  }
  void WakeWatchers() {
    for (const Watcher& watcher : std::exchange(watchers_, {})) context().Tell(watcher).Changed();
  }

  void AfterTurn(Caller caller = Caller::kOther) {
    const BagBook::Effects effects = book_->TakeEffects();
    for (const std::string& node : effects.watch_nodes) {
      UnwatchNode(context(), node);  // This watch may be for an earlier process of the node.
      WatchNode(context(), node);
    }
    if (head_.listed && effects.call_nodes && caller == Caller::kVolunteer) {
      CallNodesSoon();
    } else if (head_.listed ? effects.call_nodes : !book_->idle()) {
      head_.listed = true;
      TouchJob(context(), Job::Kind::kBag, name());
    }
    if (std::exchange(ended_, head_.ended) != head_.ended) WakeWatchers();
    WriteLog(effects);
    SetTimers();
  }

  // Tells the nodes that the bag has news for them (Jobs.touch). A direct call would inherit the
  // permissions of the present caller, which may be a volunteer (an untrusted client) that must not
  // call Jobs.touch. So the call is made from a timer, whose calls need no permissions.
  void CallNodesSoon() {
    if (call_nodes_.running()) return;
    call_nodes_ = context().StartTimer({.after = absl::Milliseconds(1)}, [this] {
      if (head_.listed) TouchJob(context(), Job::Kind::kBag, name());
    });
  }

  void WriteLog(const BagBook::Effects& effects) {
    const Log& log = context().log();
    for (const std::string& volunteer : effects.set_aside) {
      log.Warning("volunteer set aside", {{"bag", name()}, {"volunteer", volunteer}});
    }
    for (uint64_t before = failed_.size() - effects.failed.size();
         const auto& end : effects.failed) {
      if (before++ >= kFailuresLogged) break;
      log.Warning("task failed", {{"bag", name()}, {"reason", Describe(end)}});
    }
  }

  void SetTimers() {
    if (!book_->idle()) {
      unlist_.Cancel();
    } else if (head_.listed && !unlist_.running()) {
      unlist_ = context().StartTimer({.after = kBagStaysListed}, [this] {
        head_.listed = false;
        CloseJob(context(), Job::Kind::kBag, name());
      });
    }
    if (book_->has_volunteers() && !dismiss_.running()) {
      DismissSilentIn(book_->options().volunteer_silence / 4);
    }
  }
  void DismissSilentIn(absl::Duration time) {
    dismiss_ = context().StartTimer({.after = time}, [this] {
      dismiss_.Cancel();
      if (!book_->DismissSilent(Now())) DismissSilentIn(absl::Milliseconds(10));
      AfterTurn();
    });
  }

  const std::string& name() { return context().id().key; }
  absl::Time Now() { return ModuleContext::Of(context()).node().host.clock().Now(); }

  BagHead head_;
  SavedBagTable<uint64_t, BagOptions> options_{*this, "options"};  // Has only the key 0.
  SavedBagTable<uint64_t, TaskRecord> tasks_{*this, "tasks"};
  SavedBagTable<uint64_t, uint64_t> fresh_{*this, "fresh"};
  SavedBagTable<uint64_t, uint64_t> again_{*this, "again"};
  SavedBagTable<uint64_t, std::vector<uint64_t>> ends_{*this, "ends"};
  SavedBagTable<uint64_t, uint64_t> failed_{*this, "failed"};
  SavedBagTable<uint64_t, WorkerRecord> workers_{*this, "workers"};
  SavedBagTable<std::string, uint64_t> strikes_{*this, "strikes"};
  BagTables tables_{head_, tasks_, fresh_, again_, ends_, failed_, workers_, strikes_};
  std::optional<BagBook> book_;  // Empty if the bag is not open.

  std::set<Watcher> watchers_;
  uint64_t ended_ = 0;  // head_.ended after the last turn.
  ActorTimer unlist_;
  ActorTimer dismiss_;
  ActorTimer call_nodes_;
};

}  // namespace

void HostBags(Registry& registry) { registry.Host<TaskBagActor>(); }

}  // namespace troupe
