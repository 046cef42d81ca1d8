// A program with its own threads that is a node, too. Its arguments are those of any node.
#include <iostream>
#include <thread>

#include "counter_actor.h"
#include "troupe/actors/client.h"
#include "troupe/actors/embedded_node.h"

int main(int argc, char** argv) {
  troupe::EmbeddedNode node(troupe::Main(argc, argv).Host<CounterActor>());
  troupe::Client client({node.address()});
  const Counter::Ref visits = client.Get<Counter>("visits");

  std::vector<std::thread> threads;
  for (int i = 0; i < 8; ++i) threads.emplace_back([&] { visits.Add(1).Wait(); });
  for (auto& thread : threads) thread.join();
  std::cout << visits << " is " << visits.Value().Wait() << "\n";
}
