// Fuzzes the answer of a service. How its bytes are cut must change nothing.
#include "fuzz.h"
#include "troupe/fetch/answer_reader.h"
#include "troupe/fetch/recorded_answer.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  const auto read = [&](size_t piece) -> std::optional<WebAnswer> {
    std::string_view input(reinterpret_cast<const char*>(data), size);
    AnswerReader reader({});
    for (; !reader.ended(); input.remove_prefix(std::min(piece, input.size()))) {
      if (!reader.Take(input.substr(0, piece)).ok()) return std::nullopt;
    }
    return reader.answer();
  };
  const std::optional<WebAnswer> whole = read(size), cut = read(1);
  fuzz::Require(!whole == !cut, "an answer has one end");
  if (!whole) return 0;
  const WebAnswer recorded = DecodeAnswer(EncodeAnswer(*cut));
  fuzz::Require(recorded.status == whole->status && recorded.headers == whole->headers &&
                    recorded.body == whole->body,
                "an answer has one meaning, also in a replay");
  fuzz::Require(
      RetryAfter(*whole, absl::UnixEpoch()).value_or(absl::ZeroDuration()) >= absl::ZeroDuration(),
      "no wait is negative");
  return 0;
}
