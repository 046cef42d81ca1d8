// troupe-chat ROOM NAME HOST:PORT...: sends each line of its input to the room, and prints what is
// said there.
#include <iostream>
#include <string>

#include "chat.troupe.h"
#include "troupe/actors/client.h"
#include "troupe/patterns/topic.h"

class Screen final : public Guest::Actor {
  Task<void> Said(std::string who, std::string text) override {
    std::cout << who << ": " << text << std::endl;
    co_return;
  }
};

troupe::Task<void> Chat(troupe::Client& client, std::string name, std::string room) {
  auto screen = client.Observe<Screen>();
  auto guests = GetTopic<Guest>(client, room);
  auto subscription = co_await guests.Subscribe(screen);
  std::cerr << "in " << room << std::endl;
  std::string line;
  auto read = [&line] { std::getline(std::cin, line); };
  while (true) {
    auto typed = client.Offload(read);
    co_await typed;
    if (!std::cin) co_return;
    auto said = guests.Publish([&](auto& all) { all.Said(name, line); });
    co_await said;
  }
}

int main(int argc, char** argv) {
  if (argc < 4) {
    std::cerr << "usage: " << argv[0] << " ROOM NAME HOST:PORT...\n";
    return 2;
  }
  troupe::Client client({.nodes = {argv + 3, argv + argc}, .name = "chat", .own_thread = false});
  client.Wait(Chat(client, argv[2], argv[1]));
}
