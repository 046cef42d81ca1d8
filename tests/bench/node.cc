// bench node: hosts the actors that the benchmarks call.
#include "bench.capnp.h"
#include "inside_actors.h"
#include "savina_actors.h"
#include "troupe/actors/main.h"

namespace {

class CounterActor final : public troupe::Actor<Counter, CounterState> {
  kj::Promise<void> add(AddContext call) override {
    call.getResults().setValue(value_ += call.getParams().getBy());
    return kj::READY_NOW;
  }
  kj::Promise<void> value(ValueContext call) override {
    call.getResults().setValue(value_);
    return kj::READY_NOW;
  }
  void Save(CounterState::Builder out) const override { out.setValue(value_); }
  void Load(CounterState::Reader in) override { value_ = in.getValue(); }
  uint64_t value_ = 0;
};

}  // namespace

int main(int argc, char** argv) {
  troupe::Main main(argc, argv);
  HostInsideActors(main);
  HostSavinaActors(main);
  return main.Host<CounterActor>().Run();
}
