// FakeActor: replaces an actor in a test. The test defines how each method answers.
//
//   auto& smtp = harness.Fake<Mailer>("smtp");
//   smtp.On("send", [](auto params, auto results) { results.set("id", 7); });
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
#include <type_traits>
#include <utility>
#include <vector>

#include "capnp/dynamic.h"
#include "capnp/schema.h"
#include "kj/async.h"
#include "kj/function.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/registry.h"
#include "troupe/testing/turn_log.h"

namespace troupe::testing {

class FakeActor {
 public:
  using Params = capnp::DynamicStruct::Reader;
  using Results = capnp::DynamicStruct::Builder;

  FakeActor(ActorId id, std::string name, capnp::InterfaceSchema schema, const TurnLog& log)
      : id_(std::move(id)), name_(std::move(name)), schema_(schema), log_(log) {}
  FakeActor(const FakeActor&) = delete;
  FakeActor& operator=(const FakeActor&) = delete;

  // Defines how `method` answers from now on. The function `answer` fills the results. If it
  // returns a promise or Task, the call is answered when that promise or Task is done. If `answer`
  // throws, the call fails with this error. On() throws if the interface does not have the method.
  template <typename Answer>
  FakeActor& On(std::string_view method, Answer answer) {
    return Set(
        method,
        [answer = std::move(answer)](Params params, Results results) mutable -> kj::Promise<void> {
          if constexpr (std::is_void_v<decltype(answer(params, results))>) {
            answer(params, results);
            return kj::READY_NOW;
          } else {
            return answer(params, results);
          }
        });
  }
  // Like On() above, but with the types that Cap'n Proto generates:
  //   smtp.On<Mailer::SendParams, Mailer::SendResults>("send", [](auto params, auto results) {
  //     results.setId(params.getTo().size());
  //   });
  template <typename ParamsStruct, typename ResultsStruct, typename Answer>
  FakeActor& On(std::string_view method, Answer answer) {
    return On(method, [answer = std::move(answer)](Params params, Results results) mutable {
      return answer(params.as<ParamsStruct>(), results.as<ResultsStruct>());
    });
  }
  FakeActor& Fails(std::string_view method, std::string error);
  // Makes `method` never answer, so that a client's calls fail when their deadlines pass. An
  // actor that awaits a change goes on waiting.
  FakeActor& Hangs(std::string_view method);

  // Returns the received calls in order, such as "send(to = \"bob\")". The harness keeps only the
  // last kTurnsKept calls, timers and reminders of all actors.
  std::vector<std::string> calls() const { return log_.CallsOf(id_); }
  const ActorId& id() const { return id_; }

  // Called by the harness to answer a call.
  kj::Promise<void> Answer(const std::string& method, Params params, Results results);

 private:
  using Way = kj::Function<kj::Promise<void>(Params, Results)>;
  FakeActor& Set(std::string_view method, Way way);

  const ActorId id_;
  const std::string name_;
  const capnp::InterfaceSchema schema_;
  const TurnLog& log_;
  // For each method, the function that answers it. Calls that still run share ownership of their
  // function.
  std::map<std::string, std::shared_ptr<Way>, std::less<>> ways_;
};

namespace internal {
template <typename ActorClass>
using StateOfClass =
    std::remove_pointer_t<decltype(troupe::StateOf(static_cast<const ActorClass*>(nullptr)))>;
}  // namespace internal

template <typename Interface, typename State = internal::StateOfClass<typename Interface::Actor>>
class Stateless : public Interface::Actor {
  void Save(typename State::Builder) const final {}
  void Load(typename State::Reader) final {}
};
template <typename Interface>
class Stateless<Interface, void> : public Interface::Actor {};

}  // namespace troupe::testing
