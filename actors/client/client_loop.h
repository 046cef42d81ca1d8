// Client::Loop: an event loop that exists for one client, with all that runs on it. Either the
// client's own thread runs the loop (client_thread.h), or the program does so in Client::Wait().
//
// Used on the thread that has made it.
#pragma once

#include "troupe/actors/client.h"
#include "troupe/actors/client/client_impl.h"
#include "troupe/runtime/tasks.h"
#include "troupe/runtime/thread_owner.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {

struct Client::Loop {
  static ThreadOwner::Shared OwnerOf(const ClientOptions& options);
  // Throws as Client's constructor does.
  Loop(ThreadOwner::Shared owner, const ClientOptions& options);

  const ThreadOwner::Shared owner;
  const std::optional<Certificates> certificates;  // Those that the client has begun with.
  kj::Own<UvMachine> machine;
  Impl client;
  kj::Own<CallOrigin> origin = client.Origin();
  Tasks tasks;
};

}  // namespace troupe
