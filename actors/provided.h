// Provided: the program's own objects that its actors and workflows can use, at most one of each
// class. Registry::Provide() adds them, and ActorContext::Use() finds them.
//
// It changes only before the node starts, so all threads may read it afterwards. Copies share the
// objects.
#pragma once

#include <functional>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>
#include <vector>

#include "troupe/actors/provided_type.h"

namespace troupe {
namespace internal {

// These turn each form that Provide() takes into a shared pointer.
template <typename T>
std::shared_ptr<T> AsShared(std::shared_ptr<T> object) {
  return object;
}
template <typename T, typename Deleter>
std::shared_ptr<T> AsShared(std::unique_ptr<T, Deleter> object) {
  return object;
}
template <typename T>
std::shared_ptr<T> AsShared(std::reference_wrapper<T> object) {
  return {std::addressof(object.get()), [](T*) {}};
}
template <typename T>
std::shared_ptr<T> AsShared(T value) {
  static_assert(!std::is_pointer_v<T>,
                "a raw pointer does not say who owns its object: provide a std::shared_ptr, a "
                "std::unique_ptr, or std::ref(object) if the object outlives the node");
  return std::make_shared<T>(std::move(value));
}

template <typename What>
concept IsFunction = requires(What what) {
  std::function(std::move(what));
};

}  // namespace internal

class Provided {
 public:
  // Implements Registry::Provide(). `As` is void if the class is that of the object.
  template <typename As, typename What>
  void Add(What what) {
    if constexpr (internal::IsFunction<What>) {
      static_assert(std::is_copy_constructible_v<What>,
                    "the function of Provide() must be copyable: capture a std::shared_ptr");
      AddFunction<As>(std::function(std::move(what)));
    } else {
      auto object = Convert<As>(std::move(what));
      const auto type = ProvidedType::Of<typename decltype(object)::element_type>();
      RequireNotNull(object.get(), type);
      Put({type, Erase(std::move(object)), {}, nullptr});
    }
  }

  // Calls the functions that have not been called yet, each after those whose objects it takes.
  // Throws what a function throws, with the name of its class.
  void Make();

  // Both throw an error that names the class if it is not provided.
  void* Find(ProvidedType type) const;
  template <typename T>
  T& Use() const {
    return *static_cast<T*>(Find(ProvidedType::Of<T>()));
  }
  // Returns what the program must change so that Find() succeeds, or "" if it does.
  std::string WhyMissing(ProvidedType type) const;
  // True if Provide() was called for this class, even if its function has returned null.
  bool Mentions(ProvidedType type) const { return EntryOf(type) != nullptr; }

 private:
  struct Entry {
    ProvidedType type;
    std::shared_ptr<void> object;
    std::vector<ProvidedType> takes;                             // The parameters of `make`.
    std::function<std::shared_ptr<void>(const Provided&)> make;  // Null once it has been called.
  };

  template <typename As, typename What>
  static auto Convert(What what) {
    auto object = internal::AsShared(std::move(what));
    using Class = typename decltype(object)::element_type;
    using Wanted = std::conditional_t<std::is_void_v<As>, Class, As>;
    static_assert(std::is_convertible_v<Class*, Wanted*>,
                  "Provide<T>() takes an object of the class T, or of a class derived from it");
    return std::shared_ptr<Wanted>(std::move(object));
  }
  template <typename T>
  static std::shared_ptr<void> Erase(std::shared_ptr<T> object) {
    return std::const_pointer_cast<std::remove_const_t<T>>(std::move(object));
  }
  template <typename As, typename Result, typename... Takes>
  void AddFunction(std::function<Result(Takes...)> make) {
    static_assert(std::is_object_v<Result>,
                  "Provide() calls a function to make the object, so it must return a value or a "
                  "smart pointer. To provide something callable, pass a std::shared_ptr to it");
    static_assert((std::is_lvalue_reference_v<Takes> && ...),
                  "the function of Provide() takes other provided objects by reference, as in "
                  "[](const Config& config) { ... }");
    using Class = typename decltype(Convert<As>(std::declval<Result>()))::element_type;
    Put({ProvidedType::Of<Class>(),
         nullptr,
         {ProvidedType::Of<std::remove_reference_t<Takes>>()...},
         [make]([[maybe_unused]] const Provided& others) {
           return Erase(Convert<As>(make(others.Use<std::remove_reference_t<Takes>>()...)));
         }});
  }

  static void RequireNotNull(const void* object, ProvidedType type);
  void Put(Entry entry);  // Replaces the entry of the same class.
  const Entry* EntryOf(ProvidedType type) const;
  void Make(Entry& entry, std::vector<const Entry*> waiting);

  std::vector<Entry> entries_;
};

}  // namespace troupe
