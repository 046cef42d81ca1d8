#include "troupe/presence/protocol/visitor.h"

#include <deque>
#include <list>
#include <optional>
#include <utility>

#include "absl/container/flat_hash_map.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/router.h"
#include "troupe/actors/names/hash_input.h"
#include "troupe/actors/names/shard_of.h"
#include "troupe/actors/worker/worker_extension.h"
#include "troupe/actors/worker/worker_self.h"
#include "troupe/presence/presence.codec.h"
#include "troupe/presence/protocol/seat_error.h"
#include "troupe/presence/protocol/seat_method.h"
#include "troupe/runtime/backoff.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

using presence::SeatState;

// These bound the worker's memory. A visit counts until its end is reported.
constexpr size_t kVisitsOfVisitorMax = 64;
constexpr size_t kVisitsOfUserMax = 2048;
constexpr size_t kVisitsMax = 500'000;

constexpr size_t kReportsBegunAtOnce = 128;  // A new map or a drain may make all visits report.
constexpr absl::Duration kReportLimit = absl::Seconds(10);
constexpr Backoff kReportAgain{absl::Milliseconds(2), absl::Milliseconds(500)};
constexpr kj::Duration kMapLook = 200 * kj::MILLISECONDS;  // Far below a useful grace time.

}  // namespace

struct VisitsOfWorker {
  explicit VisitsOfWorker(const WorkerParts& worker) : self(worker.self), router(worker.router) {}
  Task<void> FollowMaps();
  Task<void> BeginReports();

  WorkerSelf& self;
  Router& router;
  Router::Caller caller{router};
  uint64_t steps = 0;
  bool follows_maps = false;
  std::list<ActorVisit*> visits;
  absl::flat_hash_map<std::string, size_t> visits_of_user;
  std::deque<std::shared_ptr<ActorVisit>> due;  // BeginReports() runs while there are any.
  Tasks tasks{self.host.log(), "a report of presence failed"};
};

// One presence of a visitor in an actor. It is first here, and then away or gone for good.
class ActorVisit : public std::enable_shared_from_this<ActorVisit> {
 public:
  ActorVisit(VisitsOfWorker& all, ActorId actor, presence::Report report)
      : all_(all),
        place_(all.visits.insert(all.visits.end(), this)),
        actor_(std::move(actor)),
        report_(std::move(report)) {
    report_.step = ++all_.steps;
    ++all_.visits_of_user[report_.user];
    if (!std::exchange(all_.follows_maps, true)) all_.tasks.add(all_.FollowMaps());
  }
  ~ActorVisit() noexcept {
    all_.visits.erase(place_);
    if (--all_.visits_of_user[report_.user] == 0) all_.visits_of_user.erase(report_.user);
  }

  bool here() const { return report_.state == SeatState::kHere; }
  kj::Promise<void> Join();
  void End(SeatState how, std::optional<kj::Exception> why = std::nullopt);
  Task<void> ReportUntilAnswered();
  void OnMap() {
    if (here() && Era() != era_) Report();
  }

 private:
  struct Joining {
    kj::ForkedPromise<void> done;
    kj::Own<kj::PromiseFulfiller<void>> fulfiller;
    absl::Time deadline;
  };

  uint64_t Era() const;
  void Report();
  kj::Promise<void> Send();
  void OnAnswer(const Payload& results);
  void OnError(kj::Exception&& error);

  VisitsOfWorker& all_;
  const std::list<ActorVisit*>::iterator place_;
  const ActorId actor_;
  presence::Report report_;
  uint64_t era_ = 0;  // When the last report was sent.
  bool must_send_ = false, reporting_ = false;
  std::optional<Joining> joining_;
};

kj::Promise<void> ActorVisit::Join() {
  if (!joining_) {
    auto pair = kj::newPromiseAndFulfiller<void>();
    joining_ = {pair.promise.fork(), kj::mv(pair.fulfiller), all_.self.Now() + kDeadlineDefault};
    Report();
  }
  return joining_->done.addBranch();
}

void ActorVisit::End(SeatState how, std::optional<kj::Exception> why) {
  if (!here()) return;
  if (auto joining = std::exchange(joining_, std::nullopt)) {
    joining->fulfiller->reject(
        why ? *std::move(why)
            : Failed(absl::StrCat("the socket has left ", all_.self.NameOf(actor_),
                                  " before it was let in")));
  }
  report_.state = how;
  report_.step = ++all_.steps;
  Report();
}

// Rises whenever the actor may have dropped the seat by itself.
uint64_t ActorVisit::Era() const {
  const SharedMap& map = all_.self.map;
  const NodeEntry* node = map ? map->FindBoot(all_.self.introduction.boot) : nullptr;
  return node == nullptr ? 0 : node->readmissions + map->shards[ShardOf(actor_, *map)].lineage;
}

// Begins later, because a visitor is also destroyed when its worker ends.
void ActorVisit::Report() {
  must_send_ = true;
  if (std::exchange(reporting_, true)) return;
  all_.due.push_back(shared_from_this());
  if (all_.due.size() == 1)
    all_.tasks.add(kj::evalLater([&all = all_] { return all.BeginReports().AsPromise(); }));
}

