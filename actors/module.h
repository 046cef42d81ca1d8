// Module: a feature that is built on the core, and that a program has only if it asks for it.
//
//   return troupe::Main(argc, argv).With<troupe::Http>().Host<CounterActor>().Run();
//
// A program that links troupe::all has all of troupe's modules without asking. A module overrides
// the functions for the places where it adds something: the program, each node, or each actor.
// docs/guide/modules.md shows how to write one.
//
// Threads: Main calls AddSettings() and Configure() before the node starts. From then on, all event
// loops use the module at once, so it must not change.
#pragma once

#include <functional>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "absl/status/status.h"
#include "kj/async-io.h"
#include "kj/async.h"
#include "troupe/actors/actor_part.h"
#include "troupe/actors/node_extension.h"

namespace troupe {

class ModuleShard;
class FrameworkMethods;
class Host;
class InboundCall;
class Registry;
class Settings;
class ShardPart;
class TextProtocol;
class WorkerExtension;
struct MachineDisk;
struct NodeOptions;
struct SettingInfo;
struct SettingSources;
struct WorkerParts;

// What Main is about to start.
struct ProgramSetup {
  std::string program;  // The name of the executable.
  Registry& registry;
  NodeOptions& node;
  // If set, Main runs this function instead of a node. The exit code is 0 if it resolves to true.
  std::function<kj::Promise<bool>(Host&)> instead = nullptr;
};

class Module {
 public:
  virtual ~Module() = default;

  // ---- In the program (program/settings.h)
  // Adds the module's flags, before the command line is read.
  virtual void AddSettings(std::vector<SettingInfo>&, SettingSources&) const {}
  // Reads the module's settings, and may change what Main is about to start. An error ends the
  // program, and should name the setting. Return Unavailable for what may pass, such as a file that
  // cannot be read. The exit code is then 1, after which supervisors try again, and otherwise 2.
  virtual absl::Status Configure(const Settings&, ProgramSetup&) { return absl::OkStatus(); }

  // ---- In each node
  // Returns the object that the module has in this node (node_extension.h), or null.
  virtual std::unique_ptr<NodeExtension> Extend(NodeSelf&) const { return nullptr; }

  // ---- In each actor (actor_part.h). All nodes that host the actor's type need the module.
  virtual TableId table() const { return 0; }  // 0: the module adds nothing to actors.
  // Returns the module's part of an active actor. `ActorAccess` outlives the part.
  virtual std::unique_ptr<ActorPart> MakePart(ActorAccess&) const {
    return std::make_unique<ActorPart>();
  }

  // ---- Only for modules in troupe's own tree, because the types are private
  // True for a module with a table below kFirstOwnTable. A crash in its code is not blamed on an
  // actor.
  virtual bool built_in() const { return false; }
  // Gives the data directory of a node the stores for the state of its actors. `memory_bytes` is
  // that of NodeOptions. Main and LocalNode call it before they start a node.
  virtual void AddStores(MachineDisk&, uint64_t /*memory_bytes*/) const {}
  virtual const TextProtocol* protocol() const { return nullptr; }
  virtual std::shared_ptr<WorkerExtension> StartWorker(const WorkerParts&) const { return nullptr; }
  // Called when this node begins to serve a shard. Returns the module's part of it, or null.
  virtual std::shared_ptr<ShardPart> StartShard(ModuleShard&) const { return nullptr; }
  // True if the index of a durable shard must list the actors that have rows of this module.
  virtual bool lists_actors() const { return false; }
  // Names the bits of DeepPart::labels(), by which queries find actors without reading their rows.
  // With {"$workflows", "stuck", 2}, the condition `$workflows contains stuck` tests the bit with
  // the value 2. All modules share the 32 bits, which are stored, so their meaning must not change.
  struct Label {
    std::string list;
    std::string name;
    uint32_t bit = 0;
  };
  virtual std::vector<Label> labels() const { return {}; }
  // Enters the module's methods with their names and flags (activation/framework_methods.h).
  virtual void AddMethods(FrameworkMethods&) const {}
  // Takes a call of a method with the flag kWraps (calls/part_method.h), and returns the call
  // within. Returns null if it has answered the call. Sets `why_later` if the call must be sent
  // again later.
  virtual kj::Own<InboundCall> Unwrap(kj::Own<InboundCall> call, const ClusterState& map,
                                      std::string& why_later) const;
};

// Adds the modules that a program has without asking. The library troupe::all replaces the core's
// definition, which adds none.
void AddLinkedModules(Registry& registry);

}  // namespace troupe
