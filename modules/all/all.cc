// The library troupe::all: gives every Registry, and so every program, all of troupe's modules.
#include "troupe/actors/registry.h"
#include "troupe/dashboard/dashboard.h"
#include "troupe/disk/disk.h"
#include "troupe/http/http.h"
#include "troupe/ops/balance.h"
#include "troupe/ops/ops.h"
#include "troupe/patterns/pools.h"
#include "troupe/patterns/topic_actor.h"
#include "troupe/permissions/authorization.h"
#include "troupe/presence/presence.h"
#include "troupe/queries/queries.h"
#include "troupe/reminders/reminders.h"
#include "troupe/state_map/state_map.h"
#include "troupe/transactions/transaction.h"
#include "troupe/watches/watches.h"
#include "troupe/workflows/workflow.h"

// The linker is told to look for this symbol, so that it takes this file from the library.
extern "C" const char troupe_all_modules = 0;

namespace troupe {

void AddLinkedModules(Registry& registry) {
  registry.With<Http>();  // First, so that a probe reads no other files.
  registry.With<Dashboard>();
  registry.With<Disk>();
  registry.With<PermissionsFile>();
  registry.With<Ops>();
  registry.With<LoadBalancing>();
  registry.With<Pools>();
  registry.With<Presence>();
  registry.With<Queries>();
  registry.With<Reminders>();
  registry.With<StateMaps>();
  registry.With<Topics>();
  registry.With<Transactions>();
  registry.With<Watches>();
  registry.With<Workflows>();
}

}  // namespace troupe
