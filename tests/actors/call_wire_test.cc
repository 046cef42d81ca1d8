// Tests of the bytes of calls and answers.
#include "troupe/actors/calls/call_wire.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include <cstddef>
#include <random>

#include "absl/strings/escaping.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/rpc/frame_stream.h"
#include "troupe/rpc/status.h"
#include "troupe/rpc/words.h"

namespace troupe {
namespace {

using ::testing::ElementsAre;
using ::testing::HasSubstr;

std::string BytesOf(const CallHeader& header) { return BytesOfCall(1, header, absl::Seconds(1)); }

std::string FaultOf(std::string_view bytes) {
  KJ_IF_MAYBE (e, kj::runCatchingExceptions([&] { CallReader(bytes).ReadHeader(); }))
    return Words(*e);
  return "none";
}

// A call with all parts. Its bytes end with a key, and need no padding.
CallHeader FullCall() {
  return {.actor = {1, "key"},
          .interface_id = 2,
          .method_id = 3,
          .id = ActorCall{{4, "caller"}, {5, 6}, true, false, 7, 8, 9},
          .chain = {{{10, ""}, 11, true}, {{12, "inner"}, 13, false}},
          .sending = {{14, 15}, 1, 16, 17, 18, 19, {20, 21}, 22},
          .metadata = {{"user", "ann"}, {"z", std::string_view("\0\xff", 2)}},
          .by_actor = true,
          .patience = wire::Patience::FAIL_FAST};
}

TEST(CallWire, AClientsCallIsAHeadAndItsKey) {
  const CallHeader header{.actor = {0xa1, "key"},
                          .interface_id = 0xa2,
                          .method_id = 0xa3,
                          .id = ClientCall{{0xb1, 0xb2}, 0xb3},
                          .sending = {{0xb1, 0xb2}, 0, 0xb3, 0xb4, 0xb5, 0xb6, {}, 0xb7},
                          .only_reads = true,
                          .patience = wire::Patience::HAS_WAITED};
  const std::string bytes = BytesOfCall(0xc1, header, absl::Milliseconds(0x1234));
  EXPECT_EQ(absl::BytesToHexString(bytes),
            "0c01a30034120000c100000000000000a100000000000000a200000000000000"
            "b100000000000000b200000000000000b300000000000000b400000000000000"
            "b500000000000000b600000000000000b7000000000000000000030000000008"
            "6b65790000000000");
  const CallHeader read = CallReader(bytes).ReadHeader();
  EXPECT_EQ(std::get<ClientCall>(read.id).client, (Id128{0xb1, 0xb2}));
  EXPECT_EQ(std::get<ClientCall>(read.id).sequence, 0xb3u);
  EXPECT_TRUE(read.only_reads && !read.by_actor && read.metadata.empty());
}

TEST(CallWire, AllPartsOfACallArrive) {
  const std::string bytes = BytesOfCall(23, FullCall(), absl::Milliseconds(24));
  const CallReader reader(bytes);
  EXPECT_EQ(reader.number(), 23u);
  EXPECT_EQ(reader.time_left(), absl::Milliseconds(24));
  const CallHeader read = reader.ReadHeader();
  EXPECT_EQ(read.actor, (ActorId{1, "key"}));
  EXPECT_EQ(std::tuple(read.interface_id, read.method_id), std::tuple(2u, 3));
  const auto& id = std::get<ActorCall>(read.id);
  EXPECT_EQ(std::tuple(id.caller, id.id, id.told, id.unattended, id.era, id.number, id.relay),
            std::tuple(ActorId{4, "caller"}, Id128{5, 6}, true, false, 7u, 8u, 9u));
  ASSERT_EQ(read.chain.size(), 2u);
  EXPECT_EQ(std::tuple(read.chain[0].actor, read.chain[0].turn, read.chain[0].has_effects),
            std::tuple(ActorId{10, ""}, 11u, true));
  EXPECT_EQ(std::tuple(read.chain[1].actor, read.chain[1].turn, read.chain[1].has_effects),
            std::tuple(ActorId{12, "inner"}, 13u, false));
  const Sending& s = read.sending;
  EXPECT_EQ(std::tuple(s.sender, s.number, s.sequence, s.lane, s.previous, s.first_open, s.lineage),
            std::tuple(Id128{14, 15}, 23u, 16u, 17u, 18u, 19u, 22u));
  EXPECT_THAT(s.ended, ElementsAre(20, 21));
  EXPECT_EQ(read.metadata, FullCall().metadata);
  EXPECT_TRUE(read.by_actor && !read.only_reads);
  EXPECT_EQ(read.patience, wire::Patience::FAIL_FAST);
}

TEST(CallWire, AnIdempotencyKeyArrivesBesideTheSender) {
  const std::string bytes =
      BytesOf({.actor = {}, .id = ClientCall{{1, 2}, kChosenId}, .sending = {{3, 4}, 1, 5}});
  const CallHeader read = CallReader(bytes).ReadHeader();
  EXPECT_TRUE(HasKey(read.id));
  EXPECT_EQ(std::get<ClientCall>(read.id).client, (Id128{1, 2}));
  EXPECT_EQ(read.sending.sender, (Id128{3, 4}));
}

TEST(CallWire, TheTimeLeftIsNeitherNegativeNorAboveTheLimit) {
  const auto sent = [](absl::Duration left) {
    return CallReader(BytesOfCall(1, {}, left)).time_left();
  };
  EXPECT_EQ(sent(-absl::Seconds(1)), absl::ZeroDuration());
  EXPECT_EQ(sent(absl::InfiniteDuration()), kDeadlineMax);
}

TEST(CallWire, AReaderSkipsWhatALaterVersionHasAdded) {
  const std::string known = BytesOf(FullCall());
  std::string later = known + "new part";
  later.insert(sizeof(CallHead), "a further field.");
  later[offsetof(CallHead, head_words)] += 2;
  later[offsetof(CallHead, flags)] |= 0x40;
  EXPECT_EQ(BytesOf(CallReader(later).ReadHeader()), known);
}

TEST(CallWire, ACallThatIsCutAnywhereIsRefused) {
  const std::string bytes = BytesOf(FullCall());
  ASSERT_TRUE(bytes.ends_with("inner"));
  for (size_t size = 0; size < bytes.size(); ++size)
    EXPECT_THAT(FaultOf(bytes.substr(0, size)), HasSubstr("ends too early")) << size;
}

TEST(CallWire, AHeadWithAWrongLengthOrPatienceIsRefused) {
  const auto with = [](size_t offset, uint8_t value) {
    std::string bytes = BytesOf({});
    bytes[offset] = static_cast<char>(value);
    return FaultOf(bytes);
  };
  EXPECT_THAT(with(offsetof(CallHead, head_words), 11), HasSubstr("is too short"));
  EXPECT_THAT(with(offsetof(CallHead, head_words), 13), HasSubstr("ends too early"));
  EXPECT_THAT(with(offsetof(CallHead, patience), 4), HasSubstr("unknown patience"));
}

TEST(CallWire, EachLimitIsReachedButNotExceeded) {
  const auto check = [](size_t limit, const char* fault, auto set) {
    for (const size_t size : {limit, limit + 1, size_t{1} << 16}) {
      CallHeader header;
      set(header, size);
      EXPECT_THAT(FaultOf(BytesOf(header)), HasSubstr(size == limit ? "none" : fault)) << size;
    }
  };
  const char* const long_key = "key is too long";
  check(kKeyBytesMax, long_key, [](CallHeader& call, size_t n) { call.actor.key.resize(n); });
  check(kKeyBytesMax, long_key, [](CallHeader& call, size_t n) {
    call.id = ActorCall{{1, std::string(n, 'k')}};
  });
  check(kKeyBytesMax, long_key, [](CallHeader& call, size_t n) {
    call.chain = {{{1, std::string(n, 'k')}}};
  });
  check(kChainMax, "the chain", [](CallHeader& call, size_t n) { call.chain.resize(n); });
  check(kEndedCallsMax, "too many calls",
        [](CallHeader& call, size_t n) { call.sending.ended.resize(n); });
}

TEST(CallWire, MetadataIsBoundedEvenIfItRepeatsAKey) {
  const auto with = [](size_t entries, const std::string& key, const std::string& value) {
    std::string bytes = BytesOf({});
    for (size_t i = 0; i < entries; ++i) {
      AppendFlat(static_cast<uint16_t>(key.size()), bytes);
      AppendFlat(static_cast<uint16_t>(value.size()), bytes);
      bytes += key + value;
    }
    const auto size = static_cast<uint16_t>(bytes.size() - sizeof(CallHead));
    std::memcpy(&bytes[offsetof(CallHead, metadata_bytes)], &size, sizeof size);
    return FaultOf(bytes);
  };
  EXPECT_EQ(with(kMetadataMax, "k", "v"), "none");
  EXPECT_THAT(with(kMetadataMax + 1, "k", "v"), HasSubstr("more than 16 entries"));
  EXPECT_THAT(with(1, "", "v"), HasSubstr("a key has 0 bytes"));
  EXPECT_THAT(with(1, "k", std::string(kCallMetadataBytesMax, 'v')), HasSubstr("at most 4096"));
  EXPECT_THAT(with(2, "k", std::string(4000, 'v')), HasSubstr("metadata is too large"));
}

TEST(CallWire, CallsWithEqualMetadataShareIt) {
  LastMetadata last;
  const auto read = [&](const CallMetadata& metadata) {
    return CallReader(BytesOf({.actor = {}, .metadata = metadata})).ReadHeader(last).metadata;
  };
  const CallMetadata first = read({{"user", "ann"}}), second = read({{"user", "ann"}});
  EXPECT_EQ(&first.entries(), &second.entries());
  EXPECT_TRUE(read({}).empty());
  EXPECT_EQ(read({{"user", "bob"}}).Find("user"), "bob");
}

TEST(CallWire, DamagedBytesAreRefusedOrReadAsSomeCall) {
  std::mt19937 random(1);
  int accepted = 0;
  for (int i = 0; i < 5000; ++i) {
    std::string bytes = BytesOf(FullCall());
    for (int j = 0; j < 3; ++j) bytes[random() % bytes.size()] = static_cast<char>(random());
    if (FaultOf(bytes) != "none") continue;
    ++accepted;
    const std::string again = BytesOf(CallReader(bytes).ReadHeader());
    ASSERT_EQ(BytesOf(CallReader(again).ReadHeader()), again);
  }
  EXPECT_THAT(accepted, ::testing::AllOf(::testing::Gt(0), ::testing::Lt(5000)));
}

// Returns the number and the results of an answer frame with these bytes, or why it is refused.
std::string AnswerIn(const std::string& header_hex, std::string_view payload) {
  const auto header = CopyWords(std::string_view(absl::HexStringToBytes(header_hex)));
  const auto words = CopyWords(payload);
  const std::shared_ptr<const void> buffer;
  try {
    const auto [number, outcome] = ReadAnswer(Frame(wire::KIND_ANSWER, {}, buffer, header, words));
    return std::to_string(number) + " " + std::string(outcome.results()->bytes());
  } catch (const kj::Exception& error) {
    return Words(error);
  }
}

TEST(CallWire, AnAnswerWithResultsIsANumberAndTheBytes) {
  EXPECT_EQ(AnswerIn("02000000000000000700000000000000", "results."), "7 results.");
  EXPECT_EQ(AnswerIn("03000000000000000700000000000000ffffffffffffffff", "results."), "7 results.");
}

TEST(CallWire, AMalformedAnswerIsRefused) {
  EXPECT_THAT(AnswerIn("0200000000000000", ""), HasSubstr("ends too early"));
  EXPECT_THAT(AnswerIn("01000000000000000700000000000000", ""), HasSubstr("is too short"));
  EXPECT_THAT(AnswerIn("02020000000000000700000000000000", ""), HasSubstr("unknown outcome"));
  EXPECT_THAT(AnswerIn("02010000000000000700000000000000", "no error"), HasSubstr("segments"));
}

}  // namespace
}  // namespace troupe
