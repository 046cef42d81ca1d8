#include "troupe/actors/channels/client_calls.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "mutating.h"
#include "troupe/actors/calls/argument_hash.h"
#include "troupe/actors/calls/caller_address.h"
#include "troupe/actors/calls/proxied_call.h"
#include "troupe/actors/calls/session_call.h"
#include "troupe/actors/credentials.h"
#include "troupe/membership/map/cluster_state.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/sim_world.h"

namespace troupe {
namespace {

class ClientCallsTest : public ::testing::Test, private ClientCalls::Owner, private Clock {
 protected:
  ClientCallsTest() { FailOver(); }
  ~ClientCallsTest() noexcept override {}

  // The next primary has another clock.
  void FailOver() {
    if (log_) {
      log_->Write(
          [this](const ActorId& row, ActorChange&& change) {
            change.removed ? (void)rows_.erase(row) : (void)(rows_[row] += change.appended);
          },
          now_);
    }
    now_ -= absl::Hours(100);
    calls_.reset();
    log_.emplace(0, 1);
    calls_.emplace(static_cast<Clock&>(*this), *log_, quotas_, static_cast<Owner&>(*this));
    stored_ = log_->Load({rows_.begin(), rows_.end()}, now_).letters;
    for (HeldLetter* stored : stored_) calls_->Load(*stored);
    calls_->LoadSenders();
  }
  void Pass(absl::Duration time) {
    for (const absl::Time end = now_ + time; now_ < end;) calls_->Expire(now_ += absl::Seconds(1));
  }
  // Returns "ran", "open", "stored", "sent back" or an error.
  std::string Send(Sending sending, CallHeader header = {}) {
    if (sending.number == 0) sending.number = ++sendings_;
    header.sending = std::move(sending);
    std::string& out = last_outcome_;
    auto call = kj::heap<InboundCall>(
        header, EmptyResults(), now_ + kDeadlineDefault, [&out](CallOutcome&& got) {
          const auto* error = got.error();
          out = error ? Words(*error) : got.moved() != nullptr ? "sent back" : "stored";
        });
    if (!calls_->Admit(call, ClientCalls::Effect::kOnce)) return std::exchange(out, "");
    if (keeps_open_) {
      open_.push_back(kj::mv(call));
      return "open";
    }
    if (std::exchange(sends_next_back_, false)) {
      call->Finish(Moved());
      return out;
    }
    CallOutcome results = EmptyResults();
    calls_->Store(call->header(), results, idempotency_ttl_);
    call->Finish(std::move(results));
    return "ran";
  }
  // The call stays open until the test ends.
  bool Reopen(Sending sending, CallHeader header = {}) {
    header.sending = std::move(sending);
    return calls_->Reopen(*open_.emplace_back(kj::heap<InboundCall>(
        header, EmptyResults(), now_ + kDeadlineDefault, [](CallOutcome&&) {})));
  }
  std::string SendKey(uint64_t key, const char* token = "ann", uint16_t method = 0) {
    return Send({.sequence = sendings_ + 1, .first_open = sendings_ + 1},
                {.actor = {},
                 .method_id = method,
                 .id = ClientCall{{key, key}, kChosenId},
                 .metadata = {{kAuthorization, token}}});
  }

  absl::Duration idempotency_ttl_ = absl::Hours(1);
  bool sends_next_back_ = false;     // After it was admitted.
  std::vector<HeldLetter*> stored_;  // At the last failover.
  bool keeps_open_ = false;
  std::string last_outcome_;
  absl::Time now_;
  uint64_t sendings_ = 100;
  SimWorld world_{1};
  MemoryBudget budget_{world_.AddMachine("a"), 256 << 20, 1};
  AnswerQuotas quotas_{budget_};
  std::map<ActorId, std::string> rows_;
  std::optional<ChannelLog> log_;
  std::optional<ClientCalls> calls_;
  std::vector<kj::Own<InboundCall>> open_;
  ClusterState map_;

 private:
  bool serves() const override { return true; }
  const ClusterState& map() const override { return map_; }
  std::string Describe(const InboundCall&) const override { return "the call"; }
  absl::Time Now() const override { return now_; }
  absl::Time WallNow() const override { return now_; }
};

TEST_F(ClientCallsTest, ARefusedCallDoesNotRunBehindOneWithAKeyAfterAFailover) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kKeyWithoutPlace, without);
    const Id128 client{1, without};
    const Sending first{.sender = client, .sequence = 1, .lane = 1, .first_open = 1};
    const Sending second{
        .sender = client, .sequence = 2, .lane = 1, .previous = 1, .first_open = 1};
    const CallHeader keyed{.actor = {}, .id = ClientCall{client, kChosenId}};
    keeps_open_ = true;
    EXPECT_EQ(Send(first), "open");
    std::exchange(open_, {}).at(0)->Finish(Overloaded("refused, and the client does not hear it"));
    keeps_open_ = false;
    EXPECT_EQ(Send(second, keyed), "ran");
    FailOver();
    EXPECT_THAT(Send(first),
                ::testing::HasSubstr(without ? "ran" : "a later call of its caller has begun"));
    EXPECT_EQ(Send(second, keyed), "stored");
  }
}

