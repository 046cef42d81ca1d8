// AsFuture(), Async(): hand the result of a call to std::future or to Asio.
//
//   std::future<uint64_t> value = troupe::AsFuture(counter.Add(1));
//   uint64_t value = co_await troupe::Async(counter.Add(1), asio::use_awaitable);
//
// For the calls of a Client with its own thread (client.h). Errors arrive as Task::Wait() throws
// them. Async() exists if Asio or Boost.Asio is included before this header.
#pragma once

#include <exception>
#include <future>
#include <optional>
#include <type_traits>

#include "troupe/runtime/task.h"
#include "troupe/runtime/this_thread.h"

namespace troupe {
namespace internal {

template <typename T>
std::exception_ptr ErrorOf(Outcome<T>& outcome) {
  if (outcome.ok()) return nullptr;
  try {
    Throw(outcome.error());
  } catch (...) {
    return std::current_exception();
  }
}

}  // namespace internal

// Returns a future that gets the result or the error of `call`. Throws FAILED on the thread of an
// actor or a client, where waiting for the future would hang.
template <typename T>
std::future<T> AsFuture(Task<T> call) {
  internal::RequireMayBlock("AsFuture()");
  std::promise<T> promise;
  std::future<T> future = promise.get_future();
  call.Then([promise = std::move(promise)](Outcome<T> outcome) mutable {
    if (!outcome.ok()) {
      promise.set_exception(internal::ErrorOf(outcome));
    } else if constexpr (std::is_void_v<T>) {
      promise.set_value();
    } else {
      promise.set_value(std::move(outcome.value()));
    }
  });
  return future;
}

#if defined(ASIO_VERSION) || defined(BOOST_ASIO_VERSION)

namespace internal {
#ifdef ASIO_VERSION
namespace net = ::asio;
#else
namespace net = ::boost::asio;
#endif

// Asio's handlers get a value even with an error. A capnp::Response is the only result without a
// default constructor.
template <typename T>
T ValueOrEmpty(Outcome<T>& outcome) {
  if (outcome.ok()) return std::move(outcome.value());
  if constexpr (std::is_default_constructible_v<T>) {
    return T();
  } else {
    return T({}, {});
  }
}
}  // namespace internal

// Takes any completion token. The handler gets (std::exception_ptr, T) on its own executor, which
// must outlive the call or the client. The call cannot be cancelled: give it a deadline.
template <typename T, typename Token>
auto Async(Task<T> call, Token&& token) {
  namespace net = internal::net;
  using Signature = std::conditional_t<std::is_void_v<T>, void(std::exception_ptr),
                                       void(std::exception_ptr, kj::_::FixVoid<T>)>;
  auto start = [](auto handler, Task<T> call) {
    auto work = net::make_work_guard(net::get_associated_executor(handler));
    call.Then([work = std::move(work), handler = std::move(handler)](Outcome<T> outcome) mutable {
      const auto executor = work.get_executor();
      net::post(executor, [work = std::move(work), handler = std::move(handler),
                           outcome = std::move(outcome)]() mutable {
        if constexpr (std::is_void_v<T>) {
          std::move(handler)(internal::ErrorOf(outcome));
        } else {
          std::move(handler)(internal::ErrorOf(outcome), internal::ValueOrEmpty(outcome));
        }
      });
    });
  };
  return net::async_initiate<Token, Signature>(start, token, std::move(call));
}

#endif

}  // namespace troupe
