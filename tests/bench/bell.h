// BellObserver: an object in the client that lets the client wait until an actor calls Ring(). So
// the client learns when one-way calls (Tell()) have run.
#pragma once

#include <deque>
#include <utility>

#include "inside.troupe.h"

class BellObserver final : public Bell::Actor {
 public:
  // Returns a promise for one call of Ring(). Each Ring() resolves the oldest waiting promise.
  kj::Promise<void> Next() {
    auto next = kj::newPromiseAndFulfiller<void>();
    waiting_.push_back(kj::mv(next.fulfiller));
    return kj::mv(next.promise);
  }
  // Makes the next call of Ring() return only when `release` resolves.
  void AnswerAfter(kj::Promise<void> release) { answer_ = kj::mv(release); }

 private:
  Task<void> Ring() override {
    KJ_REQUIRE(!waiting_.empty(), "the bell has rung too often");
    waiting_.front()->fulfill();
    waiting_.pop_front();
    return std::exchange(answer_, kj::READY_NOW);
  }

  std::deque<kj::Own<kj::PromiseFulfiller<void>>> waiting_;
  kj::Promise<void> answer_ = kj::READY_NOW;
};
