// SluiceActor: a test actor that passes numbered one-way calls on, or lets them wait.
#pragma once

#include <map>
#include <set>
#include <string>

#include "sluice.troupe.h"
#include "troupe/runtime/fail.h"

namespace troupe {

// Tells the sluices how to behave, by their keys.
struct Waterworks {
  std::set<std::string> closed;             // take() fails with OVERLOADED.
  std::set<std::string> stuck;              // take() hangs.
  std::map<std::string, std::string> next;  // take() passes its call on, after a millisecond.
  std::map<std::string, int> echoes;        // take() tells its own actor so many calls.
  std::set<std::string> fickle;             // take() lasts 10 ms, and deactivates its actor.
  std::set<std::string> greeting;           // OnActivate() tells its own actor a call.
  std::string spring;                       // If set, pour() lets this spring tell take().
};

class SluiceActor final : public Sluice::Actor {
 public:
  explicit SluiceActor(const Waterworks& works) : works_(works) {}

 private:
  Task<void> Pour(std::string to, uint32_t count, uint32_t bytes) override {
    for (; count > 0 && !works_.spring.empty(); --count)
      context().Tell<Spring>(works_.spring).Pour(to);
    while (count-- > 0) context().Tell<Sluice>(to).Take(++poured_, std::string(bytes, 'w'));
    co_return;
  }
  Task<void> Take(uint64_t number, std::string water) override {
    const std::string key(context().key());
    if (works_.closed.contains(key)) co_await Fail(kj::Exception::Type::OVERLOADED, "closed");
    out_of_order_ += number != ++taken_;
    if (works_.stuck.contains(key)) co_await context().Sleep(absl::Hours(1));
    for (int i = 0; works_.echoes.contains(key) && i < works_.echoes.at(key); ++i)
      context().Tell<Sluice>(key).Take(0, water);
    if (works_.fickle.contains(key)) {
      co_await context().Sleep(absl::Milliseconds(10));
      context().Deactivate();
    }
    if (!works_.next.contains(key)) co_return;
    context().Tell<Sluice>(works_.next.at(key)).Take(++poured_, water);
    co_await context().Sleep(absl::Milliseconds(1));
  }
  Task<void> Introduce(std::string to, std::string whom) override {
    context().Tell<Sluice>(to).Meet(context().Get<Sluice>(whom));
    co_return;
  }
  Task<void> Meet(Sluice::Ref) override { co_return; }
  Task<void> OnActivate() override {
    const std::string key(context().key());
    if (works_.greeting.contains(key)) context().Tell<Sluice>(key).Meet(Self());
    co_return;
  }
  Task<Sluice::LookReply> Look() const override { co_return {taken_, out_of_order_}; }

  void Save(SluiceState::Builder out) const override {
    out.setPoured(poured_);
    out.setTaken(taken_);
    out.setOutOfOrder(out_of_order_);
  }
  void Load(SluiceState::Reader in) override {
    poured_ = in.getPoured();
    taken_ = in.getTaken();
    out_of_order_ = in.getOutOfOrder();
  }

  const Waterworks& works_;
  uint64_t poured_ = 0, taken_ = 0, out_of_order_ = 0;
};

}  // namespace troupe
