// The peer program for the C++ Actor Framework 0.17. Its workloads:
//   request      An actor asks another actor to add 1, and waits for the answer. One worker.
//   two-workers  Like request, but with 64 open requests and two workers.
//   call         An actor sends echo requests to the server.
#include <cstdint>
#include <string>

#include "caf/all.hpp"
#include "caf/io/all.hpp"
#include "peer_meter.h"

namespace {

using Self = caf::event_based_actor*;

caf::behavior Adder(caf::stateful_actor<uint64_t>* self) {
  self->state = 0;
  return {[self](uint64_t by) { return self->state += by; }};
}

caf::behavior Echo() {
  return {[](std::string& data) { return std::move(data); }};
}

void AddForever(Self self, const caf::actor& adder, PeerMeter& meter) {
  self->request(adder, caf::infinite, uint64_t{1}).then([self, &adder, &meter](uint64_t) {
    meter.Count();
    AddForever(self, adder, meter);
  });
}

void EchoForever(Self self, const caf::actor& echo, PeerMeter& meter) {
  self->request(echo, caf::infinite, std::string(kPeerCallBytes, 'x'))
      .then(
          [self, &echo, &meter](const std::string& data) {
            if (data.size() != kPeerCallBytes) FailPeer("a wrong echo came back");
            meter.Count();
            EchoForever(self, echo, meter);
          },
          [](const caf::error&) { FailPeer("a request of CAF failed"); });
}

}  // namespace

int main(int argc, char** argv) {
  const std::string workload = argc > 1 ? argv[1] : "";
  const bool remote = workload == "serve" || workload == "call";
  caf::actor_system_config config;
  config.set("scheduler.max-threads", size_t{workload == "two-workers" ? 2u : 1u});
  if (remote) config.load<caf::io::middleman>();
  caf::actor_system system(config);
  PeerMeter meter(argc > 2 ? atof(argv[2]) : 0);
  caf::actor callee;
  if (workload == "serve") {
    callee = system.spawn(Echo);
    const auto port = system.middleman().publish(callee, 0, "127.0.0.1");
    if (!port) FailPeer("CAF cannot listen");
    PrintNumber(*port);
  } else if (workload == "call" && argc == 4) {
    const auto found =
        system.middleman().remote_actor("127.0.0.1", static_cast<uint16_t>(atoi(argv[3])));
    if (!found) FailPeer("CAF cannot reach its server");
    callee = *found;
    system.spawn([&](Self self) {
      for (int i = 0; i < kPeerOpenCalls; ++i) EchoForever(self, callee, meter);
    });
  } else if (workload == "request" || workload == "two-workers") {
    callee = system.spawn(Adder);
    system.spawn([&](Self self) {
      for (int i = workload == "request" ? 1 : 64; i > 0; --i) AddForever(self, callee, meter);
    });
  } else {
    FailPeer("expected serve, call SECONDS PORT, request SECONDS or two-workers SECONDS");
  }
  for (;;) pause();
}
