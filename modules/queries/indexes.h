// Find(): looks actors up in an index that the struct of their state declares.
//
//   struct PurchaseState $Troupe.index(by = "restaurant, status", order = "placedAt") { ... }
//
//   const troupe::IndexPage page = co_await
//   troupe::Find<Purchase>(context()).ByRestaurantAndStatus(
//       "roma", Status::OPEN, {.descending = true, .limit = 20});
//
// The generated header includes this one. An index follows the states within milliseconds, and
// never shows a change that can still be undone. See docs/guide/indexes.md.
//
// A lookup is a read, and may be used wherever its caller's refs may. It rejects as a call does,
// and with OVERLOADED and the code kIndexIncomplete while the index lacks some actors.
#pragma once

#include <cstddef>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "absl/time/time.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/schemas/state_index.h"
#include "troupe/runtime/task.h"

namespace troupe {

inline constexpr size_t kIndexPageMax = 1000;  // A worker makes a page in one step.

// Which of the actors with the wanted values a lookup returns. `Order` is the type of the field
// `order`, or void for an index without one.
template <typename Order = void>
struct IndexRange {
  bool descending = false;
  std::optional<Order> from = std::nullopt;   // The page begins with this value, or the next one.
  std::optional<Order> until = std::nullopt;  // It ends before this value.
  size_t limit = 100;
  std::string after = {};  // IndexPage::next of the page before.
};
template <>
struct IndexRange<void> {
  bool descending = false;
  size_t limit = 100;
  std::string after = {};
};

struct IndexPage {
  std::vector<std::string> keys;  // In the order of the index. Keys sort equal values.
  std::string next;               // A text that fits into a URL. Empty on the last page.
};

// `caller` is a Client, a Harness, or the context() of an actor.
template <typename Interface, typename Caller>
typename Interface::Indexes Find(Caller&& caller) {
  return typename Interface::Indexes(std::forward<Caller>(caller).template Get<Interface>(""));
}

// ---- The rest is for generated code.

// One lookup, whose values are written into structs of the state.
class IndexLookup {
 public:
  // `index` must outlive this object.
  IndexLookup(const StateIndex& index, IndexRange<> range)
      : index_(index), range_(std::move(range)) {}

  capnp::AnyPointer::Builder by() { return by_.root(); }
  capnp::AnyPointer::Builder from() { return from_.emplace().root(); }
  capnp::AnyPointer::Builder until() { return until_.emplace().root(); }

  // `type` is a ref to any actor of the indexed type, whose struct of the state is `state`.
  Task<IndexPage> Send(const AnyRef& type, capnp::StructSchema state);

 private:
  const StateIndex& index_;
  const IndexRange<> range_;
  OutgoingMessage by_;
  std::optional<OutgoingMessage> from_, until_;
};

template <typename Interface, typename State>
class IndexesOfType : protected AnyRef {
 public:
  explicit IndexesOfType(AnyRef any) : AnyRef(std::move(any)) {}

  // These two are as for a ref.
  typename Interface::Indexes WithDeadline(absl::Duration deadline) const {
    return typename Interface::Indexes(With(deadline));
  }
  typename Interface::Indexes WithMetadata(std::string_view key, std::string_view value) const {
    return typename Interface::Indexes(With(key, value));
  }

 protected:
  template <typename Order>
  static IndexLookup BeginLookup(size_t index, const IndexRange<Order>& range) {
    static const auto& indexes = *new std::vector(IndexesOf(capnp::Schema::from<State>()));
    return {indexes[index], {range.descending, range.limit, range.after}};
  }
  Task<IndexPage> SendLookup(IndexLookup& lookup) const {
    return lookup.Send(*this, capnp::Schema::from<State>());
  }
};

}  // namespace troupe
