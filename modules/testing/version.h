// Version: the actor classes in which a version of your program differs from the one before.
//
//   harness.Update(Version().Host<CustomerActor2>().Host<WalletActor2>({.state_version = 1}));
//
// Each class replaces the one that has hosted its interface so far, or adds a type. All other types
// and the modules stay. A test program can contain only one schema of an interface, so compile the
// old classes with the newest schema. A plain value.
#pragma once

#include <concepts>
#include <functional>
#include <optional>
#include <string_view>
#include <typeinfo>
#include <vector>

#include "capnp/schema.h"
#include "troupe/actors/registry.h"

namespace troupe::testing {
namespace internal {

template <typename ActorClass>
using StateOfClass =
    std::remove_pointer_t<decltype(troupe::StateOf(static_cast<const ActorClass*>(nullptr)))>;

// The arguments of one call of Host().
struct HostedClass {
  using Make = std::function<kj::Own<ActorBase>()>;

  template <typename ActorClass>
  static HostedClass Of(Make make, ActorTypeOptions options, StoredStructs stored) {
    using Interface = typename ActorClass::ActorInterface;
    using State = StateOfClass<ActorClass>;
    HostedClass out{capnp::Schema::from<Interface>(), std::nullopt, std::move(make)};
    if constexpr (!std::is_void_v<State>) out.state = capnp::Schema::from<State>();
    out.add_to = [options, stored](Registry& registry, Make wrapped) {
      registry.HostWrapped<ActorClass>(std::move(wrapped), options, stored);
    };
    out.of_troupe = std::string_view(typeid(Interface).name()).starts_with("N6troupe6schema");
    return out;
  }

  capnp::InterfaceSchema schema;
  std::optional<capnp::StructSchema> state;
  Make make;  // Empty if the test itself provides all objects of this type.
  // Hosts the type in `registry`, with the objects that `wrapped` makes.
  std::function<void(Registry& registry, Make wrapped)> add_to = nullptr;
  bool of_troupe = false;  // Such as Topic.
};

}  // namespace internal

class Version {
 public:
  // These two are like those of Registry.
  template <typename ActorClass>
  Version& Host(ActorTypeOptions options = {}) {
    return Host<ActorClass>([] { return std::make_unique<ActorClass>(); }, options);
  }
  template <typename ActorClass, std::invocable Factory>
  Version& Host(Factory make, ActorTypeOptions options = {}) {
    auto owning = ::troupe::internal::Owning<ActorClass>(std::move(make));
    StoredStructs stored = StoredStructs::Of<ActorClass>(owning);
    classes_.push_back(
        internal::HostedClass::Of<ActorClass>(std::move(owning), options, std::move(stored)));
    return *this;
  }

  template <typename... ActorClasses>
  static Version Of() {
    Version version;
    (version.Host<ActorClasses>(), ...);
    return version;
  }

 private:
  friend class Harness;
  std::vector<internal::HostedClass> classes_;
};

}  // namespace troupe::testing
