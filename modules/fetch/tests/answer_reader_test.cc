// Tests of AnswerReader: where an answer ends, and whether its connection can be used again.
#include "troupe/fetch/answer_reader.h"

#include <gmock/gmock.h>
#include <gtest/gtest.h>

#include "absl/strings/str_cat.h"
#include "troupe/fetch/recorded_answer.h"

namespace troupe {
namespace {

// Reads `bytes` in pieces, and then ends the connection if the answer has not ended.
std::string ReadInPieces(std::string_view bytes, size_t piece, const WebRequest& request = {}) {
  AnswerReader reader(request);
  while (!reader.ended()) {
    const absl::Status taken = reader.Take(bytes.substr(0, piece));
    if (!taken.ok()) return taken.ToString();
    bytes.remove_prefix(std::min(piece, bytes.size()));
  }
  return EncodeAnswer(reader.answer()) + (reader.keeps_connection() ? "|keeps" : "|closes");
}

constexpr char kChunkedHead[] = "HTTP/1.1 200 OK\r\nTransfer-Encoding: Chunked\r\n\r\n";

TEST(AnswerReader, FindsTheEndOfEachKindOfAnswerInPiecesOfAnySize) {
  const std::pair<std::string, const char*> table[] = {
      {"HTTP/1.1 200 OK\r\nContent-Length: 2\r\nA:  b \r\nA: c\r\n d\r\n\r\nhi",
       "200\nContent-Length:2\nA:b\nA:c d\n\nhi|keeps"},
      {"\r\nHTTP/1.1 404\nContent-Length: 0\nConnection: x, Close\n\n", "\n\n|closes"},
      {"HTTP/1.0 200 OK\r\nContent-Length: 2\r\n\r\nhi", "\n\nhi|closes"},
      {"HTTP/1.1 200 OK\r\n\r\nuntil the end", "200\n\nuntil the end|closes"},
      {"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Hints\r\nLink: x\r\n\r\nHTTP/1.1 204 "
       "None\r\n\r\n",
       "204\n\n|keeps"},
      {"HTTP/1.1 304 Same\r\nContent-Length: 99999999\r\n\r\n", "\n\n|keeps"},
      {absl::StrCat(kChunkedHead, "2;a=b\r\nhi\r\nA\r\n0123456789\r\n0\r\nSum: 1\r\n\r\n"),
       "Chunked\n\nhi0123456789|keeps"},
  };
  for (const auto& [bytes, expected] : table) {
    for (size_t piece = 1; piece <= bytes.size(); ++piece)
      ASSERT_THAT(ReadInPieces(bytes, piece), ::testing::EndsWith(expected)) << piece;
  }
}

TEST(AnswerReader, ExpectsNoBodyForHeadAndKeepsNoConnectionWithSurplusBytes) {
  const std::string head = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\n";
  EXPECT_THAT(ReadInPieces(head, 99, {.url = "", .method = "HEAD"}),
              ::testing::EndsWith("\n|keeps"));
  EXPECT_THAT(ReadInPieces(head + "hi" + head, 99), ::testing::EndsWith("\nhi|closes"));
}

TEST(AnswerReader, RefusesAnAnswerThatIsMalformedCutShortOrTooLarge) {
  const std::string ok = "HTTP/1.1 200 OK\r\n";
  std::string endless_hints;
  while (endless_hints.size() <= kAnswerHeadBytesMax) endless_hints += "HTTP/1.1 103 Hints\r\n\r\n";
  const std::pair<std::string, const char*> table[] = {
      {"", "has closed the connection before"},
      {ok + "Content-Length: 3\r\n\r\nhi", "has closed the connection before"},
      {absl::StrCat(kChunkedHead, "2\r\nhi\r\n"), "has closed the connection before"},
      {"SSH-2.0-OpenSSH\r\n", "expected a line such as HTTP/1.1 200 OK"},
      {ok + "no colon\r\n", "expected a header"},
      {ok + "A: b\rc\r\n", "no control character"},
      {ok + "Content-Length: -1\r\n\r\n", "one number as Content-Length"},
      {ok + "Content-Length: 1\r\nContent-Length: 2\r\n\r\n", "one number as Content-Length"},
      {ok + "Transfer-Encoding: gzip, chunked\r\n\r\n", "no Transfer-Encoding but chunked"},
      {absl::StrCat(kChunkedHead, "10000000000000002\r\n"), "the size of a chunk"},
      {absl::StrCat(kChunkedHead, "1\r\nhi\r\n"), "the end of a chunk"},
      {ok + "Content-Length: 8388609\r\n\r\n", "RESOURCE_EXHAUSTED"},
      {ok + "\r\n" + std::string(kAnswerBytesMax + 1, 'x'), "has more than 8388608 bytes"},
      {endless_hints, "bytes of headers"},
  };
  for (const auto& [bytes, error] : table)
    EXPECT_THAT(ReadInPieces(bytes, 4096), ::testing::HasSubstr(error));
}

}  // namespace
}  // namespace troupe
