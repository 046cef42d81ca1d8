#include <iostream>

#include "counter.troupe.h"
#include "troupe/actors/client.h"

int main(int argc, char** argv) {
  troupe::Client client({.nodes = {argv + 1, argv + argc}});
  auto visits = client.Get<Counter>("visits");
  std::cout << visits << " is " << visits.Add().Wait() << "\n";
}
