// Preview: the module compute may change its API in a later release.
//
// Program: a node that also stores blobs, and runs the ranks of teams and the tasks of bags.
//
//   int main(int argc, char** argv) {
//     return troupe::Program().Team("heat", Heat).Run(argc, argv);
//   }
//
// All nodes must register the same functions. `troupe run` starts the nodes and a team. In a test,
// pass registry() to a sim::Cluster. See modules/compute/docs/parallel.md.
//
// Threads: several threads of a node call the registered functions at the same time.
#pragma once

#include <functional>
#include <map>
#include <memory>
#include <string>
#include <utility>
#include <vector>

#include "troupe/actors/registry.h"
#include "troupe/compute/map_reduce_job.h"
#include "troupe/compute/rank.h"
#include "troupe/compute/task_process.h"

namespace troupe {

using RankFunction = std::function<void(Rank&)>;

// What the ranks of a team run.
struct RankCode {
  RankFunction function = nullptr;
  std::vector<std::string> command = {};  // Of their processes. If it is empty, they are threads.
  std::function<int()> open_input = nullptr;
};

// The functions of a program, by their names.
struct Functions {
  std::vector<std::pair<std::string, RankCode>> teams;  // In the order of their registration.
  TaskFunctions tasks;
  TaskWorkerOptions worker;
};

class Program {
 public:
  Program();

  // Registers the function that each rank of a team runs. Throws FAILED if the name is taken.
  Program& Team(std::string name, RankFunction function) {
    return AddTeam(std::move(name), {std::move(function)});
  }
  // Registers a command, such as an MPI program, that each rank of a team runs. It never gets the
  // team's arguments. `open_input` returns a new descriptor for the standard input of rank 0.
  // Throws FAILED if the name is taken or the command is empty. Not for the simulator.
  Program& Command(std::string name, std::vector<std::string> command,
                   std::function<int()> open_input = nullptr) {
    return AddTeam(std::move(name), {nullptr, std::move(command), std::move(open_input)});
  }

  // Registers the function that runs the tasks of a bag (task_function.h, bag.h). Throws FAILED if
  // the name is taken.
  template <typename Function>
  Program& Tasks(std::string name, Function function) {
    return AddTasks(std::move(name), AsTaskFunction(std::move(function)));
  }
  const TaskFunctions& task_functions() const { return functions_->tasks; }  // For a Volunteer.
  // Sets how the nodes run tasks. The flag --task-threads overrides the number of threads.
  Program& Worker(TaskWorkerOptions options) {
    functions_->worker = std::move(options);
    return *this;
  }

  // Registers the class of a MapReduce job (map_reduce_job.h, map_reduce.h). Throws FAILED if
  // another job or a function of Tasks() has this name.
  template <typename Job>
  Program& MapReduce(std::string name) {
    return AddTasks(std::move(name), internal::MapReduceTasks<Job>());
  }

  // Lets the cluster store files by name (files.h). The nodes then need a data directory.
  Program& Files();

  // Adds an actor type, as Main::Host() does.
  template <typename ActorClass>
  Program& Host(ActorTypeOptions options = {}) {
    registry_.Host<ActorClass>(options);
    return *this;
  }

  // Lets actors reach an object of the program, as Main::Provide() does.
  template <typename As = void, typename What>
  Program& Provide(What what) {
    registry_.Provide<As>(std::move(what));
    return *this;
  }

  // The actor types and the node extension. Register all functions before a node starts.
  Registry& registry() { return registry_; }

  // Runs the node, and returns the exit code, as Main::Run() does. With the flag --volunteer, runs
  // a volunteer instead (volunteer.h). The processes of ranks and tasks, and one more on each
  // machine with MPI ranks, run main() up to this call again.
  int Run(int argc, char** argv);

 private:
  Program& AddTeam(std::string name, RankCode code);
  Program& AddTasks(std::string name, TaskFunction function);

  std::shared_ptr<Functions> functions_ = std::make_shared<Functions>();
  Registry registry_;
};

}  // namespace troupe
