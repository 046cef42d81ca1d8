// A node with the actors of plaza.capnp. Settings say all about its public port.
#include "plaza.h"
#include "troupe/actors/main.h"
#include "troupe/http/http.h"
#include "troupe/permissions/authorization.h"
#include "troupe/public_port/ban_list.h"
#include "troupe/public_port/public_port.h"

int main(int argc, char** argv) {
  troupe::Registry registry;
  troupe::HostPlaza(registry);
  return troupe::Main(argc, argv, registry)
      .With<troupe::Http>()
      .With<troupe::PermissionsFile>()
      .With<troupe::PublicPort>()
      .With<troupe::StateMaps>()
      .Host<troupe::BanList>()
      .Run();
}
