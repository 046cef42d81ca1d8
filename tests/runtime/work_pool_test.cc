// Tests of WorkPool: it runs work on its own threads, reports the results to the event loop, and
// limits how much work can wait.
#include "troupe/runtime/work_pool.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <atomic>
#include <chrono>
#include <condition_variable>
#include <latch>
#include <memory>
#include <mutex>
#include <stdexcept>
#include <string>
#include <thread>
#include <vector>

#include "kj/debug.h"
#include "kj/vector.h"
#include "troupe/runtime/user_code.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

class WorkPoolTest : public ::testing::Test {
 protected:
  WorkPoolTest()
      : machine_(std::make_unique<kj::Own<UvMachine>>(UvMachine::Create({.node = "test"}).value())),
        host_((*machine_)->control()),
        scope_((*machine_)->wait_scope()) {}
  ~WorkPoolTest() noexcept override = default;

  std::unique_ptr<kj::Own<UvMachine>> machine_;
  Host& host_;
  kj::WaitScope& scope_;
};

std::string ErrorOf(kj::Promise<void> promise, kj::WaitScope& scope) {
  std::string text = "(none)";
  promise.catch_([&](kj::Exception&& e) { text = e.getDescription().cStr(); }).wait(scope);
  return text;
}

TEST_F(WorkPoolTest, RunsElsewhereAndReturnsHere) {
  std::thread::id there;
  host_.Offload([&] { there = std::this_thread::get_id(); }).wait(scope_);
  EXPECT_NE(there, std::thread::id());
  EXPECT_NE(there, std::this_thread::get_id());
}

TEST_F(WorkPoolTest, HandsTheExceptionBack) {
  EXPECT_THAT(ErrorOf(host_.Offload([] { KJ_FAIL_REQUIRE("no paper"); }), scope_),
              HasSubstr("no paper"));
  EXPECT_THAT(ErrorOf(host_.Offload([] { throw std::runtime_error("no ink"); }), scope_),
              HasSubstr("no ink"));
}

TEST_F(WorkPoolTest, ManyRunAtATime) {
  WorkPool pool(4, 16);
  std::latch all(4);  // Each job waits here until all four jobs have begun.
  kj::Vector<kj::Promise<void>> runs;
  for (int i = 0; i < 4; ++i) runs.add(pool.Run(host_, [&] { all.arrive_and_wait(); }));
  kj::joinPromises(runs.releaseAsArray()).wait(scope_);
}

TEST_F(WorkPoolTest, RefusesWhatIsTooMuchAndGoesOnAfterIt) {
  WorkPool pool(1, 2);
  std::latch gate(1), begun(1);
  auto first = pool.Run(host_, [&] {
    begun.count_down();
    gate.wait();
  });
  begun.wait();
  auto second = pool.Run(host_, [] {});
  auto third = pool.Run(host_, [] {});
  EXPECT_THAT(ErrorOf(pool.Run(host_, [] {}), scope_),
              HasSubstr("all 1 threads for Offload() are busy, and 2 pieces of work wait"));
  gate.count_down();
  first.wait(scope_);
  second.wait(scope_);
  third.wait(scope_);
  pool.Run(host_, [] {}).wait(scope_);
}

UserCode CodeOfType(uint64_t type, const char* name) {
  return UserCode({.type = type, .type_name = name, .key = "k"});
}

TEST_F(WorkPoolTest, WorkThatHangsDelaysOnlyItsOwnType) {
  std::latch gate(1), begun(kPoolThreads);
  std::atomic<size_t> ran = 0;
  kj::Vector<kj::Promise<void>> hanging;
  {
    const UserCode::Scope scope(CodeOfType(1, "Printer"));
    for (size_t i = 0; i < kPoolThreads; ++i) {
      hanging.add(host_.Offload([&] {
        begun.count_down();
        gate.wait();
      }));
    }
    begun.wait();
    for (size_t i = 0; i < kPoolWorkMax; ++i) hanging.add(host_.Offload([&] { ++ran; }));
    EXPECT_THAT(ErrorOf(host_.Offload([] {}), scope_),
                HasSubstr("for actors of type Printer, all 16 threads for Offload() are busy"));
  }
  EXPECT_EQ(ErrorOf(host_.Offload([] {}), scope_), "(none)");
  {
    const UserCode::Scope scope(CodeOfType(2, "Mailer"));
    EXPECT_EQ(ErrorOf(host_.Offload([] {}), scope_), "(none)");
  }
  EXPECT_EQ(ran, 0u);
  gate.count_down();
  kj::joinPromises(hanging.releaseAsArray()).wait(scope_);
  EXPECT_EQ(ran, kPoolWorkMax);
}

TEST_F(WorkPoolTest, KeepsOnlyTheIdleThreadsOfOneShare) {
  constexpr int kThreads = 2, kTypes = 5;
  // Static, because the destructors of the last threads' variables may run after the pool's.
  static std::mutex mutex;
  static std::condition_variable changed;
  static int ended;
  ended = 0;
  struct Farewell {
    ~Farewell() {
      const std::lock_guard lock(mutex);
      ++ended;
      changed.notify_all();
    }
  };
  const auto await_ends = [](int count) {
    std::unique_lock lock(mutex);
    changed.wait_for(lock, std::chrono::minutes(1), [count] { return ended >= count; });
    return ended;
  };
  {
    WorkPool pool(kThreads, 0);
    std::latch all(ptrdiff_t{kThreads} * kTypes);
    kj::Vector<kj::Promise<void>> runs;
    for (int i = 0; i < kThreads * kTypes; ++i) {
      const UserCode::Scope scope(CodeOfType(1 + i % kTypes, "Printer"));
      runs.add(pool.Run(host_, [&] {
        static thread_local const Farewell farewell;
        all.arrive_and_wait();
      }));
    }
    kj::joinPromises(runs.releaseAsArray()).wait(scope_);
    EXPECT_EQ(await_ends(kThreads * (kTypes - 1)), kThreads * (kTypes - 1));
    pool.Run(host_, [] {}).wait(scope_);
  }
  EXPECT_EQ(await_ends(kThreads * kTypes), kThreads * kTypes);
}

TEST_F(WorkPoolTest, WhatNobodyWaitsForIsNotBegun) {
  WorkPool pool(1, 8);
  std::latch gate(1), begun(1);
  std::atomic<int> ran = 0;
  auto first = pool.Run(host_, [&] {
    begun.count_down();
    gate.wait();
  });
  begun.wait();
  {
    auto dropped = pool.Run(host_, [&] { ++ran; });
  }
  auto last = pool.Run(host_, [&] { ran += 10; });
  gate.count_down();
  first.wait(scope_);
  last.wait(scope_);
  EXPECT_EQ(ran, 10);
}

TEST_F(WorkPoolTest, APromiseMayGoWhileItsWorkRuns) {
  auto alive = std::make_shared<int>(0);
  std::latch gate(1);
  for (int i = 0; i < 8; ++i) {
    auto begun = std::make_shared<std::latch>(1);
    auto dropped = host_.Offload([alive, begun, &gate] {
      begun->count_down();
      gate.wait();
    });
    begun->wait();
  }
  gate.count_down();
  machine_ = nullptr;  // The destructor waits for the work that still runs.
  EXPECT_EQ(alive.use_count(), 1);
}

}  // namespace
}  // namespace troupe
