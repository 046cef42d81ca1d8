// Tests of the log's format: a torn last block ends the log, and any other bad block is damage.
#include "troupe/actors/replication/log_format.h"

#include "gtest/gtest.h"

namespace troupe {
namespace {

class LogFormatTest : public ::testing::Test {
 protected:
  static constexpr Id128 kLog{1, 2};
  static constexpr uint64_t kFile = 7;

  void Append(const std::string& body) {
    last_block_ = file_.size();
    std::string block = std::string(kLogBlockHeadBytes, '\0') + body;
    SealLogBlock({kLog, kFile, last_block_}, block);
    file_ += block;
  }
  // Returns all bodies, or "damage".
  static std::string Read(std::string_view file, Id128 log = kLog, uint64_t number = kFile) {
    std::string bodies;
    const auto end = ReadLogBlocks(log, number, file, [&](std::string_view body) {
      bodies += body;
      return absl::OkStatus();
    });
    return end.ok() ? bodies : "damage";
  }

  std::string file_ = EncodeLogFileHead(kFile, {kLog, 0});
  const size_t first_block_ = file_.size();
  size_t last_block_ = 0;
};

TEST_F(LogFormatTest, EachFlippedBitIsDamageUnlessItIsInTheLastBlock) {
  for (const char* body : {"first...", "second..", "third..."}) Append(body);
  const size_t end = file_.size();
  file_.append(64, '\0');  // Allocated in advance.
  EXPECT_EQ(Read(file_), "first...second..third...");
  for (size_t bit = 0; bit < 8 * end; ++bit) {
    std::string flipped = file_;
    flipped[bit / 8] ^= static_cast<char>(1 << bit % 8);
    if (bit / 8 < first_block_) {
      EXPECT_FALSE(DecodeLogFileHead(kFile, flipped).has_value()) << bit;
    } else {
      EXPECT_EQ(Read(flipped), bit / 8 < last_block_ ? "damage" : "first...second..") << bit;
    }
  }
}

TEST_F(LogFormatTest, ATornLastBlockEndsTheLogWhereverItIsCut) {
  for (const char* body : {"first...", "second.."}) Append(body);
  for (size_t size = last_block_; size < file_.size(); ++size)
    EXPECT_EQ(Read(file_.substr(0, size)), "first...");
}

TEST_F(LogFormatTest, ABlockCountsOnlyInItsOwnPlace) {
  Append("first...");
  EXPECT_EQ(Read(file_, {1, 3}), "");
  EXPECT_EQ(Read(file_, kLog, kFile + 1), "");
  Append(file_.substr(first_block_));  // As if an actor's state had a copy of the log.
  file_[last_block_] ^= 1;
  EXPECT_EQ(Read(file_), "first...");
}

}  // namespace
}  // namespace troupe
