// A node that hosts stalls. With `move HOST:PORT...`, it is a client that moves cents between them
// in transactions, until it is killed.
#include <random>
#include <thread>
#include <vector>

#include "stall_actor.h"
#include "troupe/actors/client.h"
#include "troupe/actors/main.h"

namespace troupe::sql_test {
namespace {

[[noreturn]] void KeepMovingCents(Client& client) {
  for (std::random_device random;;) {
    const uint64_t seed = random();
    try {
      client
          .Run([&client, seed] {
            return Transact(client, [seed](Transaction& tx) { return MoveCents(tx, seed); });
          })
          .Wait();
    } catch (const Error&) {
      std::this_thread::sleep_for(std::chrono::milliseconds(20));  // A node is being killed.
    }
  }
}

}  // namespace
}  // namespace troupe::sql_test

int main(int argc, char** argv) {
  using namespace troupe::sql_test;
  if (argc < 3 || argv[1] != std::string("move"))
    return troupe::Main(argc, argv).Host<StallActor>().Run();
  troupe::Client client({.nodes = {argv + 2, argv + argc}});
  const std::jthread second(KeepMovingCents, std::ref(client));
  KeepMovingCents(client);
}
