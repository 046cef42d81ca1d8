// Main: implements main() for a program that is a node.
//
//   int main(int argc, char** argv) { return troupe::Main(argc, argv).Host<CounterActor>().Run(); }
//
// Reads the settings (--help lists them), starts the node, and runs it until it is told to end.
// After SIGTERM or SIGINT, the node hands its shards over to other nodes and ends
// (docs/guide/deployment.md). A second signal ends the process at once. On SIGHUP, the node reads
// its gossip keys and its certificates again, if it has any.
//
// Threads: the thread that calls Run() becomes the control loop. For a program that does more than
// be a node, see embedded_node.h.
#pragma once

#include <concepts>
#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "absl/status/status.h"
#include "kj/async.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/registry.h"

namespace troupe {

class CertificateRenewal;
struct Certificates;
class Node;
class NodeOwner;
class UvMachine;
struct NodeSettings;

class Main {
 public:
  // The node hosts the types of `registry`, and those that Host() adds.
  Main(int argc, char** argv, Registry registry = {});
  // Takes the arguments without the name of the program.
  explicit Main(std::vector<std::string> arguments) : arguments_(std::move(arguments)) {}
  Main(std::initializer_list<std::string> arguments) : arguments_(arguments) {}

  // Adds an actor type. Its objects are made by the default constructor of `ActorClass`.
  template <typename ActorClass>
  Main& Host(ActorTypeOptions options = {}) {
    registry_.Host<ActorClass>(options);
    return *this;
  }
  // Like Host() above, but the function `make` creates the actor objects. Use it for actors that
  // need other objects of the program. `make` is called on the event loops of the workers.
  template <typename ActorClass, std::invocable Factory>
  Main& Host(Factory make, ActorTypeOptions options = {}) {
    registry_.Host<ActorClass>(std::move(make), options);
    return *this;
  }

  // Lets actors and workflows reach `object`: see Registry::Provide().
  template <typename T>
  Main& Provide(std::shared_ptr<T> object) {
    registry_.Provide(std::move(object));
    return *this;
  }

  // Adds a module: see Registry::With().
  template <typename ModuleClass, typename... Args>
  Main& With(Args&&... args) {
    registry_.With<ModuleClass>(std::forward<Args>(args)...);
    return *this;
  }

  // Adds an interface that no actor of this program implements: see Registry::Know().
  template <typename Interface>
  Main& Know() {
    registry_.Know<Interface>();
    return *this;
  }

  // Adds an interceptor, which runs before and after the calls of this node's actors
  // (interceptor.h).
  Main& Intercept(std::shared_ptr<Interceptor> interceptor) {
    registry_.Intercept(std::move(interceptor));
    return *this;
  }

  // Runs the node and returns the exit code: 0 after an orderly end, 1 if the node could not start
  // or had to end, 2 if the settings are wrong. Errors are written to standard error.
  int Run();

 private:
  friend class EmbeddedNode;
  int RunFor(NodeOwner& owner);
  int ReadSettingsAndRun();
  int Refuse(const std::string& complaint, int code) const;
  int RunNode(const NodeSettings& settings, const std::optional<Certificates>& certificates);
  kj::Promise<int> ReloadKeys(UvMachine& machine, Node& node, std::optional<std::string> path,
                              CertificateRenewal* renewal) const;
  int RunOn(UvMachine& machine, const NodeSettings& settings, CertificateRenewal* renewal);

  NodeOwner* owner_ = nullptr;
  std::string program_ = "troupe";
  std::vector<std::string> arguments_;
  Registry registry_;
};

}  // namespace troupe