Task<void> VisitsOfWorker::BeginReports() {
  for (size_t begun = 1; !due.empty(); ++begun) {
    if (begun % kReportsBegunAtOnce == 0) {
      auto pause = self.host.timer().afterDelay(0 * kj::SECONDS);
      co_await pause;
    }
    tasks.add(due.front()->ReportUntilAnswered().AsPromise().attach(kj::cp(due.front())));
    due.pop_front();
  }
}

Task<void> ActorVisit::ReportUntilAnswered() {
  for (uint64_t tries = 0; must_send_; ++tries) {
    if (tries >= 2) {  // A join needs two reports.
      auto pause = all_.self.host.timer().afterDelay(ToKj(kReportAgain.Doubled(tries - 2)));
      co_await pause;
    }
    if (joining_ && all_.self.Now() >= joining_->deadline) {
      End(SeatState::kAway, Overloaded(absl::StrCat(all_.self.NameOf(actor_),
                                                    " has not let the user in after 30 s")));
    }
    if (all_.router.nearly_full()) continue;
    auto answered = Send();
    co_await answered;
  }
  reporting_ = false;
}

kj::Promise<void> ActorVisit::Send() {
  must_send_ = false;
  era_ = Era();
  report_.boot = all_.self.introduction.boot;
  report_.map_version = all_.self.map_version();
  capnp::MallocMessageBuilder message;
  Write(report_, message.initRoot<wire::SeatReport>());
  auto called = all_.caller.Call({actor_, kActivationInterface, kSeatMethod}, Payload::Of(message),
                                 all_.self.Now() + kReportLimit);
  return called.then([this](Payload&& results) { OnAnswer(results); })
      .catch_([this](kj::Exception&& error) { OnError(kj::mv(error)); });
}

void ActorVisit::OnAnswer(const Payload& results) {
  IncomingMessage message(results, {});
  const auto answer = message.root().getAs<wire::SeatAnswer>();
  if (answer.isAgain()) {
    must_send_ = true;
  } else if (answer.isRefused()) {
    kj::Exception why = DecodeFailure(answer.getRefused());
    // A client that was let in before does not try again by itself.
    here() && !joining_ ? OnError(kj::mv(why)) : End(SeatState::kGone, kj::mv(why));
  } else if (auto joining = std::exchange(joining_, std::nullopt)) {
    joining->fulfiller->fulfill();
  }
}

// A lost shard may come back with its seats, and a type with the next program.
void ActorVisit::OnError(kj::Exception&& error) {
  using Type = kj::Exception::Type;
  const bool passes = error.getType() == Type::OVERLOADED || error.getType() == Type::DISCONNECTED;
  const bool hosted = all_.self.map && all_.self.map->FindType(actor_.type) != nullptr;
  const bool may_pass = error.getType() == Type::UNIMPLEMENTED
                            ? hosted
                            : ErrorCodeOf(error) == ErrorCode::kStateLost ||
                                  ErrorCodeOf(error) == ErrorCode::kResultGone;
  if (passes || (may_pass && !joining_)) {
    must_send_ = true;
  } else {
    End(SeatState::kGone, kj::mv(error));
  }
}

Task<void> VisitsOfWorker::FollowMaps() {
  for (uint64_t seen = self.map_version(); !visits.empty();) {
    auto pause = self.host.timer().afterDelay(kMapLook);
    co_await pause;
    if (std::exchange(seen, self.map_version()) == self.map_version()) continue;
    for (ActorVisit* visit : visits) visit->OnMap();
  }
  follows_maps = false;
}

Visits::Visits(const WorkerParts& worker) : all_(std::make_unique<VisitsOfWorker>(worker)) {}
Visits::~Visits() noexcept(false) = default;

Visitor::Visitor(Visits& visits, std::string user, std::string_view session, uint64_t connection)
    : all_(*visits.all_),
      user_(std::move(user)),
      session_(HashInput(0, 0).Hash(session)),
      connection_(connection) {}

Visitor::~Visitor() noexcept(false) {
  for (const auto& [actor, visit] : visits_) visit->End(SeatState::kAway);
}

kj::Promise<void> Visitor::Join(const ActorId& actor) {
  std::erase_if(visits_, [](const auto& entry) { return !entry.second->here(); });
  if (const auto found = visits_.find(actor); found != visits_.end()) return found->second->Join();
  if (visits_.size() >= kVisitsOfVisitorMax) {
    return Failed(absl::StrCat("a socket may be in at most ", kVisitsOfVisitorMax,
                               " actors: leave one first"),
                  presence::kSeatRefused);
  }
  const auto of_user = all_.visits_of_user.find(user_);
  if (all_.visits.size() >= kVisitsMax ||
      (of_user != all_.visits_of_user.end() && of_user->second >= kVisitsOfUserMax)) {
    return Overloaded("the sockets of this user or node are in too many actors; join later");
  }
  auto visit =
      std::make_shared<ActorVisit>(all_, actor, presence::Report{user_, session_, connection_});
  return (visits_[actor] = std::move(visit))->Join();
}

void Visitor::Leave(const ActorId& actor) {
  if (auto entry = visits_.extract(actor)) entry.mapped()->End(SeatState::kGone);
}

void Visitor::LeaveAll() {
  for (const auto& [actor, visit] : visits_) visit->End(SeatState::kGone);
  visits_.clear();
}

}  // namespace troupe
