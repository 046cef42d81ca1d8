// The examples of docs/guide/calls.md: work on other threads, a pool, and an observer.
#pragma once

#include "guide.troupe.h"

inline bool IsPrime(uint64_t number) {
  for (uint64_t divisor = 2; divisor * divisor <= number; ++divisor)
    if (number % divisor == 0) return false;
  return number >= 2;
}

class PrimeCounterActor final : public PrimeCounter::Actor {
  Task<uint32_t> Count(uint32_t from, uint32_t to) override {
    auto counted = context().Offload([from, to] {
      uint32_t primes = 0;
      for (uint32_t number = from; number < to; ++number) primes += IsPrime(number);
      return primes;
    });
    co_return co_await counted;
  }
};

class PrimeSurveyActor final : public PrimeSurvey::Actor {
  Task<uint32_t> Run(uint32_t below) override {
    const PrimeCounter::Ref counters = context().Pool<PrimeCounter>();
    std::vector<Task<uint32_t>> parts;
    for (uint64_t i = 0; i < 8; ++i)
      parts.push_back(counters.Count(below * i / 8, below * (i + 1) / 8));
    state_.primes = 0;
    for (Task<uint32_t>& part : parts) state_.primes += co_await part;
    co_return state_.primes;
  }
};

class DoorbellActor final : public Doorbell::Actor {
  Task<void> Connect(Chime::Ref chime) override {
    state_.chime = chime;
    co_return;
  }
  Task<void> Press(std::string visitor) override {
    if (state_.chime) context().Tell(state_.chime).Rang(visitor);
    co_return;
  }
};
