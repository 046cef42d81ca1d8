// Registry: the actor types that a node hosts, and the modules that it has.
//
// main() adds the types before the node starts. After that, the workers only read the registry.
#pragma once

#include <concepts>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "capnp/schema.h"
#include "kj/memory.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/actor_options.h"
#include "troupe/actors/interceptor.h"
#include "troupe/actors/module.h"
#include "troupe/actors/schemas/encode_schema.h"
#include "troupe/actors/schemas/schema_outline.h"
#include "troupe/actors/stored_structs.h"

namespace troupe {

struct MethodInfo {
  std::string name;  // For example "Counter.add".
  bool read_only = false;
  bool workflow = false;
};

struct ActorType {
  uint64_t id = 0;
  std::string name;                                             // For example "Counter".
  std::map<std::pair<uint64_t, uint16_t>, MethodInfo> methods;  // With inherited methods.
  MethodInfo list, erase;  // "Counter.$list", "Counter.$erase": see modules/queries.
  std::function<kj::Own<ActorBase>()> make;
  ActorTypeOptions options;
  absl::Duration idle_timeout = kIdleTimeoutDefault;  // From `options`, the schema or the default.
  bool has_state = true;                              // True if the class has a Save().
  // The annotations of these names, or `options`. OnDisk() makes further types durable.
  bool durable = false;
  bool memory_only = false;
  bool starts_empty = false;
  // True if the actor class overrides OnActivate() or OnDeactivate(), respectively. If false, the
  // framework skips the call, because the inherited function is empty.
  bool activates = true;
  bool deactivates = true;
  std::shared_ptr<const Interceptors> interceptors;  // The program's interceptors. Never null.
  SchemaOutline interface_outline;                   // For clients.
  std::string outline;                               // For the cluster map.
  const NodeExtensions* extensions = nullptr;        // Those of the node.
  capnp::InterfaceSchema interface;
  std::optional<capnp::StructSchema> state;  // The struct for the state, if the actor has one.
  StoredStructs stored;
  std::vector<MethodError> errors;

  const MethodInfo* FindMethod(uint64_t interface_id, uint16_t method_id) const {  // Or null.
    const auto found = methods.find({interface_id, method_id});
    return found == methods.end() ? nullptr : &found->second;
  }
};

// True if `ActorClass` overrides OnActivate(), also if the override is private. False only if the
// class certainly inherits the empty OnActivate() of ActorBase.
template <typename ActorClass>
concept HasOwnOnActivate = !requires {
  requires std::is_same_v<decltype(&ActorClass::OnActivate), decltype(&ActorBase::OnActivate)>;
};
template <typename ActorClass>
concept HasOwnOnDeactivate = !requires {
  requires std::is_same_v<decltype(&ActorClass::OnDeactivate), decltype(&ActorBase::OnDeactivate)>;
};

template <typename ActorClass>
concept InheritsSave =
    std::is_same_v<decltype(&ActorClass::Save), decltype(&ActorClass::WithState::Save)>;
template <typename ActorClass>
concept InheritsLoad =
    std::is_same_v<decltype(&ActorClass::Load), decltype(&ActorClass::WithState::Load)>;

// Only for use in decltype. For an actor class A, StateOf(static_cast<const A*>(nullptr)) has the
// type "pointer to the state struct of A", or void* if A has no state.
template <typename Interface, typename State>
State* StateOf(const Actor<Interface, State>*);
template <typename Interface>
void* StateOf(const ActorOf<Interface>*);
void* StateOf(const ActorBase*);  // For other subclasses of ActorBase.

class Registry {
 public:
  Registry() { AddLinkedModules(*this); }

  // Adds a module (module.h), or replaces the one of the same class. Throws FAILED if another
  // module has the same table.
  template <std::derived_from<Module> ModuleClass, typename... Args>
  void With(Args&&... args) {
    AddModule(std::make_shared<ModuleClass>(std::forward<Args>(args)...));
  }