TEST_F(ClientCallsTest, ALateSendingOfAnAnsweredCallDoesNotRun) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kLateSendingTaken, without);
    const Id128 client{1, without};
    EXPECT_EQ(Send({.sender = client, .number = 2, .sequence = 1}), "ran");
    EXPECT_EQ(Send({.sender = client, .number = 3, .sequence = 2, .lane = 2, .first_open = 2}),
              "ran");
    FailOver();
    EXPECT_EQ(Send({.sender = client, .number = 1, .sequence = 1}), without ? "ran" : "sent back");
    EXPECT_EQ(Send({.sender = client, .number = 4, .sequence = 2, .lane = 2}), "stored");
  }
}

TEST_F(ClientCallsTest, ACallWaitsForTheOneBeforeItButNotForOtherLanes) {
  EXPECT_EQ(Send({.sequence = 2, .previous = 1}), "sent back");
  EXPECT_EQ(Send({.sequence = 3, .lane = 2}), "ran");
  EXPECT_EQ(Send({.sequence = 1}), "ran");
  EXPECT_EQ(Send({.sequence = 2, .previous = 1}), "ran");
}

TEST_F(ClientCallsTest, NoCallPassesOneThatWasAdmittedAndThenSentBack) {
  sends_next_back_ = true;
  EXPECT_EQ(Send({.sequence = 1}), "sent back");
  EXPECT_EQ(Send({.sequence = 2, .previous = 1}), "sent back");
  EXPECT_EQ(Send({.sequence = 1}), "ran");
}

TEST_F(ClientCallsTest, OneSlowCallDoesNotPinTheAnswersOfLaterOnes) {
  for (uint64_t i = 2; i < 1000; ++i) Send({.sequence = i, .first_open = 1, .ended = {i - 1}});
  FailOver();
  EXPECT_EQ(stored_.size(), 1u);
}

TEST_F(ClientCallsTest, AClientThatHasGoneIsForgottenAfterItsDeadlines) {
  Send({.sequence = 1});
  Pass(2 * kDeadlineDefault);
  EXPECT_EQ(Send({.sequence = 1}), "stored");
  Pass(absl::Minutes(1));
  FailOver();
  EXPECT_THAT(stored_, ::testing::IsEmpty());
}

TEST_F(ClientCallsTest, ANewPrimaryKeepsAnswersForTheLongestDeadline) {
  Send({.sequence = 1});
  FailOver();
  Pass(kDeadlineMax);
  EXPECT_EQ(Send({.sequence = 1}), "stored");
}

TEST_F(ClientCallsTest, AKeyLastsItsTimeThroughFailovers) {
  EXPECT_EQ(SendKey(1), "ran");
  for (uint64_t i = 2; i <= 3; ++i) {
    Pass(absl::Minutes(29));
    SendKey(i);
    FailOver();
  }
  EXPECT_EQ(SendKey(1), "stored");
  EXPECT_THAT(SendKey(1, "ann", 5), ::testing::HasSubstr("RetryMismatch"));
  EXPECT_EQ(SendKey(1, "bob"), "ran");
  Pass(absl::Minutes(3));
  EXPECT_EQ(SendKey(1), "ran");
}

TEST_F(ClientCallsTest, AKeyOfFormatLevelOneIsRecognizedAfterTheLevelHasRisen) {
  map_.format_level = 1;
  EXPECT_EQ(SendKey(1), "ran");
  FailOver();
  EXPECT_EQ(stored_.at(0)->note<StoredNote>().lane_or_checksum, ArgumentHash(0, 0, EmptyResults()));
  map_.format_level = 2;
  EXPECT_EQ(SendKey(1), "stored");
  EXPECT_THAT(SendKey(1, "ann", 5), ::testing::HasSubstr("RetryMismatch"));
}

TEST_F(ClientCallsTest, AShortLivedKeyStaysWhileItsCallMayArriveAgain) {
  idempotency_ttl_ = absl::Seconds(5);
  for (const bool proxied : {false, true}) {
    const Id128 client{1, proxied};
    const uint64_t step = proxied ? uint64_t{1} << kProxyShift : 1;
    const CallHeader keyed{.actor = {}, .id = ClientCall{client, kChosenId}};
    EXPECT_EQ(Send({.sender = client, .number = step, .sequence = 1}, keyed), "ran");
    Pass(kDeadlineDefault + absl::Seconds(25));
    EXPECT_EQ(Send({.sender = client, .number = 2 * step, .sequence = 1}, keyed), "stored");
  }
}

