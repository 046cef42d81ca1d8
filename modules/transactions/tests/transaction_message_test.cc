// Tests of the messages of transactions: they are read back as written, and malformed ones are
// refused.
#include "troupe/transactions/protocol/transaction_message.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <algorithm>

#include "troupe/rpc/status.h"
#include "troupe/transactions/transaction.capnp.h"

namespace troupe {
namespace {

using ::testing::HasSubstr;

TransactedCall SomeCall() {
  return {{{1, 2}, 3, absl::Seconds(4), {5, "first"}, {6, 7}}, 8, 9, EmptyResults()};
}
kj::Own<InboundCall> Inbound(Payload params, std::optional<CallOutcome>& out) {
  CallHeader header{.actor = {5, "first"},
                    .interface_id = kActivationInterface,
                    .method_id = kTransactedMethod,
                    .id = ClientCall{{3, 3}, 1}};
  return kj::heap<InboundCall>(std::move(header), std::move(params), absl::InfiniteFuture(),
                               [&out](CallOutcome&& outcome) { out.emplace(std::move(outcome)); });
}
std::string ErrorIn(const std::optional<CallOutcome>& outcome) {
  return outcome && outcome->error() != nullptr ? Words(*outcome->error()) : "no error";
}

TEST(TransactionMessage, CarriesACallWithWhatItSaysOfItsTransaction) {
  const auto got = DecodeTransactedCall(Encode(SomeCall()));
  EXPECT_EQ(got.stamp.id, (Id128{1, 2}));
  EXPECT_EQ(got.stamp.age, 3);
  EXPECT_EQ(got.stamp.limit, absl::Seconds(4));
  EXPECT_EQ(got.stamp.decider, (ActorId{5, "first"}));
  EXPECT_EQ(got.stamp.grant, (Grant{6, 7}));
  EXPECT_EQ(got.interface_id, 8u);
  EXPECT_EQ(got.method_id, 9u);
  EXPECT_EQ(got.params.words().asBytes(), EmptyResults().words().asBytes());
}

TEST(TransactionMessage, BoundsTheLimitOfAHold) {
  auto call = SomeCall();
  call.stamp.limit = absl::Hours(1);
  EXPECT_EQ(DecodeTransactedCall(Encode(call)).stamp.limit, kLockLimitMax);
}

TEST(TransactionMessage, CarriesEachAnswer) {
  auto done = DecodeTransactedAnswer(Encode({TransactedAnswer::Done{{6, 7}, EmptyResults()}}));
  EXPECT_EQ(std::get<TransactedAnswer::Done>(done.body).grant, (Grant{6, 7}));
  EXPECT_TRUE(std::holds_alternative<Payload>(std::get<TransactedAnswer::Done>(done.body).outcome));
  auto failed = DecodeTransactedAnswer(Encode({TransactedAnswer::Done{{6, 7}, Overloaded("no")}}));
  const auto& outcome = std::get<TransactedAnswer::Done>(failed.body).outcome;
  EXPECT_EQ(Words(std::get<kj::Exception>(outcome)), "no");
  auto conflict = DecodeTransactedAnswer(Encode({TransactedAnswer::Conflict{"him"}}));
  EXPECT_EQ(std::get<TransactedAnswer::Conflict>(conflict.body).holder, "him");
  auto gone = DecodeTransactedAnswer(Encode({TransactedAnswer::Gone{"of him"}}));
  EXPECT_EQ(std::get<TransactedAnswer::Gone>(gone.body).hold, "of him");
}

TEST(TransactionMessage, CarriesTheOutcome) {
  const auto commit = DecodeCommitRequest(Encode({{1, 2}, {3, 4}, {{{5, "b"}, {6, 7}}}}));
  EXPECT_EQ(commit.id, (Id128{1, 2}));
  EXPECT_EQ(commit.grant, (Grant{3, 4}));
  ASSERT_EQ(commit.others.size(), 1u);
  EXPECT_EQ(commit.others[0].actor, (ActorId{5, "b"}));
  EXPECT_EQ(commit.others[0].grant, (Grant{6, 7}));
  EXPECT_EQ(DecodeCommitReply(Encode(CommitReply{false, "why"})).trouble, "why");
  EXPECT_EQ(DecodeLockName(Encode(LockName{{1, 2}, {3, 4}})).grant, (Grant{3, 4}));
}

TEST(TransactionMessage, RefusesMoreParticipantsThanThereMayBe) {
  CommitRequest request{{1, 2}, {3, 4}, {}};
  request.others.resize(kParticipantsMax + 1, {{5, "b"}, {6, 7}});
  EXPECT_ANY_THROW(DecodeCommitRequest(Encode(request)));
}

TEST(TransactionMessage, IsUnwrappedToTheCallWithinAndAnsweredAsTheOneThatCame) {
  std::optional<CallOutcome> out;
  auto inner = UnwrapTransacted(Inbound(Encode(SomeCall()), out));
  ASSERT_NE(inner.get(), nullptr);
  EXPECT_EQ(inner->header().interface_id, 8u);
  EXPECT_EQ(inner->header().method_id, 9u);
  ASSERT_NE(inner->header().claim, nullptr);
  EXPECT_EQ(StampOf(*inner->header().claim).grant, (Grant{6, 7}));
  inner->Finish(EmptyResults());
  ASSERT_TRUE(out.has_value());
  EXPECT_NE(out->results(), nullptr);
}

TEST(TransactionMessage, ThatIsMalformedIsAnsweredSo) {
  auto nameless = SomeCall();
  nameless.stamp.id = {};
  auto torn = SomeCall();
  auto words = kj::heapArray<capnp::word>(1);
  std::fill_n(words.asBytes().begin(), sizeof(capnp::word), kj::byte{0x7f});
  torn.params = Payload::Own(kj::mv(words));
  for (const auto& call : {nameless, torn}) {
    std::optional<CallOutcome> out;
    EXPECT_EQ(UnwrapTransacted(Inbound(Encode(call), out)).get(), nullptr);
    EXPECT_THAT(ErrorIn(out), HasSubstr("a call of a transaction could not be read: "));
  }
}

}  // namespace
}  // namespace troupe
