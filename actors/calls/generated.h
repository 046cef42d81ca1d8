// Helpers for the code that capnpc-troupe generates: OutCall makes a call, Answer() answers one.
//
// Only for the generated files x.troupe-inl.h. These functions are templates over the result type,
// not over the method. Many methods have the same result type, so each further method adds little
// to the compile time.
#pragma once

#include <cstdint>
#include <span>
#include <utility>

#include "absl/time/time.h"
#include "capnp/any.h"
#include "capnp/capability.h"
#include "capnp/schema.h"
#include "kj/async.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/calls/ref_message.h"
#include "troupe/actors/calls/values.h"
#include "troupe/runtime/recycled_promise.h"
#include "troupe/runtime/task.h"

namespace troupe {

class OutCall {
 public:
  // `deadline` is the method's deadline in the schema, or zero if the schema has none. If the ref
  // has a deadline, the deadline of the ref is used instead.
  OutCall(const AnyRef& ref, uint64_t interface_id, uint16_t method_id,
          absl::Duration deadline = absl::ZeroDuration(), bool is_read = false);

  template <typename Struct>
  typename Struct::Builder Params() {
    params_schema_ = &capnp::Schema::from<Struct>;
    return message_.Init<Struct>();
  }

  template <typename Reader>
  void SetParams(Reader params) {
    params_schema_ = &capnp::Schema::from<capnp::FromReader<Reader>>;
    message_.root().setAs<capnp::FromReader<Reader>>(params);
  }

  // Names the errors that the method declares, so that the caller can catch them by their C++
  // classes (declared_error.h).
  template <typename... Errors>
  void Throws() {
    static constexpr const internal::ErrorClass* kClasses[] = {&Errors::kClass...};
    errors_ = kClasses;
  }

  // Returns the size of the parameters written so far.
  size_t size_bytes() { return message_.size_bytes(); }

  // Sends the call. May be called only once. Rejects if the call cannot be sent.
  Task<void> Send();
  // `read` converts the results to a value.
  template <typename T>
  Task<T> Send(T (*read)(capnp::AnyStruct::Reader)) {
    StartedCall call = Start();
    KJ_IF_MAYBE (later, call.later) {
      auto decode = [read, origin = Origin()](Payload&& results) mutable {
        return read(IncomingMessage(std::move(results), kj::mv(origin)).Struct());
      };
      return {MapResult(kj::mv(*later), kj::mv(decode)), call.completion};
    }
    IncomingMessage results(std::move(call.results), Origin());
    return Decode(read, results);
  }
  // Returns the results as a message.
  template <typename Struct>
  Task<capnp::Response<Struct>> SendForResponse() {
    auto decode = [origin = Origin()](Payload&& payload) mutable {
      auto message = kj::heap<ResponseMessage>(std::move(payload), kj::mv(origin));
      auto results = message->root().template getAs<Struct>();
      return capnp::Response<Struct>(results, kj::mv(message));
    };
    StartedCall call = Start();
    return {MapResult(std::move(call).AsPromise(), kj::mv(decode)), call.completion};
  }

 private:
  // This is a coroutine so that an exception of `read` rejects the task, instead of being thrown.
  template <typename T>
  static Task<T> Decode(T (*read)(capnp::AnyStruct::Reader), IncomingMessage& results) {
    co_return read(results.Struct());
  }
  StartedCall Start() { return errors_.empty() ? Begin() : WithErrorClasses(Begin()); }
  StartedCall Begin();
  StartedCall WithErrorClasses(StartedCall call) const;
  kj::Own<CallOrigin> Origin() const { return Share(ref_.origin_); }

  const AnyRef& ref_;
  const uint64_t interface_id_;
  const uint16_t method_id_;
  const absl::Duration deadline_;
  const bool is_read_;
  std::span<const internal::ErrorClass* const> errors_;
  capnp::StructSchema (*params_schema_)() = nullptr;
  OutgoingMessage message_;
};

// These two read the parameters of a call, and write its results. For a call through troupe, they
// avoid setting up a Cap'n Proto message where they can (plain_message.h).
capnp::AnyStruct::Reader ParamsOf(AnyCall call);
void WriteResults(AnyCall call, kj::FunctionParam<void(MessageRoot&)> write);

// The functions below turn the task that a method has returned into the answer to its call.
inline Dispatched Answer(Task<void> task) {
  if (task.Returned() != nullptr) return {ReadyNow(), false};
  return {kj::mv(task), false};
}

inline Dispatched AnswerStream(Task<void> task) { return {kj::mv(task), true}; }

template <typename T>
Dispatched Answer(Task<T> task, AnyCall call, void (*write)(MessageRoot&, const T&)) {
  // If the method has not waited, its turn can end without the event loop (IsReadyNow()).
  if (const T* value = task.Returned()) {
    WriteResults(call, [&](MessageRoot& results) { write(results, *value); });
    return {ReadyNow(), false};
  }
  auto answer = [call, write](T&& value) mutable {
    WriteResults(call, [&](MessageRoot& results) { write(results, value); });
  };
  return {MapResult(kj::mv(task).AsPromise(), answer), false};
}

}  // namespace troupe
