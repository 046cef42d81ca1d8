// Runs a workload through one C++ client of troupe, which routes and retries the calls itself.
#pragma once

#include <functional>
#include <string>
#include <vector>

#include "workload.h"

struct ClientLoadOptions {
  std::vector<std::string> nodes;
  std::string work;  // One of those that client_load.cc lists, such as "Counter.add".
  int size = 1;      // How many items, counters or effects a call has.
  std::string text;  // The URL or topic of the works that need one.
  std::string certs;
  // If true, each caller is a thread that blocks. Otherwise all callers share one event loop.
  bool threads = false;
};

// Connects, and returns a function that runs the workload. Both throw if a call fails.
std::function<void()> ConnectClientLoad(const ClientLoadOptions& options, Workload& workload);
