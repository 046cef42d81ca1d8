// Registry: the actor types that a node hosts, and the modules that it has.
//
// Main::Host() fills a registry for you. Make your own to share one list of types between several
// programs or tests. Not thread-safe. Add everything before a node starts, because the node takes a
// copy.
#pragma once

#include <concepts>
#include <cstdint>
#include <memory>
#include <type_traits>
#include <utility>

#include "capnp/schema.h"
#include "kj/memory.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/actor_options.h"
#include "troupe/actors/interceptor.h"
#include "troupe/actors/module.h"
#include "troupe/actors/stored_structs.h"
#include "troupe/actors/type_table.h"

namespace troupe {

class Registry : public TypeTable {
 public:
  Registry() { AddLinkedModules(*this); }

  // Adds a module (module.h), or replaces the one of the same class. Throws FAILED if another
  // module has the same table.
  template <std::derived_from<Module> ModuleClass, typename... Args>
  void With(Args&&... args) {
    AddModule(std::make_shared<ModuleClass>(std::forward<Args>(args)...));
  }

  // Adds an actor type. Its objects are made by the default constructor of `ActorClass`.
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
  // `make` is no std::function, because clang 16 would then reject Host<A>({.role = "x"}).
  template <typename ActorClass, std::invocable Factory>
  void Host(Factory make, ActorTypeOptions options = {}) {
    StoredStructs stored = StoredStructs::Of<ActorClass>(make);
    HostWrapped<ActorClass>(std::move(make), std::move(options), std::move(stored));
  }

  // Lets actors and workflows reach `object` by Use<T>().
  template <typename T>
  void Provide(std::shared_ptr<T> object) {
    provided_->Add(typeid(T), std::move(object));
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
};

}  // namespace troupe
