// LinkRpc: calls keep their place among frames, end in time, and cannot make a peer's tables grow.
#include "troupe/rpc/link_rpc.h"

#include "capnp/rpc.capnp.h"
#include "echo.capnp.h"
#include "gmock/gmock.h"
#include "link_fixture.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

class EchoServer final : public test::Echo::Server {
 public:
  EchoServer(std::vector<std::string>& seen, std::shared_ptr<int> hanging)
      : seen_(seen), hanging_(std::move(hanging)) {}

 private:
  kj::Promise<void> echo(EchoContext call) override {
    seen_.push_back(call.getParams().getText());
    call.getResults().setText(call.getParams().getText());
    call.getResults().initBytes(call.getParams().getReplyBytes());
    return kj::READY_NOW;
  }
  kj::Promise<void> hang(HangContext) override {
    ++*hanging_;
    return kj::Promise<void>(kj::NEVER_DONE).attach(kj::defer([count = hanging_] { --*count; }));
  }
  std::vector<std::string>& seen_;
  std::shared_ptr<int> hanging_;
};

class LinkRpcTest : public LinkTest {
 protected:
  ~LinkRpcTest() noexcept override {}
  void Connect(uint32_t calls_max = 4) {
    link_ = Dial(Of("client", 2)).link;
    link_->Start(at_client_);
    accepted_->rpc().Serve(kj::heap<EchoServer>(at_server_.names, hanging_), calls_max);
  }
  test::Echo::Client remote() { return link_->rpc().Remote<test::Echo>(); }
  template <typename Request>
  void Call(Request request) {
    calls_.push_back(
        AnswerWithin(client_.control(), "server", request, absl::Seconds(1))
            .then([this](auto&&) { outcomes_.push_back("ok"); })
            .eagerlyEvaluate([this](kj::Exception&& e) { outcomes_.push_back(Words(e)); }));
  }
  void Echo(const char* text) {
    auto request = remote().echoRequest();
    request.setText(text);
    Call(kj::mv(request));
  }
  // Sends a call of hang() past the RpcSystem, to the results of the question `target`.
  void Forge(uint32_t id, uint32_t target) {
    capnp::MallocMessageBuilder message;
    auto call = message.initRoot<capnp::rpc::Message>().initCall();
    call.setQuestionId(id);
    call.setInterfaceId(capnp::typeId<test::Echo>());
    call.setMethodId(1);
    call.initTarget().initPromisedAnswer().setQuestionId(target);
    link_->Send(wire::KIND_RPC, message);
  }
  void Settle() { world_.RunFor(absl::Milliseconds(100)); }
  void ExpectEnd(const char* why) {
    Settle();
    EXPECT_EQ(at_server_.end, LinkEnd::kMalformed);
    EXPECT_THAT(at_server_.detail, HasSubstr(why));
    EXPECT_EQ(*hanging_, 0);
  }

  std::shared_ptr<int> hanging_ = std::make_shared<int>(0);
  Recorder at_client_;
  kj::Own<Link> link_;
  std::vector<std::string> outcomes_;
  std::vector<kj::Promise<void>> calls_;
};

TEST_F(LinkRpcTest, CallsKeepTheirPlaceAmongFrames) {
  Connect();
  Echo("1");
  SendFrame(*link_, "2", 0);
  Echo("3");
  SendFrame(*link_, "4", 0);
  Settle();
  EXPECT_THAT(at_server_.names, ElementsAre("1", "2", "3", "4"));
  EXPECT_THAT(outcomes_, ElementsAre("ok", "ok"));
}

TEST_F(LinkRpcTest, AnsweredCallsDoNotCountAgainstTheLimit) {
  Connect();
  for (int round = 0; round < 5; ++round) {
    for (int i = 0; i < 4; ++i) Echo("");
    Settle();
  }
  EXPECT_EQ(outcomes_, std::vector<std::string>(20, "ok"));
}

TEST_F(LinkRpcTest, ACallEndsAtItsDeadline) {
  Connect();
  Call(remote().hangRequest());
  world_.RunFor(absl::Milliseconds(1001));
  Echo("");
  Settle();
  EXPECT_THAT(outcomes_, ElementsAre("server did not answer within 1s", "ok"));
}

TEST_F(LinkRpcTest, TheEndOfTheLinkEndsCallsAndMethods) {
  Connect();
  Call(remote().hangRequest());
  Settle();
  EXPECT_EQ(*hanging_, 1);
  accepted_ = nullptr;
  EXPECT_EQ(*hanging_, 0);
  Settle();
  EXPECT_THAT(outcomes_, ElementsAre("the link to server is down"));
}

TEST_F(LinkRpcTest, TooManyOpenCallsEndTheLinkEvenIfTheCallerHasDroppedThem) {
  Connect();
  for (int i = 0; i < 6; ++i) {
    auto dropped = remote().hangRequest().send();
    Settle();
  }
  ExpectEnd("more calls than may be open");
}

TEST_F(LinkRpcTest, ACallerStopsCallingAPeerThatNeverAnswers) {
  Connect();
  at_server_.ignores_rpc = true;
  for (uint32_t i = 0; i < kRpcCallsMax; ++i) auto dropped = remote().hangRequest().send();
  Echo("");
  Settle();
  EXPECT_THAT(outcomes_, ElementsAre(HasSubstr("too many")));
}

TEST_F(LinkRpcTest, ACallerThatDoesNotReadIsNotServed) {
  link_ = Dial(Of("client", 2)).link;
  accepted_->rpc().Serve(kj::heap<EchoServer>(at_server_.names, hanging_));
  for (int i = 0; i < 100; ++i) {
    auto request = remote().echoRequest();
    request.setReplyBytes(1 << 20);
    Call(kj::mv(request));
  }
  Settle();
  EXPECT_GT(accepted_->stream().backlog(), kBacklogPause);
  EXPECT_LT(accepted_->stream().backlog(), kBacklogPause + (3 << 20));
}

TEST_F(LinkRpcTest, ACapabilityEndsTheLink) {
  Connect();
  auto request = remote().echoRequest();
  request.setOther(kj::heap<EchoServer>(at_client_.names, hanging_));
  Call(kj::mv(request));
  ExpectEnd("a capability");
}

TEST_F(LinkRpcTest, ACallThatWaitsForAnotherEndsTheLink) {
  Connect();
  Call(remote().hangRequest());
  Forge(2, 1);
  ExpectEnd("results of another call");
}

TEST_F(LinkRpcTest, AnIdThatIsInUseEndsTheLink) {
  Connect();
  Call(remote().hangRequest());
  Forge(1, 0);
  ExpectEnd("already in use");
}

TEST_F(LinkRpcTest, TheAcceptorCannotCallTheDialer) {
  Connect();
  Echo("");
  capnp::MallocMessageBuilder message;
  message.initRoot<capnp::rpc::Message>().initBootstrap();
  accepted_->Send(wire::KIND_RPC, message);
  Settle();
  EXPECT_THAT(at_client_.detail, HasSubstr("not for a caller"));
}

}  // namespace
}  // namespace troupe
