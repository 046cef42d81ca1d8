// Observer: an object in a client program that actors can call by a ref.
//
//   class Screen final : public Listener::Actor {
//     Task<void> Said(std::string who, std::string text) override { ... co_return; }
//   };
//   auto screen = client.Observe<Screen>();
//   co_await client.Get<Room>("lobby").Join("ann", screen.ref());
//
// The Observer owns the object. When the Observer is destroyed, the object is destroyed, too, and
// calls by its ref fail. The ref can be sent, kept in state, compared, printed, and called by
// whoever has it. A call runs at most once, and the calls of one caller run in order. A call ends
// at the latest at its deadline. If the object is gone, the call fails at once with DISCONNECTED.
// See docs/semantics.md, "Observers".
//
// The object runs one call at a time, in order, on the client's event loop, so it needs no locks.
// If a method throws, the caller gets the error. The object has no context(), saved state or
// timers. To call actors, the object uses refs from the client or from the parameters of its calls.
// If the object and an actor wait for each other, both wait until the deadline. The Observer may be
// destroyed in a method of its own object. This method is then cancelled, and the object is
// destroyed in the next iteration of the event loop.
#pragma once

#include <utility>

#include "kj/memory.h"
#include "troupe/actors/observer_place.h"
#include "troupe/actors/ref.h"

namespace troupe {

class Client;

template <typename T>
requires HasRef<typename T::ActorInterface>
class Observer {
 public:
  using Interface = typename T::ActorInterface;

  Observer() = default;  // An empty handle, without an object.
  Observer(Observer&& other) noexcept
      : place_(kj::mv(other.place_)),
        object_(std::exchange(other.object_, nullptr)),
        ref_(std::move(other.ref_)) {}
  Observer& operator=(Observer&& other) noexcept {
    Drop();
    place_ = kj::mv(other.place_);
    object_ = std::exchange(other.object_, nullptr);
    ref_ = std::move(other.ref_);
    return *this;
  }
  ~Observer() noexcept { Drop(); }

  // Returns a ref to the object. The ref may outlive the Observer, but calls by the ref fail then.
  const typename Interface::Ref& ref() const { return ref_; }

  // Return the object. Valid as long as this Observer and the client exist.
  T& operator*() const { return *object_; }
  T* operator->() const { return object_; }

 private:
  friend class Client;
  Observer(kj::Own<ObserverPlace> place, T& object, typename Interface::Ref ref)
      : place_(kj::mv(place)), object_(&object), ref_(std::move(ref)) {}
  void Drop() {
    object_ = nullptr;
    if (place_.get() != nullptr) place_->End();
    place_ = nullptr;
  }

  kj::Own<ObserverPlace> place_;
  T* object_ = nullptr;
  typename Interface::Ref ref_;
};

}  // namespace troupe
