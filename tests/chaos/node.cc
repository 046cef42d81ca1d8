// troupe-chaos-node: hosts the actors whose histories `./dev chaos` checks. disk_delay.cc can make
// the node's disk slow.
#include <chrono>
#include <cstdlib>
#include <string>
#include <string_view>
#include <vector>

#include "chaos.capnp.h"
#include "hosted.h"
#include "troupe/actors/main.h"

namespace {

std::string own_name;

void Compute(std::chrono::microseconds time) {
  const auto until = std::chrono::steady_clock::now() + time;
  while (std::chrono::steady_clock::now() < until) {
  }
}

class TallyActor final : public troupe::Actor<Tally, TallyState> {
  kj::Promise<void> add(AddContext call) override {
    call.getResults().setValue(value_ += call.getParams().getBy());
    return kj::READY_NOW;
  }
  kj::Promise<void> get(GetContext call) override {
    call.getResults().setValue(value_);
    return kj::READY_NOW;
  }
  kj::Promise<void> keep(KeepContext call) override {
    auto data = call.getParams().getData();
    data_.assign(data.begin(), data.end());
    return kj::READY_NOW;
  }
  kj::Promise<void> ballast(BallastContext call) override {
    call.getResults().initData(static_cast<unsigned>(call.getParams().getBytes()));
    return kj::READY_NOW;
  }
  kj::Promise<void> work(WorkContext call) override {
    Compute(std::chrono::microseconds(call.getParams().getMicroseconds()));
    call.getResults().setValue(++value_);
    return kj::READY_NOW;
  }
  kj::Promise<void> misbehave(MisbehaveContext call) override {
    if (own_name != call.getParams().getNode().cStr()) return kj::READY_NOW;
    if (call.getParams().getMilliseconds() == 0) std::abort();
    Compute(std::chrono::milliseconds(call.getParams().getMilliseconds()));
    return kj::READY_NOW;
  }
  void Save(TallyState::Builder out) const override {
    out.setValue(value_);
    if (!data_.empty()) out.setData(kj::arrayPtr(data_.data(), data_.size()));
  }
  void Load(TallyState::Reader in) override {
    value_ = in.getValue();
    data_.assign(in.getData().begin(), in.getData().end());
  }
  int64_t value_ = 0;
  std::vector<kj::byte> data_;
};

}  // namespace

// AddressSanitizer calls this function at the start of the program. The option limits how much
// freed memory AddressSanitizer keeps, because that memory would look like a leak.
extern "C" const char* __asan_default_options();
extern "C" const char* __asan_default_options() { return "quarantine_size_mb=8"; }

int main(int argc, char** argv) {
  for (int i = 1; i + 1 < argc; ++i) {
    if (std::string_view(argv[i]) == "--name") own_name = argv[i + 1];
  }
  troupe::Registry registry;
  if (const char* seed = std::getenv(troupe::chaos::kSeedVariable)) {
    troupe::chaos::HostWorkloads(registry, std::stoull(seed));
  }
  return troupe::Main(argc, argv, std::move(registry)).Host<TallyActor>().Run();
}
