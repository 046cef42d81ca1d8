#include "client_load.h"

#include <stdexcept>

#include "counter.troupe.h"
#include "order.troupe.h"
#include "troupe/actors/client.h"

namespace {

enum class Access { kRead, kWrite };

template <typename Interface>
troupe::Task<void> Caller(troupe::Client& client, Access access, Workload& workload) {
  while (const auto call = workload.Begin()) {
    auto counter = client.Get<Interface>(call->KeyText());
    auto answer = access == Access::kWrite ? counter.Add(1) : counter.Value();
    const uint64_t value = co_await answer;
    workload.End(*call, static_cast<double>(value));
  }
}

template <typename Interface>
void RunCallers(troupe::Client& client, Access access, Workload& workload) {
  // These calls open the links to all nodes before the time starts. They do not read, because a
  // shard that has been read renews leases for a minute, which a workload of writes does not need.
  for (int i = 0; i < 50; ++i) client.Get<Interface>(std::to_string(i) + "-warm").Add(1).Wait();
  std::vector<troupe::Task<void>> callers;
  for (int i = 0; i < workload.callers(); ++i) {
    // All callers run on the client's thread, so they can share the workload.
    callers.push_back(client.Run([&] { return Caller<Interface>(client, access, workload); }));
  }
  for (auto& caller : callers) caller.Wait();
}

}  // namespace

void RunClientLoad(const std::vector<std::string>& nodes, const std::string& method,
                   Workload& workload) {
  troupe::Client client(troupe::ClientOptions{.nodes = nodes});
  if (method == "Counter.add") {
    RunCallers<Counter>(client, Access::kWrite, workload);
  } else if (method == "DurableCounter.add") {
    RunCallers<DurableCounter>(client, Access::kWrite, workload);
  } else if (method == "DurableCounter.value") {
    RunCallers<DurableCounter>(client, Access::kRead, workload);
  } else {
    throw std::runtime_error("the client has no method " + method);
  }
}
