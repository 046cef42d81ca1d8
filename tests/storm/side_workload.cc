#include "troupe/storm/side_workload.h"

namespace troupe::sim {

[[gnu::weak]] std::vector<SideWorkload::Maker> HostWorkloadsOfModules(uint64_t, WallClocks,
                                                                      Registry&) {
  return {};
}

[[gnu::weak]] kj::Promise<std::string> StatusIfAllIsWell(Client&, absl::Duration) {
  return std::string();
}

}  // namespace troupe::sim