  template <typename ActorClass>
  void Host(ActorTypeOptions options = {}) {
    static_assert(std::is_base_of_v<ActorBase, ActorClass>,
                  "Host<A>() takes the class that you derive from Counter::Actor, not Counter");
    static_assert(std::is_abstract_v<ActorClass> || std::is_default_constructible_v<ActorClass>,
                  "an actor whose constructor takes something needs a factory: "
                  "Host<A>([] { return kj::heap<A>(...); })");
    using Interface = typename ActorClass::ActorInterface;
    Host<ActorClass>([] { return kj::heap<ActorClass>(); }, options);
    static_assert(capnp::kind<Interface>() == capnp::Kind::INTERFACE);
  }
  // Like Host() above, but the function `make` creates the actor objects. Use it for actors that
  // need other objects of the program. `make` is called on the event loops of the workers, and once
  // right here if the class has a StateMap (stored_structs.h).
  // If it were a std::function, clang 16 would reject Host<A>({.role = "x"}).
  template <typename ActorClass, std::invocable Factory>
  void Host(Factory make, ActorTypeOptions options = {}) {
    StoredStructs stored = StoredStructs::Of<ActorClass>(make);
    HostWrapped<ActorClass>(std::move(make), std::move(options), std::move(stored));
  }
  // For test kits, whose `make` returns a wrapper in which the object does not exist yet.
  template <typename ActorClass, std::invocable Factory>
  void HostWrapped(Factory make, ActorTypeOptions options, StoredStructs stored) {
    static_assert(InheritsSave<ActorClass> == InheritsLoad<ActorClass>,
                  "override both Save() and Load(), or neither and use state_");
    ActorType type;
    type.make = std::move(make);
    type.options = options;
    using Interface = typename ActorClass::ActorInterface;
    type.has_state = !std::is_base_of_v<Actor<Interface, void>, ActorClass>;
    type.activates = HasOwnOnActivate<ActorClass>;
    type.deactivates = HasOwnOnDeactivate<ActorClass>;
    using State = std::remove_pointer_t<decltype(StateOf(static_cast<const ActorClass*>(nullptr)))>;
    if constexpr (!std::is_void_v<State>) type.state = capnp::Schema::from<State>();
    type.stored = std::move(stored);
    if constexpr (requires { ActorClass::ListErrors(type.errors); })
      ActorClass::ListErrors(type.errors);
    Add(capnp::Schema::from<typename ActorClass::ActorInterface>(), std::move(type));
  }

  // Adds an interface that no actor of this program implements. Example: the interface of a topic's
  // subscribers, if all subscribers are clients. Clients that use HTTP can then refer to the
  // interface by its name. One-way calls and watches wait for such a type to start (C22).
  template <typename Interface>
  void Know() {
    languages_.emplace(capnp::typeId<Interface>(), capnp::Schema::from<Interface>());
  }

  // Adds an interceptor for calls to all types, including types that are added later. With
  // kOutermost, the new interceptor's Before() runs before all others, and its After() after all
  // others. With kInnermost, its Before() runs after all others, and its After() before all others.
  enum class Place : uint8_t { kInnermost, kOutermost };
  void Intercept(std::shared_ptr<Interceptor> interceptor, Place place = Place::kInnermost);

  // Sets ActorTypeOptions::drop_unknown_fields. Returns false if no type has this name.
  bool DropUnknownFields(const std::string& type_name);

  // Makes the extensions of `node`, which hosts the types of this registry, and lets the actors of
  // these types reach them.
  void Extend(NodeSelf& node, NodeExtensions& extensions);

  // Returns a registry with only the types of these roles. If `roles` is empty, it has all types.
  Registry OfRoles(const std::vector<std::string>& roles) const;
  // Returns the types as a node with a data directory hosts them: all are durable, except those
  // that are memory-only.
  Registry OnDisk() const;
  // For tests. Returns a registry in which only the types that ask for it are ever durable.
  Registry InMemory() const;

  bool judges_callers() const;  // True if a module is an Authorizer (authorizer.h).

  const std::vector<std::shared_ptr<Module>>& modules() const { return modules_; }
  const Module* ModuleOf(TableId table) const;  // Null if there is none.

  const ActorType* Find(uint64_t type) const;
  const ActorType* FindDurable() const;  // Any durable type, or null.
  std::set<std::string> roles() const;   // The roles of all types.
  const std::map<uint64_t, ActorType>& types() const { return types_; }
  const std::map<uint64_t, capnp::InterfaceSchema>& languages() const { return languages_; }

 private:
  void Add(capnp::InterfaceSchema schema, ActorType type);
  void AddModule(std::shared_ptr<Module> module);

  std::map<uint64_t, ActorType> types_;
  std::map<uint64_t, capnp::InterfaceSchema> languages_;
  std::vector<std::shared_ptr<Module>> modules_;
  std::shared_ptr<Interceptors> interceptors_ = std::make_shared<Interceptors>();
};

}  // namespace troupe
