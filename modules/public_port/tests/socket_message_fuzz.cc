// Fuzzes the JSON of a message on a socket.
#include "fuzz.h"
#include "troupe/public_port/socket/socket_message.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  using enum SocketRequest;
  const auto message = SocketMessage::Read({reinterpret_cast<const char*>(data), size});
  if (!message.mistake.empty()) return 0;
  if (message.type == kCall || message.type == kPublish)
    fuzz::Require(message.path.size() == 4 && message.id > 0, "a call is complete");
  if (message.type == kSubscribe || message.type == kJoin)
    fuzz::Require(message.path.size() == 3 && message.id > 0, "a standing request is complete");
  fuzz::Require(message.oldest <= message.id, "no call is older than the oldest");
  const std::string& params = message.params;
  fuzz::Require(params.empty() || (params.front() == '{' && params.back() == '}'),
                "parameters are an object");
  return 0;
}
