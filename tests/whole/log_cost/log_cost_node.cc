// The node of log_cost_test.cc.
#include "log_cost.troupe.h"
#include "troupe/actors/main.h"
#include "troupe/workflows/workflow.h"

namespace {

class MeterActor final : public Meter::Actor {
  troupe::Task<uint64_t> Add() override { co_return ++state_.value; }
};

class CourierActor final : public Courier::Actor {
 public:
  static troupe::Task<void> Deliver(Workflow& flow) {
    for (int i = 0; i < 3; ++i) {
      auto effect = flow.Offload("step" + std::to_string(i), [](std::string) { return 1; });
      co_await effect;
    }
  }
};

}  // namespace

int main(int argc, char** argv) {
  return troupe::Main(argc, argv).Host<MeterActor>().Host<CourierActor>().Run();
}
