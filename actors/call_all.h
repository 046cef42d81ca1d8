// CallAll: calls each ref of a list, a limited number at a time, and returns the outcome of each
// call.
//
//   auto asked = CallAll(refs, [](auto& ref) { return ref.Ping(); });
//   auto outcomes = co_await asked;
//   for (size_t i = 0; i < refs.size(); ++i) {
//     if (!outcomes[i].ok()) Note(refs[i], Words(outcomes[i].error()));
//   }
//
// If the returned task is dropped, no more calls are made. Calls that are under way still run, but
// their outcomes are lost.
#pragma once

#include <algorithm>
#include <cstddef>
#include <optional>
#include <type_traits>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "kj/async.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/task.h"

namespace troupe {

struct CallAllOptions {
  // How many calls may be under way at once. The default keeps several nodes busy, and is only a
  // thousandth of the calls that may be open on an event loop.
  size_t at_once = 64;
};

namespace internal {
template <typename T>
struct AwaitedBy;
template <typename T>
struct AwaitedBy<Task<T>> {
  using Type = T;
};
template <typename T>
struct AwaitedBy<kj::Promise<T>> {
  using Type = T;
};

template <typename Ref, typename Call>
auto CallEach(std::vector<Ref> all, Call call, CallAllOptions options)
    -> Task<std::vector<Outcome<typename AwaitedBy<std::invoke_result_t<Call&, Ref&>>::Type>>> {
  using T = typename AwaitedBy<std::invoke_result_t<Call&, Ref&>>::Type;
  if (options.at_once == 0) {
    co_await Fail("CallAllOptions::at_once is 0; it must be at least 1");
  }
  std::vector<std::optional<Outcome<T>>> ended(all.size());
  size_t next = 0;
  // The tasks in `rows` use the captures of this lambda, so the lambda must outlive the tasks.
  auto one_after_the_other = [&all, &call, &ended, &next]() -> Task<void> {
    while (next < all.size()) {
      const size_t i = next++;
      auto called = kj::evalNow([&]() -> kj::Promise<T> { return call(all[i]); });
      auto outcome = co_await Settled(called);
      ended[i].emplace(kj::mv(outcome));
    }
  };
  std::vector<Task<void>> rows;
  for (size_t i = std::min(options.at_once, all.size()); i > 0; --i) {
    rows.push_back(one_after_the_other());
  }
  for (auto& row : rows) co_await row;
  std::vector<Outcome<T>> outcomes;
  outcomes.reserve(ended.size());
  for (auto& outcome : ended) outcomes.push_back(kj::mv(*outcome));
  co_return outcomes;
}
}  // namespace internal

// Runs the function `call` for each element of `all`, in order. `call` returns a Task or a promise,
// and may throw. Once all calls have ended, resolves to their outcomes, in the order of `all`.
// Rejects with FAILED if options.at_once is 0, and in no other case. The deadline of each call
// counts from when that call is made.
template <typename Ref, typename Call>
auto CallAll(std::vector<Ref> all, Call call, CallAllOptions options = {}) {
  using T = typename internal::AwaitedBy<std::invoke_result_t<Call&, Ref&>>::Type;
  return Task<std::vector<Outcome<T>>>(
      internal::CallEach(std::move(all), std::move(call), options));
}

}  // namespace troupe
