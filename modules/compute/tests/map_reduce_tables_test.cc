// The parts of MapReduce that do no I/O: keys, tables, splits and bounds.
#include <algorithm>
#include <limits>
#include <map>
#include <random>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "troupe/compute/map_reduce/splits.h"
#include "troupe/compute/map_reduce_job.h"
#include "troupe/runtime/fail.h"

namespace troupe::map_reduce::tables_test {

using internal::EncodedKey;
using testing::HasSubstr;

constexpr internal::TaskMemory kPlenty{1 << 30};

std::string ErrorOf(const std::function<void()>& work) {
  try {
    work();
  } catch (const kj::Exception& error) {
    return Words(error);
  }
  return "no error";
}

// Keys with long common beginnings, zero bytes and high bytes, and many repetitions.
std::string AwkwardKey(std::mt19937_64& random) {
  std::string key(random() % 4 * 6, 'p');
  for (size_t more = random() % 7; more > 0; --more) key += "\0a\xff"[random() % 3];
  return key;
}

template <typename Key>
void ExpectRising(std::vector<Key> keys) {
  for (size_t i = 0; i < keys.size(); ++i) {
    EXPECT_TRUE(EncodedKey<Key>::Decode(EncodedKey<Key>(keys[i]).bytes()) == keys[i]) << i;
    if (i == 0) continue;
    EXPECT_LT(EncodedKey<Key>(keys[i - 1]).bytes(), EncodedKey<Key>(keys[i]).bytes()) << i;
  }
}

TEST(MapReducePairs, KeepTheirFormat) {
  const std::string key(127, 'k'), value(300, 'v');
  std::string bytes;
  internal::AppendPair(bytes, key, value);
  EXPECT_EQ(bytes, "\x7f\xac\x02" + key + value);

  bytes += "next";
  std::string_view rest = bytes;
  const internal::RawPair pair = internal::TakePair(rest);
  EXPECT_EQ(pair.key, key);
  EXPECT_EQ(pair.value, value);
  EXPECT_EQ(rest, "next");
}

TEST(MapReducePairs, AreRefusedIfIncomplete) {
  const std::string endless(11, '\x80');
  for (std::string_view bad : {"", "\x01", "\x01\x80", "\x01\x01k", "\x02\x01k", endless.c_str()})
    EXPECT_THAT(ErrorOf([&] { internal::TakePair(bad); }), HasSubstr("no pairs"));
}

TEST(MapReduceKeys, NumbersSortByTheirValues) {
  enum class Sign : int8_t { kMinus = -1, kZero, kPlus };
  constexpr double kInfinity = std::numeric_limits<double>::infinity();
  ExpectRising<uint64_t>({0, 1, 255, 256, UINT64_MAX});
  ExpectRising<int32_t>({INT32_MIN, -256, -1, 0, 1, 256, INT32_MAX});
  ExpectRising<double>({-kInfinity, -2.5, -1e-300, 0, 1e-300, 2.5, kInfinity});
  ExpectRising<float>({-2.5, -1, 0, 1, 2.5});
  ExpectRising<bool>({false, true});
  ExpectRising<Sign>({Sign::kMinus, Sign::kZero, Sign::kPlus});
  ExpectRising<std::array<int16_t, 2>>({{-1, 300}, {0, -1}, {0, 256}, {256, 0}});
  ExpectRising<std::array<char, 2>>({{'a', 'z'}, {'b', 'a'}, {'\xff', 'a'}});
  EXPECT_EQ(EncodedKey<double>(-0.0).bytes(), EncodedKey<double>(0.0).bytes());
}

TEST(MapReduceKeys, PairsThatAreCutOffAreRefused) {
  std::string bytes;
  internal::AppendPair(bytes, std::string(200, 'k'), "value");
  for (size_t size = 1; size < bytes.size(); ++size) {
    const Pairs<std::string, std::string> pairs(bytes.substr(0, size));
    EXPECT_THAT(ErrorOf([&] { pairs.begin(); }), HasSubstr("no pairs"));
  }
  EXPECT_THAT(ErrorOf([&] { *Pairs<int, std::string>(bytes).begin(); }), HasSubstr("no pairs"));
}

TEST(MapReduceTables, EachKeyKeepsItsNumber) {
  std::mt19937_64 random(1);
  internal::KeyTable table;
  std::map<std::string, size_t> numbers;
  for (int i = 0; i < 50000; ++i) {
    const std::string key = AwkwardKey(random);
    const size_t number = numbers.emplace(key, numbers.size()).first->second;
    ASSERT_EQ(table.NumberOf(internal::KeyDigest(key), key), number);
    ASSERT_EQ(table.key(number), key);
  }
}

TEST(MapReduceTables, SortingKeepsTheOrderOfEqualKeys) {
  std::mt19937_64 random(2);
  std::vector<std::pair<std::string, std::string>> expected;
  std::string pairs;
  while (expected.size() < 30000) {
    expected.emplace_back(AwkwardKey(random), std::to_string(expected.size()));
    internal::AppendPair(pairs, expected.back().first, expected.back().second);
  }
  const internal::SortedPairs sorted(pairs);
  std::ranges::stable_sort(
      expected, {}, [](const auto& pair) -> auto& { return pair.first; });
  ASSERT_EQ(sorted.size(), expected.size());
  for (size_t i = 0; i < sorted.size(); ++i) ASSERT_EQ(sorted[i].value, expected[i].second);
}

TEST(MapReduceTables, BoundsChooseThePart) {
  std::mt19937_64 random(3);
  for (size_t count : {0, 1, 3, 4, 50}) {
    std::vector<std::string> bounds(count);
    for (std::string& bound : bounds) bound = AwkwardKey(random);
    std::ranges::sort(bounds);
    const internal::PartWriter writer(count + 1, bounds, kPlenty, nullptr);
    for (int i = 0; i < 1000; ++i) {
      const std::string key = AwkwardKey(random);
      ASSERT_EQ(writer.PartOf(key), size_t(std::ranges::upper_bound(bounds, key) - bounds.begin()));
    }
  }
}

TEST(MapReduceTables, TheHashSpreadsRegularKeys) {
  const internal::PartWriter writer(16, std::nullopt, kPlenty, nullptr);
  std::vector<int> keys(16);
  for (uint64_t i = 0; i < 16000; ++i) ++keys[writer.PartOf(EncodedKey<uint64_t>(i << 8).bytes())];
  EXPECT_THAT(keys, testing::Each(testing::AllOf(testing::Gt(850), testing::Lt(1150))));
}

TEST(MapReduceTables, AWriterRefusesAHugePairAndAWrongPart) {
  internal::PartWriter writer(2, {}, {8000}, nullptr);
  EXPECT_EQ(ErrorOf([&] { writer.Add(0, "", std::string(2000, 'x')); }),
            "more than 1000 bytes for one pair: raise task_bytes_max, which is 8000");
  EXPECT_THAT(ErrorOf([&] { writer.Add(2, "", ""); }),
              HasSubstr("PartOf() returned 2, but the parts are 0 to 1"));
}

TEST(MapReduceSplits, EachLineIsInExactlyOneSplit) {
  const std::map<std::string, std::string> texts = {
      {"a", "one\n\n\ntwo\n" + std::string(3000, 'x') + "\nno end"}, {"b", ""}, {"c", "\nthree\n"}};
  std::vector<Piece> inputs;
  std::vector<std::string> expected;
  for (const auto& [name, text] : texts) {
    inputs.push_back({.name = name, .input_bytes = text.size()});
    for (std::string_view line : Lines(text)) expected.emplace_back(line);
  }
  ASSERT_EQ(expected.size(), 8);
  for (uint64_t split_bytes : {1, 2, 3, 4, 5, 7, 10, 1000, 3011, 3017, 5000}) {
    std::vector<std::string> lines;
    for (const Split& split : CutIntoSplits(inputs, split_bytes, 0)) {
      for (const Piece& piece : DecodePieces(EncodePieces(split))) {
        const SharedBytes bytes = ReadPiece(piece, 0, 4000, [&](uint64_t offset, uint64_t size) {
          return texts.at(piece.name).substr(offset, size);
        });
        for (std::string_view line : Lines(bytes.text())) lines.emplace_back(line);
      }
    }
    EXPECT_EQ(lines, expected) << split_bytes;
  }
}

TEST(MapReduceSplits, NoRecordIsCut) {
  const std::vector<Piece> inputs = {{"a", {}, 700}, {"b", {}, 90000}};
  std::vector<Piece> pieces = SamplePieces(inputs, 3, 100);
  for (const Split& split : CutIntoSplits(inputs, 250, 100)) pieces.push_back(split.front());
  for (const Piece& piece : pieces) EXPECT_EQ(piece.begin % 100 + piece.end % 100, 0);
  EXPECT_THAT(ErrorOf([&] { CutIntoSplits(inputs, 250, 7); }),
              HasSubstr("b has 90000 bytes, which is no multiple of record_bytes = 7"));
}

TEST(MapReduceSplits, AnInputWithoutLinesIsRefused) {
  const SharedBytes zeros = std::string(5000, '\0');
  const ReadRange read = [&](uint64_t offset, uint64_t size) { return zeros.Slice(offset, size); };
  EXPECT_THAT(ErrorOf([&] {
                ReadPiece({"a", {}, zeros.size(), 0, 10}, 0, 4000, read);
              }),
              HasSubstr("set record_bytes"));
}

}  // namespace troupe::map_reduce::tables_test
