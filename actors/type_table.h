// TypeTable: the actor types and modules of a program, as nodes and modules look them up.
// ActorType: all that is known about one of these types.
//
// Every Registry (registry.h) is a TypeTable. It changes only before the node starts, so all
// threads may read it afterwards.
#pragma once

#include <any>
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
#include "troupe/actors/provided.h"
#include "troupe/actors/schemas/encode_schema.h"
#include "troupe/actors/schemas/schema_outline.h"
#include "troupe/actors/stored_form.h"
#include "troupe/actors/stored_structs.h"

namespace troupe {

class FrameworkMethods;
class KnownFields;
class Registry;

struct MethodInfo {
  std::string name;  // For example "Counter.add".
  bool read_only = false;
  // The method's annotations in its schema. Modules look for their own here.
  capnp::List<capnp::schema::Annotation>::Reader annotations = {};
  bool HasAnnotation(uint64_t id) const;
  std::shared_ptr<const KnownFields> params = nullptr, results = nullptr;  // Null for `$erase`.

  // A module may set these when the type is hosted.
  TableId screened_by = 0;  // The part that sees each call before it runs (DeepPart::Screen()).
  // The method's FAILED errors are expected, so they are counted like declared ones, and not
  // logged.
  bool failures_are_outcomes = false;
};

struct ActorType {
  uint64_t id = 0;
  std::string name;                                             // For example "Counter".
  std::map<std::pair<uint64_t, uint16_t>, MethodInfo> methods;  // With inherited methods.
  MethodInfo erase;                                             // "Counter.$erase".
  // The names under which interceptors see the methods of modules, by their numbers.
  std::map<uint16_t, std::string> rights;
  std::function<kj::Own<ActorBase>()> make;
  ActorTypeOptions options;
  absl::Duration idle_timeout = kIdleTimeoutDefault;  // From `options`, at most expire_after.
  bool has_state = true;                              // True if the class has a Save().
  // These begin as those of `options`. OnDisk() makes further types durable.
  bool durable = false;
  bool memory_only = false;
  bool starts_empty = false;
  // True if the actor class overrides OnActivate() or OnDeactivate(), respectively. If false, the
  // framework skips the call, because the inherited function is empty.
  bool activates = true;
  bool deactivates = true;
  std::shared_ptr<const Interceptors> interceptors;  // The program's interceptors. Never null.
  std::shared_ptr<const Provided> provided;          // The program's own objects. Never null.
  SchemaOutline interface_outline;  // Clients compare their schemas with this outline.
  std::string outline;              // The outline of all that is stored, for the cluster map.
  const NodeExtensions* extensions = nullptr;  // The extensions of the node.
  capnp::InterfaceSchema interface;
  std::optional<capnp::StructSchema> state;  // The struct for the state, if the actor has one.
  // Finds the `state_` of an object. Null if the class saves its state by itself.
  form::Part (*plain_state)(const ActorHooks&) = nullptr;
  StoredStructs stored;
  std::vector<ProvidedType> uses;  // Those that the class declares.
  std::vector<MethodError> errors;
  std::map<TableId, std::any> of_modules;  // What modules have noted when the type was hosted.

  // True if `error` is one of those that this method names in $Troupe.throws.
  bool Declares(uint64_t interface_id, uint16_t method_id, const kj::Exception& error) const;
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

class TypeTable {
 public:
  // Like Registry::Host(), but never calls `make` here. A test kit's `make` returns a wrapper, in
  // which the object does not exist yet.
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
    if constexpr (InheritsSave<ActorClass> && requires { typename Interface::Actor::StateForm_; })
      type.plain_state = &form::PlainStateOf<ActorClass>;
    type.stored = std::move(stored);
    if constexpr (requires { &ActorClass::Declare; }) {
      Declarations declared;
      ActorClass::Declare(declared);
      AddDeclared(declared, type);
    }
    if constexpr (requires { Interface::Actor::ListErrors(type.errors); })
      Interface::Actor::ListErrors(type.errors);
    // The generated class has this function if its schema uses a module.
    void (*add_to_type)(ActorType&) = nullptr;
    if constexpr (requires { &Interface::Actor::template AddToType_<ActorClass>; })
      add_to_type = &Interface::Actor::template AddToType_<ActorClass>;
    Add(capnp::Schema::from<Interface>(), std::move(type), add_to_type);
  }

  const std::shared_ptr<const Provided>& provided() const { return provided_; }
  // Calls those functions of Provide() that have not run yet, and throws if one fails. A Node does
  // this for its own copy. Call it before if several nodes should share the objects.
  void MakeProvided();
  // Throws if a class has declared that it uses an object which is not provided.
  void RequireProvided() const;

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
  // Returns a registry in which only the types that ask for it are durable, even on a node with a
  // data directory. Simulations use it.
  Registry InMemory() const;

  bool judges_callers() const;  // True if a module is an Authorizer (authorizer.h).

  const std::vector<std::shared_ptr<Module>>& modules() const { return modules_; }
  const Module* ModuleOf(TableId table) const;  // Null if there is none.
  const FrameworkMethods& framework_methods() const { return *framework_methods_; }

  const ActorType* Find(uint64_t type) const;
  const ActorType* FindDurable() const;  // Any durable type, or null.
  std::set<std::string> roles() const;   // The roles of all types.
  const std::map<uint64_t, ActorType>& types() const { return types_; }
  const std::map<uint64_t, capnp::InterfaceSchema>& languages() const { return languages_; }

 private:
  friend class Registry;
  TypeTable() { ListFrameworkMethods(); }
  const Registry& AsRegistry() const;

  // Calls `add_to_type`, unless it is null, when the type has its methods but no outline yet.
  void Add(capnp::InterfaceSchema schema, ActorType type, void (*add_to_type)(ActorType&));
  static void AddDeclared(const Declarations& declared, ActorType& type);
  void SetProvided(Provided provided);
  void AddModule(std::shared_ptr<Module> module);
  void ListFrameworkMethods();

  std::map<uint64_t, ActorType> types_;
  std::map<uint64_t, capnp::InterfaceSchema> languages_;
  std::vector<std::shared_ptr<Module>> modules_;
  std::shared_ptr<const FrameworkMethods> framework_methods_;
  std::shared_ptr<Interceptors> interceptors_ = std::make_shared<Interceptors>();
  std::shared_ptr<const Provided> provided_ = std::make_shared<const Provided>();
};

}  // namespace troupe
