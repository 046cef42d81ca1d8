// The jobs `ring` and `fork` of savina.capnp in the C++ Actor Framework 0.17. caf_peer.h
// describes the input and the output. The arguments are settings of CAF.
#include <unistd.h>

#include <cstdint>
#include <iostream>
#include <string>
#include <vector>

#include "caf/all.hpp"
#include "stopwatch.h"

namespace {

using Start = caf::atom_constant<caf::atom("start")>;
using Finished = caf::atom_constant<caf::atom("finished")>;
using Hop = caf::atom_constant<caf::atom("hop")>;
using Take = caf::atom_constant<caf::atom("take")>;
using Collect = caf::atom_constant<caf::atom("collect")>;

// Does not change while jobs run.
struct Work {
  std::string kind;
  uint64_t size = 0, calls = 0, width = 0, jobs = 0;
  std::vector<caf::actor> clerks;
  caf::actor boss;
};

struct BossState {
  uint64_t left = 0, open = 0;
};

caf::behavior Boss(caf::stateful_actor<BossState>* self, const Work* work, const caf::actor& bell) {
  const auto start_job = [self, work] {
    ++self->state.open;
    const auto& clerk = work->clerks[--self->state.left % work->size];
    if (work->kind == "ring") return self->send(clerk, Hop::value, work->size, work->calls - 1);
    for (uint64_t left = work->calls; left > 0;) self->send(clerk, Take::value, --left);
  };
  return {[self, start_job, bell](Finished) {
            --self->state.open;
            if (self->state.left > 0) start_job();
            if (self->state.open == 0) self->send(bell, Finished::value);
          },
          [self, start_job, work](Start) {
            self->state.left = work->jobs;
            while (self->state.open < work->width && self->state.left > 0) start_job();
          }};
}

caf::behavior Clerk(caf::stateful_actor<uint64_t>* self, const Work* work, uint64_t number) {
  self->state = 0;
  const auto count = [self, work](uint64_t left) {
    ++self->state;
    if (left == 0) self->send(work->boss, Finished::value);
    return left > 0;
  };
  return {[count](Take, uint64_t left) { count(left); },
          [self, work, count, number](Hop, uint64_t size, uint64_t left) {
            if (!count(left)) return;
            self->send(work->clerks[(number + 1) % size], Hop::value, size, left - 1);
          },
          [self](Collect) { return std::exchange(self->state, 0); }};
}

}  // namespace

int main(int argc, char** argv) {
  caf::actor_system_config config;
  if (config.parse(argc, argv)) return 2;
  caf::actor_system system(config);
  const caf::scoped_actor self(system);
  Work work;
  work.boss = system.spawn(Boss, &work, caf::actor_cast<caf::actor>(self));
  while (std::cin >> work.kind >> work.size >> work.calls >> work.width >> work.jobs) {
    while (work.clerks.size() < work.size) {
      work.clerks.push_back(system.spawn(Clerk, &work, work.clerks.size()));
    }
    const Stopwatch watch;
    self->send(work.boss, Start::value);
    self->receive([](Finished) {});
    std::cout << watch.seconds() << '\n';
    uint64_t sum = 0;
    for (const auto& clerk : work.clerks) self->send(clerk, Collect::value);
    for (size_t i = 0; i < work.clerks.size(); ++i) self->receive([&](uint64_t n) { sum += n; });
    std::cout << sum << std::endl;
  }
  _exit(0);  // The destructor of `system` would wait for the actors.
}
