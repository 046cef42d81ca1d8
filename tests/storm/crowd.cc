#include "troupe/storm/crowd.h"

#include <algorithm>
#include <utility>

#include "absl/strings/numbers.h"
#include "absl/strings/str_cat.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/client_access.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/task.h"

namespace troupe::sim {
namespace {

constexpr size_t kReadsAtOnce = 200;

std::string KeyOf(size_t player) { return absl::StrCat("player", player); }

class PlayerActor final : public Actor<Player, PlayerState> {
 public:
  explicit PlayerActor(const CrowdOptions& options)
      : boards_(options.boards), history_(options.state_bytes) {}

 private:
  kj::Promise<void> score(ScoreContext call) override { return Score(call); }
  Task<void> Score(ScoreContext call) {
    total_ += call.getParams().getPoints();
    history_[total_ % history_.size()] = static_cast<kj::byte>(total_);
    const std::string key(context().key());
    auto request = context().Get<Board>(BoardOf(key)).submitRequest();
    request.setPlayer(key.c_str());
    request.setPoints(call.getParams().getPoints());
    auto sent = request.send();
    const auto answer = co_await sent;  // g++ 14 cannot compile `co_await sent;` here.
    call.getResults().setTotal(total_);
  }
  kj::Promise<void> total(TotalContext call) override {
    call.getResults().setTotal(total_);
    return kj::READY_NOW;
  }
  std::string BoardOf(const std::string& key) const {
    uint64_t number = 0;
    (void)absl::SimpleAtoi(key.substr(6), &number);  // Skips the prefix "player".
    return absl::StrCat("board", number % boards_);
  }
  void Save(PlayerState::Builder out) const override {
    out.setTotal(total_);
    out.setHistory(kj::arrayPtr(history_.data(), history_.size()));
  }
  void Load(PlayerState::Reader in) override {
    total_ = in.getTotal();
    history_.assign(in.getHistory().begin(), in.getHistory().end());
  }

  const size_t boards_;
  uint64_t total_ = 0;
  std::vector<kj::byte> history_;
};

class BoardActor final : public Actor<Board, BoardState> {
  kj::Promise<void> submit(SubmitContext call) override {
    call.getResults().setSum(sum_ += call.getParams().getPoints());
    return kj::READY_NOW;
  }
  void Save(BoardState::Builder out) const override { out.setSum(sum_); }
  void Load(BoardState::Reader in) override { sum_ = in.getSum(); }

  uint64_t sum_ = 0;
};

}  // namespace

void Crowd::Register(Registry& registry, const CrowdOptions& options) {
  registry.Host<PlayerActor>([options] { return std::make_unique<PlayerActor>(options); });
  registry.Host<BoardActor>();
}

Crowd::Crowd(Testbed& bed, Random random, CrowdOptions options)
    : Workload("crowd", bed, random), options_(options), known_(options.players) {
  // All clients on a machine share one event loop, like the clients of a single program.
  Host* const machines[] = {&bed.AddMachine("crowd1"), &bed.AddMachine("crowd2")};
  for (size_t i = 0; i < options_.clients; ++i) {
    clients_.push_back(&bed.AddClientOn(*machines[i % 2], absl::StrCat("crowd", i)));
  }
}

// ---- Calls

void Crowd::Start() {
  for (size_t caller = 0; caller < options_.callers; ++caller) Next(caller);
}

Player::Client Crowd::Get(size_t caller, size_t player) {
  return clients_[caller % clients_.size()]->Get<Player>(KeyOf(player),
                                                         {.deadline = options_.deadline});
}

size_t Crowd::Choose() {
  return first_calls_ < options_.players ? first_calls_++ : random_.Below(options_.players);
}

void Crowd::Next(size_t caller) {
  const size_t player = Choose();
  Known& known = known_[player];
  auto request = Get(caller, player).scoreRequest();
  const uint64_t points = 1 + random_.Below(100);
  request.setPoints(points);
  known.asked += points;
  ++open_;
  tasks_.add(request.send().then(
      [this, caller, player, points, before = known.answered](auto&& reply) {
        known_[player].answered += points;
        Answered(player, reply.getTotal(), before + points);
        Rest(caller);
      },
      [this, caller, player](kj::Exception&& e) {
        Failed(player, e);
        Rest(caller);
      }));
}

void Crowd::Rest(size_t caller) {
  --open_;
  if (stopped_) return;
  const auto pause = options_.pause * (0.5 + random_.Unit());
  tasks_.add(ClientAccess(*clients_[caller % clients_.size()])
                 .timer()
                 .afterDelay(ToKj(pause))
                 .then([this, caller] {
                   if (!stopped_) Next(caller);
                 }));
}

void Crowd::Answered(size_t player, uint64_t total, uint64_t least) {
  ++answered_;
  const size_t bucket = Bucket(bed_.Now());
  if (buckets_.size() <= bucket) buckets_.resize(bucket + 1);
  ++buckets_[bucket];
  const uint64_t most = known_[player].asked;
  if (total >= least && total <= most) return;
  Report(absl::StrCat(KeyOf(player), " answered a total of ", total, "; at least ", least,
                      " and at most ", most, " points were scored"));
}

void Crowd::Failed(size_t player, const kj::Exception& exception) {
  ++failed_;
  last_error_ = absl::StrCat(KeyOf(player), ": ", Words(exception));
}

// ---- Statistics

size_t Crowd::Bucket(absl::Time time) const {
  return static_cast<size_t>((time - absl::UnixEpoch()) / kBucket);
}

absl::Duration Crowd::LongestBelow(uint64_t least, absl::Time since) const {
  absl::Duration longest, present;
  for (size_t i = Bucket(since) + 1; i < Bucket(bed_.Now()); ++i) {
    const uint64_t answers = i < buckets_.size() ? buckets_[i] : 0;
    present = answers < least ? present + kBucket : absl::ZeroDuration();
    longest = std::max(longest, present);
  }
  return longest;
}

double Crowd::Rate(absl::Time from, absl::Time to) const {
  uint64_t answers = 0;
  const size_t begin = Bucket(from), end = std::max(Bucket(to), begin + 1);
  for (size_t i = begin; i < std::min(end, buckets_.size()); ++i) answers += buckets_[i];
  return static_cast<double>(answers) / static_cast<double>(end - begin);
}

// ---- Final checks

void Crowd::Check() {
  if (!AwaitIdle()) return;
  size_t next = 0;
  const auto read = [&] {
    for (; open_ < kReadsAtOnce && next < options_.players; ++next) {
      ++open_;
      auto sent = Get(next, next).totalRequest().send();
      tasks_.add(sent.then(
          [this, player = next](auto&& reply) {
            --open_;
            Answered(player, reply.getTotal(), known_[player].answered);
          },
          [this, player = next](kj::Exception&& e) {
            --open_;
            bed_.problem("healing", absl::StrCat(KeyOf(player), " cannot be read: ", Words(e)));
          }));
    }
    return open_ == 0;
  };
  if (!bed_.RunUntil(read, kIdleLimit))
    bed_.problem("healing", "the crowd cannot be read after healing");
}

}  // namespace troupe::sim