class SessionCallsTest : public ClientCallsTest {
 protected:
  static CallHeader HeaderOf(uint64_t number, uint64_t oldest, const char* token, uint64_t key) {
    CallHeader header{.actor = {},
                      .id = ClientCall{{key, number}, kChosenId},
                      .metadata = {{kAuthorization, token}}};
    ProxyForSession({.session = 7, .number = number, .oldest = oldest}, header);
    return header;
  }
  // Returns "conflict" if the session has ended the call, or has another with its number.
  std::string Call(uint64_t number, uint64_t oldest, const char* token = "ann", uint64_t key = 0) {
    const CallHeader header = HeaderOf(number, oldest, token, key);
    const std::string outcome = Send(header.sending, header);
    return outcome.starts_with("RetryMismatch") ? "conflict" : outcome;
  }
};

TEST_F(SessionCallsTest, CallsRunOnceInAnyOrder) {
  for (const uint64_t number : {3, 1, 2}) EXPECT_EQ(Call(number, 1), "ran");
  EXPECT_EQ(Call(5, 4), "ran");
  FailOver();
  EXPECT_EQ(Call(4, 1), "ran");
  EXPECT_EQ(Call(5, 1), "stored");
}

TEST_F(SessionCallsTest, AnEndedCallDoesNotRunAgainOnANewPrimary) {
  for (const bool without : MutationOffAndOn()) {
    const Mutating mutating(kLateSendingTaken, without);
    const char* const token = without ? "bob" : "ann";
    EXPECT_EQ(Call(1, 1, token), "ran");
    EXPECT_EQ(Call(2, 2, token), "ran");
    FailOver();
    EXPECT_EQ(Call(1, 1, token), without ? "ran" : "conflict");
  }
}

