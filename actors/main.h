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
#include <map>
#include <memory>
#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "troupe/actors/actor.h"
#include "troupe/actors/program_flags.h"
#include "troupe/actors/registry.h"
#include "troupe/runtime/log.h"

namespace troupe {

class CertificateRenewal;
struct Certificates;
class NodeOwner;
class UvMachine;
struct NodeSettings;

class Main {
 public:
  Main() = default;  // Has no arguments, until TakeFlagsFrom() gives it some.
  // The node hosts the types of `registry`, and those that Host() adds.
  Main(int argc, char** argv, Registry registry = {});
  // Takes the arguments without the name of the program.
  explicit Main(std::vector<std::string> arguments) : arguments_(std::move(arguments)) {}
  Main(std::initializer_list<std::string> arguments) : arguments_(arguments) {}

  // ---- What the node consists of. Registry (registry.h) describes these functions.

  // Adds an actor type.
  template <typename ActorClass>
  Main& Host(ActorTypeOptions options = {}) {
    registry_.Host<ActorClass>(options);
    return *this;
  }
  template <typename ActorClass, std::invocable Factory>
  Main& Host(Factory make, ActorTypeOptions options = {}) {
    registry_.Host<ActorClass>(std::move(make), options);
    return *this;
  }

  // Lets actors and workflows reach an object of the program by Use<T>().
  template <typename As = void, typename What>
  Main& Provide(What what) {
    registry_.Provide<As>(std::move(what));
    return *this;
  }

  // Adds a module.
  template <typename ModuleClass, typename... Args>
  Main& With(Args&&... args) {
    registry_.With<ModuleClass>(std::forward<Args>(args)...);
    return *this;
  }

  // Adds an interface that no actor of this program implements.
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

  // ---- The program's own flags and log (docs/guide/providing.md)

  // Adds the flags that the function `void Config::AddFlags(ProgramFlags&)` names
  // (program_flags.h), and provides a copy of `defaults` in which they are set.
  template <typename Config>
  Main& ProvideFlags(Config defaults = {}) {
    configs_.push_back([defaults](ProgramFlags& flags, Registry& registry) {
      const auto config = std::make_shared<Config>(defaults);
      config->AddFlags(flags);
      registry.Provide(config);
    });
    return *this;
  }

  // For a program with a parser of its own, such as Abseil's: takes the flags that the node knows
  // out of `argv`, and leaves all other arguments there. Call it after With() and ProvideFlags().
  // If there is a --help, this prints the flags of the node, and leaves --help to the other parser.
  Main& TakeFlagsFrom(int& argc, char** argv);

  // Passes the node's log to `log`, instead of writing it to standard error. That includes the
  // lines of actors, and those of the libraries that troupe uses. --log-level applies, and so does
  // the limit on repeated warnings. Only the report of a crash still goes to standard error,
  // because a signal handler cannot call your code.
  Main& LogTo(LogFunction log) {
    log_ = std::move(log);
    return *this;
  }

  // ---- The start

  // Runs the node and returns the exit code: 0 after an orderly end, 1 if the node could not start
  // or had to end, 2 if the settings are wrong. A supervisor should try again after 1, which
  // includes files that cannot be read yet. If the node cannot start, standard error says why.
  int Run();

  // For a program that needs its flags before the node starts, or that embeds the node. Reads the
  // settings as Run() does, and returns an exit code if the program should end: 0 once it has
  // answered --help, --version or --print-config, 2 once it has reported a wrong setting, and 1 if
  // the file of --config cannot be read.
  std::optional<int> ReadSettings();
  // Returns a provided object, such as that of ProvideFlags() after ReadSettings(). Throws if there
  // is none, or if a function has yet to make it.
  template <typename T>
  const T& Use() const {
    return registry_.provided()->Use<const T>();
  }

 private:
  friend class EmbeddedNode;
  struct Reading;
  std::vector<SettingInfo> ListSettings(SettingSources& sources, ProgramFlags& flags);
  std::optional<int> Read(Reading& out);
  std::optional<int> CheckFlags(const Reading& reading) const;
  int RunFor(NodeOwner& owner);
  int ReadSettingsAndRun();
  int Refuse(const std::string& complaint, int code) const;
  int RunNode(const NodeSettings& settings, const std::optional<Certificates>& certificates);
  int RunOn(UvMachine& machine, const NodeSettings& settings, CertificateRenewal* renewal);

  NodeOwner* owner_ = nullptr;  // Null unless the node runs.
  std::string program_ = "troupe";
  std::vector<std::string> arguments_;
  Registry registry_;
  std::vector<std::function<void(ProgramFlags&, Registry&)>> configs_;
  // Each reading of the settings makes new objects for `configs_`. The program may still refer to
  // the earlier ones.
  std::vector<std::shared_ptr<const Provided>> earlier_;
  LogFunction log_;
  bool help_printed_ = false;
  // The settings file by its path. It is read only once, because it may be a pipe.
  std::map<std::string, std::string> files_;
};

}  // namespace troupe
