#include "troupe/compute/node/keeper_notice.h"

#include <atomic>
#include <cerrno>
#include <cstdlib>

namespace troupe {
namespace {

std::atomic<pid_t> keeper_of_node = 0;
std::atomic<uint64_t> sigterms_of_node = 0;

void NotifyKeeper(int) {
  const int error = errno;
  ++sigterms_of_node;
  ::kill(keeper_of_node, kNoticeSignal);
  errno = error;
}

}  // namespace

uint64_t SigtermsOfNode() { return sigterms_of_node; }

void FindKeeper() {
  if (const char* variable = std::getenv(kKeeperPidVariable)) keeper_of_node = std::atoi(variable);
  ::unsetenv(kKeeperPidVariable);
}

void PassSigtermToKeeper() {
  if (keeper_of_node <= 0) return;
  struct sigaction action = {};
  action.sa_handler = NotifyKeeper;
  action.sa_flags = SA_RESTART;
  ::sigaction(SIGTERM, &action, nullptr);
}

}  // namespace troupe
