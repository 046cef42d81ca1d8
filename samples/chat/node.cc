// The node of the chat. README.md explains CHAT_SECRET and CHAT_NODES.
#include <cstdlib>

#include "login.h"
#include "room.h"
#include "troupe/actors/main.h"
#include "troupe/public_port/ban_list.h"
#include "troupe/public_port/public_port.h"

int main(int argc, char** argv) {
  troupe::PublicPortOptions port;
  // Names are free here, so the limit counts by address even for those who have signed in.
  port.users.anonymous = {"Login.signIn limit 20/minute per address"};
  port.users.allow = {"Room.look", "Room.say limit 300/minute", "join Room/*", "read RoomEvents/*"};
  // The nodes remember each sign-out for a day, so one address must not fill their list.
  port.users.allow.push_back("Login.signOut/{user} limit 1000/day per address");
  port.users.passed_claims = {"jti"};
  port.users.jwt.secret_variable = "CHAT_SECRET";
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
      .Host<troupe::BanList>()
      .Host<troupe::Topic>()
      .Know<RoomEvents>()
      .Know<Guest>()
      .Run();
}
