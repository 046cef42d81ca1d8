// A node with the test actor Twin. Each value passes through its C++ type.
#include "troupe/actors/main.h"
#include "twin.troupe.h"

class TwinActor final : public Twin::Actor {
  Task<void> Put(TwinState::Value twin) override {
    state_ = std::move(twin);
    co_return;
  }
  Task<TwinState::Value> Get() const override { co_return state_; }
  Task<absl::Time> Later(absl::Time time, absl::Duration by,
                         std::optional<uint32_t> times) const override {
    co_return time + by* times.value_or(1);
  }
  Task<Twin::SquareReply> Square(uint64_t of, uint64_t id) const override {
    co_return {of * of, {1, id}};
  }
  Task<uint32_t> Lease(uint32_t timeout) const override { co_return timeout; }
};

int main(int argc, char** argv) { return troupe::Main(argc, argv).Host<TwinActor>().Run(); }
