#include "savina_actors.h"

#include <charconv>
#include <cstdlib>
#include <string>
#include <string_view>
#include <utility>

#include "inside.troupe.h"
#include "savina.troupe.h"

namespace {

// Source: Knuth, "The Art of Computer Programming", section 6.4 (multiplicative hashing).
uint64_t Scramble(uint64_t number) { return number * 0x9e3779b97f4a7c15 >> 33; }

uint64_t WhomToPing(uint64_t from, uint64_t clerks, uint64_t left) {
  return Scramble(left * clerks + from) % clerks;
}

// The first account has the lower number, so that accounts never wait for each other in a cycle.
std::pair<uint64_t, uint64_t> AccountsOf(uint64_t job, uint64_t clerks) {
  const uint64_t random = Scramble(job), from = random % (clerks * 4 / 5);
  return {from, from + 1 + random / clerks % (clerks - from - 1)};
}

std::string ClerkKey(uint64_t number, std::string_view boss) {
  return std::to_string(number).append("/").append(boss);
}

class BossActor final : public Boss::Actor {
  Task<void> Start(JobKind kind, uint64_t clerks, uint64_t calls, uint64_t width, uint64_t jobs,
                   Bell::Ref bell) override {
    kind_ = kind;
    clerks_ = clerks;
    calls_ = calls;
    left_ = jobs;
    bell_ = bell;
    while (open_ < width && left_ > 0) StartJob();
    co_return;
  }
  Task<void> Finished() override {
    --open_;
    if (left_ > 0) StartJob();
    if (open_ == 0) context().Tell(bell_).Ring();
    co_return;
  }

  void StartJob() {
    ++open_;
    const uint64_t job = --left_;
    if (kind_ == JobKind::BANK) {
      const auto [from, to] = AccountsOf(job, clerks_);
      return To(from).Transfer(to);
    }
    // Jobs that go around the ring start far apart, so that they seldom meet at a Clerk.
    if (kind_ == JobKind::RING) return To(Scramble(job) % clerks_).Hop(clerks_, calls_ - 1);
    if (kind_ == JobKind::RELAY) return To(Scramble(job) % clerks_).Relay(clerks_, calls_ - 1);
    auto clerk = To(job % clerks_);
    if (kind_ == JobKind::BIG) return clerk.Pong(clerks_, calls_ - 1);
    for (uint64_t left = calls_; left > 0;) clerk.Take(--left);
  }
  Clerk::Tell To(uint64_t number) {
    return context().Tell<Clerk>(ClerkKey(number, context().key()));
  }

  void Save(BossState::Builder out) const override {
    out.setKind(kind_);
    out.setClerks(clerks_);
    out.setCalls(calls_);
    out.setLeft(left_);
    out.setOpen(open_);
  }
  void Load(BossState::Reader in) override {
    kind_ = in.getKind();
    clerks_ = in.getClerks();
    calls_ = in.getCalls();
    left_ = in.getLeft();
    open_ = in.getOpen();
  }
  JobKind kind_ = JobKind::RING;
  uint64_t clerks_ = 0, calls_ = 0, left_ = 0, open_ = 0;
  Bell::Ref bell_;  // Not saved, because it belongs to the measurement and not to the work.
};

class ClerkActor final : public Clerk::Actor {
  Task<void> Hop(uint64_t clerks, uint64_t left) override {
    if (Count(left)) To((number() + 1) % clerks).Hop(clerks, left - 1);
    co_return;
  }
  Task<void> Relay(uint64_t clerks, uint64_t left) override {
    co_await context().Get<Target>(context().key()).Add(1);
    if (Count(left)) To((number() + 1) % clerks).Relay(clerks, left - 1);
  }
  Task<void> Take(uint64_t left) override {
    Count(left);
    co_return;
  }
  Task<void> Ping(uint64_t from, uint64_t clerks, uint64_t left) override {
    if (Count(left)) To(from).Pong(clerks, left - 1);
    co_return;
  }
  Task<void> Pong(uint64_t clerks, uint64_t left) override {
    const uint64_t from = number();
    if (Count(left)) To(WhomToPing(from, clerks, left)).Ping(from, clerks, left - 1);
    co_return;
  }
  Task<void> Transfer(uint64_t to) override {
    co_await context().Get<Clerk>(ClerkKey(to, boss())).Add(1);
    Count(0);
  }
  Task<uint64_t> Add(uint64_t by) override { co_return count_ += by; }

  // Counts a call. Returns true if its job goes on, and otherwise tells the boss.
  bool Count(uint64_t left) {
    ++count_;
    if (left == 0) context().Tell<Boss>(std::string(boss())).Finished();
    return left > 0;
  }
  Clerk::Tell To(uint64_t other) { return context().Tell<Clerk>(ClerkKey(other, boss())); }
  uint64_t number() {
    const std::string_view key = context().key();
    uint64_t parsed = 0;
    std::from_chars(key.data(), key.data() + key.size(), parsed);
    return parsed;
  }
  std::string_view boss() {
    const std::string_view key = context().key();
    return key.substr(key.find('/') + 1);
  }

  void Save(ClerkState::Builder out) const override { out.setCount(count_); }
  void Load(ClerkState::Reader in) override { count_ = in.getCount(); }
  uint64_t count_ = 0;
};

class DurableClerkActor final : public DurableClerk::Actor {
  Task<uint64_t> Add(uint64_t by) override { co_return count_ += by; }
  void Save(ClerkState::Builder out) const override { out.setCount(count_); }
  void Load(ClerkState::Reader in) override { count_ = in.getCount(); }
  uint64_t count_ = 0;
};

}  // namespace

void HostSavinaActors(troupe::Main& main) {
  main.Host<BossActor>().Host<ClerkActor>();
  if (std::getenv("TROUPE_DATA_DIR") != nullptr) main.Host<DurableClerkActor>({.durable = true});
}
