// Fuzzes the frames of a WebSocket. How the bytes are cut must change nothing.
#include <tuple>
#include <vector>

#include "fuzz.h"
#include "troupe/public_port/socket/frames.h"

namespace troupe::websocket {
namespace {

auto ReadFrames(std::string_view input, size_t portion) {
  constexpr size_t kBytesMax = 1000;
  std::vector<std::tuple<Received::Kind, std::string, CloseCode>> frames;
  FrameReader reader;
  for (size_t at = 0; at < input.size(); at += portion) {
    std::string_view part = input.substr(at, portion);
    while (const auto frame = reader.Read(part, kBytesMax)) {
      fuzz::Require(frame->data.size() <= kBytesMax, "a message is bounded");
      frames.emplace_back(frame->kind, frame->data, frame->code);
      if (frame->kind == Received::Kind::kViolation) return frames;
    }
    fuzz::Require(part.empty() && reader.held_bytes() <= kBytesMax,
                  "a reader takes all, and holds little");
  }
  return frames;
}

}  // namespace
}  // namespace troupe::websocket

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using troupe::websocket::ReadFrames;
  const std::string_view input(reinterpret_cast<const char*>(data), size);
  troupe::fuzz::Require(ReadFrames(input, size) == ReadFrames(input, 1), "frames have one meaning");
  return 0;
}
