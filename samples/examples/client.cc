// troupe-examples-client EXAMPLE HOST:PORT...: the examples of the guide that run in a client.
#include <iostream>
#include <map>
#include <random>

#include "bank.troupe.h"
#include "guide.troupe.h"
#include "patterns.troupe.h"
#include "shop.troupe.h"
#include "troupe/actors/async.h"
#include "troupe/actors/client.h"
#include "troupe/queries/queries.h"

using troupe::Task;

void Overdraw(troupe::Client& client) {
  const Account::Ref ann = client.Get<Account>("ann");
  try {
    ann.Transfer(client.Get<Account>("bob"), 500).Wait();
  } catch (const Overdrawn::Error& error) {
    std::cout << "ann lacks " << error.value().missing << "\n";
  } catch (const troupe::Error& error) {
    std::cout << "something else went wrong: " << error.what() << "\n";
  }
}

void PaySalary(troupe::Client& client) {
  const Account::Ref bob = client.Get<Account>("bob");
  std::cout << "bob has " << bob.WithIdempotencyKey("salary for May")->Deposit(70).Wait() << "\n";
}

void Deposit(troupe::Client& client) {
  const Account::Ref cleo = client.Get<Account>("cleo");
  std::cout << "Wait: " << cleo.Deposit(1).Wait() << "\n";

  cleo.Deposit(1).Then([](troupe::Outcome<uint64_t> balance) {
    if (balance.ok()) std::cout << "Then: " << balance.value() << "\n";
  });

  const uint64_t balance = troupe::AsFuture(cleo.Deposit(1)).get();
  std::cout << "AsFuture: " << balance << "\n";
}

class Speaker final : public Chime::Actor {
  Task<void> Rang(std::string visitor) override {
    std::cout << visitor << " is at the door\n";
    ++rings;
    co_return;
  }

 public:
  int rings = 0;
};

Task<void> Listen(troupe::Client& client) {
  auto speaker = client.Observe<Speaker>();
  const Doorbell::Ref door = client.Get<Doorbell>("front");
  co_await door.Connect(speaker.ref());
  co_await door.Press("ann");
  while (speaker->rings == 0) co_await client.Sleep(absl::Milliseconds(10));
}

Task<void> Upload(troupe::Client& client) {
  const LogFile::Ref file = client.Get<LogFile>("today");
  const uint64_t first = co_await file.Size();  // Continue where an earlier upload has stopped.

  LogFile::Writer writer(file);
  for (uint64_t number = first; number < 1000; ++number)
    co_await writer.Append(number, "line " + std::to_string(number));
  co_await writer.Done();
  std::cout << "sent " << 1000 - first << " lines\n";
}

Task<void> ValueStock(troupe::Client& client) {
  troupe::ActorQueries actors(client);
  troupe::ActorQuery query{.prefix = "tea/", .where = "stock > 0", .with_state = true};
  uint64_t cents = 0;
  do {
    const troupe::ActorPage page = co_await actors.List<Product>(query);
    for (const troupe::ListedActor& product : page.actors) {
      const ProductState::Value state = product.state<ProductState>();
      cents += uint64_t{state.cents} * state.stock;
    }
    query.after = page.next;
  } while (query.after);
  std::cout << "the tea in stock is worth " << cents << " cents\n";
}

void LikeCats(troupe::Client& client) {
  std::minstd_rand random(std::random_device{}());
  std::vector<Task<void>> likes;
  for (int i = 0; i < 1000; ++i)
    likes.push_back(client.Get<LikeStripe>("cats#" + std::to_string(random() % 16)).Like());
  for (Task<void>& like : likes) like.Wait();
  std::cout << "sent 1000 likes\n";
}

int main(int argc, char** argv) try {
  const std::map<std::string, void (*)(troupe::Client&)> plain = {
      {"deposit", Deposit}, {"like", LikeCats}, {"overdraw", Overdraw}, {"salary", PaySalary}};
  const std::map<std::string, Task<void> (*)(troupe::Client&)> coroutines = {
      {"listen", Listen}, {"stock", ValueStock}, {"upload", Upload}};
  if (argc < 3 || !(plain.contains(argv[1]) || coroutines.contains(argv[1]))) {
    std::cerr << "usage: " << argv[0]
              << " deposit|like|listen|overdraw|salary|stock|upload HOST:PORT...\n";
    return 2;
  }

  troupe::Client client({.nodes = {argv + 2, argv + argc}});
  if (plain.contains(argv[1])) {
    plain.at(argv[1])(client);
  } else {
    const auto coroutine = coroutines.at(argv[1]);
    client.Run([&] { return coroutine(client); }).Wait();
  }
} catch (const troupe::Error& error) {
  std::cerr << error.what() << "\n";
  return 1;
}
