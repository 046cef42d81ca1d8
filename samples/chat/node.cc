// The node of the chat. README.md explains CHAT_SECRET and CHAT_NODES.
#include <cstdlib>

#include "login.h"
#include "room.h"
#include "troupe/actors/main.h"
#include "troupe/public_port/public_port.h"

int main(int argc, char** argv) {
  troupe::PublicPortOptions port;
  // Names are free here, so the limit counts by address even for those who have signed in.
  port.users.anonymous = {"Login.signIn limit 20/minute per address"};
  port.users.allow = {"Room.look", "Room.say limit 300/minute", "join Room/*", "read RoomEvents/*"};
  if (const char* secret = std::getenv("CHAT_SECRET")) port.users.jwt.secret = secret;
  port.origins = {"*"};  // A page may use every node. No cookie lets other sites act for a user.
  port.pages = {
#include "page.inc"
  };
  const char* nodes = std::getenv("CHAT_NODES");
  port.pages["nodes.txt"] = nodes ? nodes : "";

  return troupe::Main(argc, argv)
      .With<troupe::PublicPort>(port)
      .Provide(port.users.jwt)
      .Host<LoginActor>()
      .Host<RoomActor>()
      .Host<troupe::Topic>()
      .Know<RoomEvents>()
      .Know<Guest>()
      .Run();
}
