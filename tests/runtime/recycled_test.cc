#include "troupe/runtime/recycled.h"

#include <cstring>
#include <string>
#include <thread>
#include <vector>

#include "gtest/gtest.h"

namespace troupe {
namespace {

using RecycledText = std::basic_string<char, std::char_traits<char>, Recycler<char>>;

TEST(Recycled, ABlockHasRoomForEverySizeThatSharesItsList) {
  std::vector<RecycledText> texts(4300);
  for (size_t size = 0; size < texts.size(); ++size) {
    RecycledText(size, 'x').clear();  // Leaves a block for the next one.
    texts[size].assign(size + 1, static_cast<char>(size));
  }
  for (size_t size = 0; size < texts.size(); ++size)
    ASSERT_EQ(texts[size].find_first_not_of(static_cast<char>(size)), RecycledText::npos) << size;
}

TEST(Recycled, BlocksOutliveTheThreadThatMadeThem) {
  RecycledList<int> numbers;
  std::thread([&numbers] { numbers.assign(100'000, 7); }).join();
  numbers.resize(10);
  Recycled::ReleaseFreeBlocks();
  numbers.resize(20, 7);
  EXPECT_EQ(numbers, RecycledList<int>(20, 7));
}

}  // namespace
}  // namespace troupe
