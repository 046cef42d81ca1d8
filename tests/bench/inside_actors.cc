#include "inside_actors.h"

#include <string>
#include <vector>

#include "inside.troupe.h"
#include "troupe/patterns/child_objects.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/runtime/fail.h"
#include "troupe/watches/watches.h"

namespace {

class TargetActor final : public Target::Actor {
  Task<uint64_t> Add(uint64_t by) override { co_return value_ += by; }
  Task<uint64_t> Look() const override { co_return value_; }
  Task<void> Take(uint64_t by) override {
    value_ += by;
    co_return;
  }
  Task<void> Write(std::string data) override {
    value_ += data.size();
    co_return;
  }
  Task<void> Ring(Bell::Ref bell) override {
    context().Tell(bell).Ring();
    co_return;
  }
  Task<void> Hold(Bell::Ref bell) override {
    co_await bell.WithDeadline(troupe::kDeadlineMax).Ring();
  }
  Task<void> Erase() override {
    context().Erase();
    co_return;
  }
  void Save(TargetState::Builder out) const override { out.setValue(value_); }
  void Load(TargetState::Reader in) override { value_ = in.getValue(); }
  uint64_t value_ = 0;
};

class BellChild final : public Bell::Actor {
  Task<void> Ring() override { co_return; }
};

class DriverActor final : public Driver::Actor, public troupe::WithWatches {
  Task<void> Looks(Target::Ref target, uint64_t count) override {
    for (uint64_t i = 0; i < count; ++i) co_await target.Look();
  }
  Task<void> Adds(Target::Ref target, uint64_t count, uint64_t width) override {
    std::vector<Task<void>> loops;
    for (uint64_t i = 0; i < width; ++i) loops.push_back(AddWhileLeft(target, count));
    for (auto& loop : loops) co_await loop;
  }
  static Task<void> AddWhileLeft(Target::Ref& target, uint64_t& left) {
    while (left > 0) {
      --left;
      co_await target.Add(1);
    }
  }
  Task<void> Spreads(std::string prefix, uint64_t count) override {
    std::vector<Task<uint64_t>> calls;
    for (uint64_t i = 0; i < count; ++i) {
      calls.push_back(context().Get<Target>(prefix + std::to_string(i)).Add(1));
    }
    for (auto& call : calls) co_await call;
  }
  Task<void> Tells(Target::Ref target, uint64_t count, Bell::Ref bell) override {
    for (uint64_t i = 0; i < count; ++i) context().Tell(target).Take(1);
    if (bell) context().Tell(target).Ring(bell);
    co_return;
  }
  Task<void> Raise(uint64_t count) override {
    troupe::ChildObjects children(context());
    std::vector<Bell::Ref> refs;
    for (uint64_t i = 0; i < count; ++i) {
      refs.push_back(children.Start<BellChild>(std::to_string(i)));
    }
    for (auto& child : refs) co_await child.Ring();
  }
  Task<void> Watch(Target::Ref target) override {
    WatchActor(context(), target);
    context().Tell(target).Take(1);
    co_return;
  }
  Task<void> OnNotice(const troupe::Notice& notice) override {
    ++notices_;
    if (notice.why == troupe::Notice::Why::kRefused) refusal_ = notice.text;
    co_return;
  }
  Task<uint64_t> Notices() const override {
    if (!refusal_.empty()) co_await troupe::Fail(refusal_);
    co_return notices_;
  }
  void Save(DriverState::Builder out) const override {
    out.setNotices(notices_);
    if (!refusal_.empty()) out.setRefusal(refusal_);
  }
  void Load(DriverState::Reader in) override {
    notices_ = in.getNotices();
    refusal_ = in.getRefusal();
  }
  uint64_t notices_ = 0;
  std::string refusal_;
};

class HeavyActor final : public Heavy::Actor {
  Task<void> Fill(uint64_t bytes) override {
    ballast_.resize(bytes);
    for (size_t i = 0; i < bytes; ++i) ballast_[i] = static_cast<kj::byte>(i % 251);
    co_return;
  }
  Task<uint64_t> Add(uint64_t by) override { co_return value_ += by; }
  void Save(HeavyState::Builder out) const override {
    out.setValue(value_);
    out.setBallast(kj::arrayPtr(ballast_.data(), ballast_.size()));
  }
  void Load(HeavyState::Reader in) override {
    value_ = in.getValue();
    ballast_.assign(in.getBallast().begin(), in.getBallast().end());
  }
  uint64_t value_ = 0;
  std::vector<kj::byte> ballast_;
};

}  // namespace

void HostInsideActors(troupe::Main& main) {
  main.Host<TargetActor>().Host<DriverActor>().Host<HeavyActor>().Host<troupe::Topic>();
}
