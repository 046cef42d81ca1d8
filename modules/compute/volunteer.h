// Preview: the module compute may change its API in a later release.
//
// Volunteer: runs tasks of a cluster's bags without being one of its nodes.
//
//   troupe::Volunteer ann(machine, {.nodes = {"grid.example:7100"}, .name = "ann"},
//                         program.task_functions());
//
// A volunteer is only a client: it opens all its connections itself, so it works behind a NAT. It
// works as long as the object exists, for every bag that allows volunteers (BagOptions::workers)
// and whose function it has. It may vanish at any time. `./program --volunteer` runs one volunteer.
// See modules/compute/docs/bags.md.
//
// Threads: use a Volunteer only on the control loop of its machine. Tasks run on other threads.
#pragma once

#include <memory>

#include "troupe/actors/client.h"
#include "troupe/compute/task_process.h"
#include "troupe/runtime/host.h"

namespace troupe {

class Volunteer {
 public:
  // `client.name` is the name of the volunteer: 1 to 64 letters, digits and `.-_@`. Volunteers with
  // the same name have only one vote together. Throws FAILED if the name or an address is wrong.
  // Without `options.start_process`, all tasks run in this process.
  Volunteer(Machine& machine, ClientOptions client, TaskFunctions functions,
            TaskWorkerOptions options = {});
  ~Volunteer() noexcept(false);

  // Reports the finished tasks, gives all others back, and takes no more. Without this call, the
  // bags notice only after BagOptions::volunteer_silence that the volunteer is gone. Takes at most
  // a few seconds, and never rejects.
  Task<void> Leave();

  Client& client();

 private:
  struct Parts;
  std::unique_ptr<Parts> parts_;
};

}  // namespace troupe
