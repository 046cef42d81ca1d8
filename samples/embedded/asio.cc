// Coroutines of Asio call an actor. The arguments are the addresses of nodes of samples/counter.
#include <iostream>
#include <utility>

#include <asio.hpp>

#include "counter.troupe.h"
#include "troupe/actors/async.h"
#include "troupe/actors/client.h"

asio::awaitable<void> Visit(Counter::Ref visits) {
  const uint64_t number = co_await troupe::Async(visits.Add(1), asio::use_awaitable);
  std::cout << "visit " << number << "\n";
}

int main(int argc, char** argv) try {
  asio::io_context io;
  troupe::Client client({.nodes = {argv + 1, argv + argc}});
  const auto visits = client.Get<Counter>("visits").WithDeadline(absl::Seconds(3));
  for (int i = 0; i < 8; ++i) {
    asio::co_spawn(io, Visit(visits), [](std::exception_ptr error) {
      if (error) std::rethrow_exception(error);
    });
  }
  io.run();
} catch (const troupe::Error& error) {
  std::cerr << "failed: " << error.what() << "\n";
  return 1;
}