TEST_F(SessionCallsTest, KeepsOneAnswerHoweverManyCallsItMakes) {
  for (uint64_t number = 1; number < 100'000; ++number) ASSERT_EQ(Call(number, number), "ran");
  FailOver();
  EXPECT_EQ(stored_.size(), 1u);
}

TEST_F(SessionCallsTest, ANumberBelongsToOneKeyOfOnePrincipal) {
  EXPECT_EQ(Call(1, 1), "ran");
  FailOver();
  EXPECT_EQ(Call(1, 1, "ann", /*key=*/5), "conflict");
  EXPECT_EQ(Call(1, 1, "eve"), "ran");
  EXPECT_EQ(Call(9, 9, "eve"), "ran");
  EXPECT_EQ(Call(1, 1), "stored");
}

TEST_F(SessionCallsTest, IsForgottenWhenTheKeyOfItsLastCallWouldBe) {
  Call(1, 1);
  Call(2, 2);
  Pass(idempotency_ttl_ - absl::Seconds(1));
  EXPECT_EQ(Call(1, 1), "conflict");
  FailOver();
  Pass(absl::Minutes(10));
  EXPECT_EQ(Call(1, 1), "conflict");
  Pass(absl::Minutes(2));
  FailOver();
  EXPECT_THAT(stored_, ::testing::IsEmpty());
}

TEST_F(ClientCallsTest, AnInterruptedCallIsNotOpenedTwice) {
  const CallHeader keyed{.actor = {}, .id = ClientCall{{1, 1}, kChosenId}};
  EXPECT_TRUE(Reopen({.sequence = 1}));
  EXPECT_FALSE(Reopen({.sequence = 1}));
  EXPECT_TRUE(Reopen({.sequence = 2}, keyed));
  EXPECT_FALSE(Reopen({.sender = {9, 9}, .sequence = 1}, keyed));
}

TEST_F(ClientCallsTest, APrincipalBeyondItsQuotaKeepsItsKeysAndGetsNoNewOnes) {
  uint64_t keys = 0;
  while (keys < 100'000 && SendKey(keys) == "ran") ++keys;
  EXPECT_GT(keys, 50'000u);
  FailOver();
  EXPECT_THAT(SendKey(keys), ::testing::HasSubstr("have used up their answer quota"));
  EXPECT_EQ(SendKey(0), "stored");
  EXPECT_EQ(SendKey(keys, "bob"), "ran");
  Pass(absl::Minutes(61));
  EXPECT_EQ(SendKey(keys), "ran");
}

TEST_F(ClientCallsTest, OpenCallsWithKeysCountForTheQuota) {
  uint64_t keys = 0;
  while (keys < 40'000) ASSERT_EQ(SendKey(keys++), "ran");
  keeps_open_ = true;
  while (SendKey(keys) == "open") ASSERT_LT(++keys, 70'000u);
  open_.clear();
  EXPECT_EQ(SendKey(keys), "open");
}

TEST_F(ClientCallsTest, LargeResultsOfManyOpenCallsLeaveRoomForOthers) {
  keeps_open_ = true;
  for (const char* token : {"eve", "mallory"}) {
    for (uint64_t i = 1; i <= 2000; ++i) {
      ASSERT_EQ(SendKey(i, token), "open");
      ASSERT_EQ(Send({.sender = {1, i << 8 | token[0]}, .sequence = 1},
                     {.actor = {}, .metadata = {{kAuthorization, token}}}),
                "open");
    }
  }
  const CallOutcome results = Payload::Own(CopyWords(std::string(60'000, '\0')));
  for (const auto& call : open_) calls_->Store(call->header(), results, idempotency_ttl_);
  EXPECT_EQ(Send({.sender = {9, 9}, .sequence = 1}), "open");
  EXPECT_EQ(
      Send({.sender = {9, 9}, .sequence = 2}, {.actor = {}, .id = ClientCall{{1, 1}, kChosenId}}),
      "open");
}

TEST_F(ClientCallsTest, WhatOnePrincipalHasStoredElsewhereLeavesRoomForOthers) {
  size_t inherited = 0;
  quotas_.Charge({AnswerQuotas::Use::kKeys, 7}, inherited, 3 * budget_.AnswerQuotaBytes());
  for (uint64_t key = 0; key < 5000; ++key) ASSERT_EQ(SendKey(key), "ran");
}

TEST_F(ClientCallsTest, AHundredGreedyPrincipalsLeaveRoomAndAllTogetherAreBounded) {
  uint64_t keys = 0;
  for (int user = 0; user < 5000; ++user) {
    const uint64_t before = keys;
    while (SendKey(keys, std::to_string(user).c_str()) == "ran") ASSERT_LT(++keys, 100'000u);
    ASSERT_TRUE(user > 100 || keys > before + 30) << user;
  }
  EXPECT_EQ(Send({.sender = {9, 9}, .sequence = 1}), "ran");
}

TEST_F(ClientCallsTest, AnonymousUsersPayByAddressAndLeaveRoomForUsers) {
  uint64_t keys = 0, sequence = 0;
  const auto send = [&](uint64_t key, int address) {
    ++sequence;
    return Send({.sender = {kWorkerSender, 7}, .sequence = sequence, .first_open = sequence},
                {.actor = {},
                 .id = ClientCall{{key, key}, kChosenId},
                 .metadata = {{kUser, "anonymous"}, {kCallerAddress, std::to_string(address)}}});
  };
  for (int address = 0; address < 5000; ++address) {
    const uint64_t before = keys;
    while (send(keys, address) == "ran") ASSERT_LT(++keys, 100'000u);
    ASSERT_TRUE(address > 500 || keys > before) << address;
  }
  EXPECT_EQ(send(0, 1), "stored") << "a retry from another address";
  for (int user = 0; user < 5000; ++user)
    ASSERT_EQ(SendKey(0, std::to_string(user).c_str()), "ran");
}

TEST_F(ClientCallsTest, ManySendersEvadeNoQuotaAndStopNobodyElse) {
  const auto send = [this](Id128 sender, uint64_t sequence, const char* token) {
    return Send({.sender = sender, .sequence = sequence},
                {.actor = {}, .metadata = {{kAuthorization, token}}}) == "ran";
  };
  EXPECT_TRUE(send({kWorkerSender, 0}, 1, "eve"));
  size_t answers = 0;
  for (uint64_t sequence = 1; sequence <= 3; ++sequence) {
    for (uint64_t sender = 1; sender <= 40'000; ++sender)
      answers += send({1, sender}, sequence, "eve");
  }
  EXPECT_LT(answers, 75'000u);
  for (uint64_t sequence = 2; sequence < 200; ++sequence) {
    ASSERT_TRUE(send({kWorkerSender, 0}, sequence, "ann"));
    ASSERT_TRUE(send({1, 50'000}, sequence, "ann"));
  }
}

// A search through all later calls would take more than a billion steps.
TEST_F(ClientCallsTest, CallsInFallingOrderAreCheapAndStillNoticeWhoHasOvertakenThem) {
  for (uint64_t i = 50'000; i > 9; --i) ASSERT_EQ(Send({.sequence = i, .lane = i}), "ran");
  EXPECT_THAT(Send({.sequence = 9, .lane = 30'000}), ::testing::HasSubstr("a later call"));
  EXPECT_EQ(Send({.sequence = 8, .lane = 30'000, .ended = {9, 30'000}}), "ran");
}

}  // namespace
}  // namespace troupe
