// A bad update of samples/counter. Its method `add` crashes if the variable FAULT is "crash", and
// otherwise throws.
#include <csignal>
#include <cstdlib>
#include <stdexcept>

#include "counter.troupe.h"
#include "troupe/actors/main.h"

class FaultyCounter final : public Counter::Actor {
  Task<uint64_t> Add(uint64_t) override {
    const char* fault = std::getenv("FAULT");
    if (fault != nullptr && std::string_view(fault) == "crash") std::raise(SIGSEGV);
    throw std::runtime_error("a bad build");
  }
  Task<uint64_t> Value() const override { co_return state_.value; }
};

int main(int argc, char** argv) { return troupe::Main(argc, argv).Host<FaultyCounter>().Run(); }
