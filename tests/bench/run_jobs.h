// RunJobs: makes the Boss of savina.capnp with the key `boss` run jobs, and waits for their end.
#pragma once

#include <string>

#include "bell.h"
#include "peers/workloads.h"
#include "savina.troupe.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"

inline troupe::Task<void> RunJobs(troupe::Client& client, std::string boss, Jobs jobs) {
  auto bell = client.Observe<BellObserver>();
  auto rung = troupe::ClientAccess(client).timer().timeoutAfter(1 * kj::MINUTES, bell->Next());
  auto ref = client.Get<Boss>(boss);
  co_await ref.Start(jobs.kind, jobs.clerks, jobs.calls, jobs.width, jobs.count, bell.ref());
  co_await rung;
}
