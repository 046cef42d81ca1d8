// Registry: the actor types that a node hosts, its modules, and the objects that they can use.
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
#include "troupe/actors/actor_factory.h"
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
                  "this actor's constructor takes arguments: get the program's objects by "
                  "context().Use<T>(), or write Host<A>([] { return std::make_unique<A>(...); })");
    static_assert(capnp::kind<typename ActorClass::ActorInterface>() == capnp::Kind::INTERFACE);
    HostOwned<ActorClass>([] { return kj::heap<ActorClass>(); }, std::move(options));
  }
  // Like Host() above, for a class whose constructor takes arguments: `make` returns each object as
  // a std::unique_ptr. It is called on the event loops of the workers, and once right here if the
  // class has a StateMap (docs/guide/state.md).
  // `make` is no std::function, because clang 16 would then reject Host<A>({.role = "x"}).
  template <typename ActorClass, std::invocable Factory>
  void Host(Factory make, ActorTypeOptions options = {}) {
    HostOwned<ActorClass>(internal::Owning<ActorClass>(std::move(make)), std::move(options));
  }

  // Lets actors and workflows reach an object of the program by Use<T>(). `what` is one of these:
  //
  //   Provide(Config{.limit = 5})              A value, which troupe keeps.
  //   Provide(std::make_shared<Cache>())       A std::shared_ptr or a std::unique_ptr.
  //   Provide(std::ref(cache))                 An object that outlives the node and its threads.
  //   Provide([](const Config& config) {...})  A function that returns one of the three.
  //
  // The function runs once when the node starts, after the flags are read. Its parameters are other
  // provided objects, which outlive its result. If it throws, the node does not start. It may
  // return null on a node that does not need the object.
  //
  // Use<T>() finds the object by its exact class. To provide it as an interface, name that:
  // Provide<Mailer>(std::make_shared<SmtpMailer>()). A second Provide() for a class replaces the
  // first, so a test can put in a fake. See docs/guide/providing.md.
  template <typename As = void, typename What>
  void Provide(What what) {
    Provided more = *provided();
    more.Add<As>(std::move(what));
    SetProvided(std::move(more));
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

 private:
  template <typename ActorClass, typename Factory>
  void HostOwned(Factory make, ActorTypeOptions options) {
    StoredStructs stored = StoredStructs::Of<ActorClass>(make);
    HostWrapped<ActorClass>(std::move(make), std::move(options), std::move(stored));
  }
};

}  // namespace troupe
