// ChildObjects: helper objects of an actor, such as a parser, a connection or a cache, which are
// restarted when they fail. They have nothing to do with the children of a workflow.
//
//   Task<void> OnActivate() override {
//     children_.emplace(context(), ChildObjectsOptions{.strategy = Strategy::kOneForOne});
//     feed_ = children_->Start<FeedReader>("feed", url);
//     co_return;
//   }
//   ...
//   co_await feed_.Next();
//
// A child implements an interface without state ($Troupe.actor()), and runs on its parent's event
// loop. A child is not replicated, stores no answers, and ends with its parent's object. It
// runs one call at a time, in order, and each call at most once. Only the parent and the siblings
// of a child can call it, by its ref. When a child calls other actors, they see it as a separate
// client.
//
// A child *fails* when its constructor, OnActivate(), a timer or a method throws. (With
// ChildOptions, some errors of methods do not count as failures.) After a pause, a failed child is
// restarted: it is created again from the arguments that it was started with. Depending on the
// strategy, its siblings are restarted, too. Open calls to the restarted children fail with
// DISCONNECTED. If there are more than `restarts_max` failures within `window`, the parent's object
// fails, as if one of its timers had thrown (see Supervision in actor_options.h). The children are
// then started again by the next OnActivate() of the parent.
//
// A child must not use pointers into its parent, because the child may be destroyed one iteration
// of the event loop later than the parent. Pass the data that a child needs as arguments. A child
// can use context() for refs, timers, the log, and children of its own. If a child calls
// Deactivate(), it ends. For one event loop only. Errors are thrown as kj::Exception. See
// docs/guide/failure.md. Source: the supervisor behaviour of Erlang/OTP 27 (stdlib, supervisor; OTP
// design principles).
#pragma once

#include <concepts>
#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>

#include "absl/time/time.h"
#include "capnp/schema.h"
#include "kj/memory.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/actor_factory.h"
#include "troupe/actors/names/child_key.h"
#include "troupe/actors/ref.h"

namespace troupe {

inline constexpr size_t kChildrenMax = 256;  // In one ChildObjects object.
inline constexpr size_t kChildNameBytesMax = 256;

// Says which children are restarted when one has failed. All these children are ended first,
// beginning with the one that was started last. Then they are created again, in the order in which
// they were first started. Each child is created only when OnActivate() of the child before it has
// ended.
enum class Strategy : uint8_t {
  kOneForOne,   // Only the failed child.
  kOneForAll,   // All children.
  kRestForOne,  // The failed child, and all children that were started after it.
};

struct ChildObjectsOptions {
  Strategy strategy = Strategy::kOneForOne;
  // If there are more failures of children than this within `window`, the parent's object fails.
  // With 0, the parent's object fails at the first failure of a child.
  size_t restarts_max = 5;
  absl::Duration window = absl::Seconds(60);
  // The pause before a failed child is restarted. The pause doubles with each failure in the
  // window, up to pause_max, and is multiplied by a random factor from 0.5 to 1.5.
  absl::Duration pause_min = absl::Milliseconds(100);
  absl::Duration pause_max = absl::Seconds(5);
  // If true, the parent does not count as idle while this ChildObjects object exists.
  bool keeps_active = false;
};

struct ChildOptions {
  enum class Restart : uint8_t {
    kPermanent,  // Always restarted, also after it has called Deactivate().
    kTransient,  // Restarted after a failure, but not after Deactivate().
    kTemporary,  // Never restarted. Its failures do not count for restarts_max.
  } restart = Restart::kPermanent;
  enum class Errors : uint8_t {
    kFail,        // Any error that a method throws is a failure, and ends the child's object.
    kAreAnswers,  // A FAILED error is a normal answer. Any other error is a failure.
  } errors = Errors::kFail;
};

class ChildSet;

class ChildObjects {
 public:
  // Create the ChildObjects object in OnActivate() or later, as a member of the parent's class, so
  // that it ends with the parent's object. For `parent`, pass context().
  explicit ChildObjects(ActorContext& parent, ChildObjectsOptions options = {});
  ~ChildObjects() noexcept(false);
  ChildObjects(const ChildObjects&) = delete;
  ChildObjects& operator=(const ChildObjects&) = delete;

  // Starts a child. The child's object is an instance of `Class`, made from copies of `args`, now
  // and at each restart. Returns a ref to the child. The ref is valid as long as this ChildObjects
  // object exists. Throws FAILED if the name is taken, or if there are kChildrenMax children
  // already.
  template <typename Class, typename... Args>
  auto Start(std::string_view name, Args&&... args) {
    return StartWith<Class>(
        name,
        [kept = std::tuple<std::decay_t<Args>...>(std::forward<Args>(args)...)] {
          return std::apply([](const auto&... each) { return std::make_unique<Class>(each...); },
                            kept);
        },
        {});
  }
  // Like Start(), but the function `make` creates the child's object, now and at each restart.
  // `make` is called on this event loop.
  template <typename Class>
  auto StartWith(std::string_view name, std::function<std::unique_ptr<Class>()> make,
                 ChildOptions options = {}) {
    using Interface = typename Class::ActorInterface;
    static_assert(
        std::derived_from<Class, Actor<Interface, void>>,
        "a child keeps no state: write $Troupe.actor() without a state for its interface");
    Add(name, capnp::typeId<Interface>(), internal::Owning<Class>(std::move(make)), options);
    return Ref<Interface>(name);
  }

  // Returns a ref to the child with this name, which may also be started later. While no child has
  // the name, calls by the ref fail with DISCONNECTED.
  template <typename Interface>
  RefOf<Interface> Ref(std::string_view name) {
    return ReferTo<Interface>(Origin(), {capnp::typeId<Interface>(), ChildKey(name)});
  }

  // Ends the child for good and frees its name. Returns false if there is no such child.
  bool Stop(std::string_view name);
  bool Has(std::string_view name) const;  // True while a child has this name.
  size_t size() const;

 private:
  void Add(std::string_view name, uint64_t type, std::function<kj::Own<ActorBase>()> make,
           ChildOptions options);
  kj::Own<CallOrigin> Origin();

  kj::Own<ChildSet> child_set_;
};

}  // namespace troupe
