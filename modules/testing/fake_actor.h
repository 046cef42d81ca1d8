// FakeActor: replaces an actor in a test. The test defines how each method answers.
//
//   auto& smtp = harness.Fake<Mailer>("smtp");
//   smtp.On("send", [](std::string to) { return to == "bob" ? 7 : 8; });
//   smtp.Fails("cancel", "sent already");
//   ...
//   EXPECT_THAT(smtp.calls(), ElementsAre("send(to = \"bob\")"));
//
// The names of methods are those in the schema. A method for which nothing was defined answers with
// default values: zero, empty text. The fake belongs to the test, so it keeps its data when a node
// is restarted or killed.
//
// Stateless: the base class for a gmock mock, or for a fake that is written as a class:
//
//   class MailerMock : public troupe::testing::Stateless<Mailer> {
//    public:
//     MOCK_METHOD(Task<uint64_t>, Send, (std::string to), (override));
//   };
//   MailerMock smtp;
//   harness.StandIn("smtp", smtp);
//
// Threads: use a FakeActor only on the harness's thread. If a client sends a call again and gets
// the stored answer, the retry does not count as a call.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <string>
#include <string_view>
#include <tuple>
#include <type_traits>
#include <utility>
#include <vector>

#include "capnp/dynamic.h"
#include "capnp/schema.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/registry.h"
#include "troupe/testing/dynamic_values.h"
#include "troupe/testing/turn_log.h"
#include "troupe/testing/version.h"

namespace troupe::testing {

class FakeActor {
 public:
  FakeActor(ActorId id, std::string name, capnp::InterfaceSchema schema, const TurnLog& log)
      : id_(std::move(id)), name_(std::move(name)), schema_(schema), log_(log) {}
  FakeActor(const FakeActor&) = delete;
  FakeActor& operator=(const FakeActor&) = delete;

  // Defines how `method` answers from now on. `answer` takes the same values as the method of an
  // actor would, or none at all, and cannot have `auto` parameters. It returns the result, a
  // std::tuple of several results, a Task of either, or nothing for default values. If it throws,
  // the call fails with this error. On() throws if the interface has no such method with so many
  // parameters.
  template <typename Answer>
  FakeActor& On(std::string_view method, Answer answer) {
    return Define(method, std::move(answer), SignatureOf(&Answer::operator()));
  }
  FakeActor& Fails(std::string_view method, std::string error);
  // Makes `method` never answer, so that a client's calls fail when their deadlines pass. An
  // actor that awaits a change goes on waiting.
  FakeActor& Hangs(std::string_view method);

  // Returns the received calls in order, such as "send(to = \"bob\")". The harness keeps only the
  // last kTurnsKept calls, timers and reminders of all actors.
  std::vector<std::string> calls() const { return log_.CallsOf(id_); }
  const ActorId& id() const { return id_; }

 private:
  friend class WatchedActor;
  using Params = capnp::DynamicStruct::Reader;
  using Results = capnp::DynamicStruct::Builder;
  using Way = kj::Function<kj::Promise<void>(Params, Results)>;

  template <typename Result, typename... Arguments>
  struct Signature {};
  template <typename Class, typename Result, typename... Arguments>
  static auto SignatureOf(Result (Class::*)(Arguments...) const) {
    return Signature<Result, std::decay_t<Arguments>...>();
  }
  template <typename Class, typename Result, typename... Arguments>
  static auto SignatureOf(Result (Class::*)(Arguments...)) {
    return Signature<Result, std::decay_t<Arguments>...>();
  }

  template <typename Answer, typename Result, typename... Arguments>
  FakeActor& Define(std::string_view method, Answer answer, Signature<Result, Arguments...>) {
    RequireParameters(method, sizeof...(Arguments));
    const std::string name = name_ + "." + std::string(method);
    return Set(method, [answer = std::move(answer), name](Params params, Results results) mutable {
      // The arguments live until the answer, because a coroutine may take them by reference.
      auto arguments = kj::heap<std::tuple<Arguments...>>();
      Convert(name, [&] { Read(params, *arguments, std::index_sequence_for<Arguments...>()); });
      if constexpr (std::is_void_v<Result>) {
        std::apply(answer, *arguments);
        return ReadyNow();
      } else {
        auto done = Deliver(std::apply(answer, *arguments), results, name);
        return done.attach(kj::mv(arguments));
      }
    });
  }
  template <typename... Arguments, size_t... kIndex>
  static void Read(Params params, std::tuple<Arguments...>& out, std::index_sequence<kIndex...>) {
    [[maybe_unused]] const auto fields = params.getSchema().getFields();
    out = std::tuple<Arguments...>(internal::ReadPlain<Arguments>(params.get(fields[kIndex]))...);
  }
  static kj::Promise<void> Deliver(Task<void> task, Results, const std::string&) {
    return std::move(task).AsPromise();
  }
  template <typename T>
  static kj::Promise<void> Deliver(Task<T> task, Results results, const std::string& name) {
    return std::move(task).AsPromise().then(
        [results, name](T&& value) { return Deliver(std::move(value), results, name); });
  }
  template <typename T>
  static kj::Promise<void> Deliver(T value, Results results, const std::string& name) {
    Convert(name, [&] { internal::WritePlainResults(value, results); });
    return ReadyNow();
  }
  // Runs `copy`, and explains its error.
  static void Convert(const std::string& name, kj::FunctionParam<void()> copy);
  void RequireParameters(std::string_view method, size_t count) const;
  FakeActor& Set(std::string_view method, Way way);
  kj::Promise<void> Answer(const std::string& method, Params params, Results results);

  const ActorId id_;
  const std::string name_;
  const capnp::InterfaceSchema schema_;
  const TurnLog& log_;
  // For each method, the function that answers it. Calls that still run share ownership of their
  // function.
  std::map<std::string, std::shared_ptr<Way>, std::less<>> ways_;
};

template <typename Interface, typename State = internal::StateOfClass<typename Interface::Actor>>
class Stateless : public Interface::Actor {
  void Save(typename State::Builder) const final {}
  void Load(typename State::Reader) final {}
};
template <typename Interface>
class Stateless<Interface, void> : public Interface::Actor {};

}  // namespace troupe::testing
