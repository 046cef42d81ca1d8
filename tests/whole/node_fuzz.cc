// Fuzzes a whole simulated node: a stranger, a client or another node connects to its port and
// sends the input. The first byte of the input says how the connection begins (Opening). With
// Opening::kOther, the rest of the input is sent as it is. Otherwise the rest consists of frames.
// Each frame has one byte for its kind, a piece for its header and a piece for its payload.
//
// Whatever arrives, the node must continue to run, and must answer or refuse another client's call
// in time. Without certificates, a peer that claims to be a node or an operator can make the
// cluster lose state. Nobody else may be able to do that.
#include <optional>
#include <string>

#include "counter.h"
#include "fuzz.h"
#include "kiosk.h"
#include "purse.h"
#include "troupe/actors/client.h"
#include "troupe/rpc/link.h"
#include "troupe/rpc/status.h"
#include "troupe/sim/cluster.h"
#include "wire_text.h"

namespace troupe {
namespace {

enum class Opening : uint8_t { kOther, kClient, kOperator, kNode, kNodeData };
constexpr size_t kOpenings = 5;

std::string HelloOf(Opening opening) {
  Introduction stranger;
  stranger.node = "stranger";
  stranger.nonce = {7, 7};
  stranger.role =
      opening == Opening::kNode || opening == Opening::kNodeData ? Role::kNode : Role::kClient;
  stranger.address = "10.0.0.99:7100";
  capnp::MallocMessageBuilder message;
  Encode(stranger, message.initRoot<wire::Hello>());
  const bool control = opening == Opening::kOperator || opening == Opening::kNode;
  return fuzz::PreambleOf(control ? LinkKind::kControl : LinkKind::kData) +
         fuzz::FrameOf(wire::KIND_HELLO, fuzz::TextOf(message));
}

std::string Connection(Opening opening, std::span<const std::byte> input) {
  if (opening == Opening::kOther)
    return {reinterpret_cast<const char*>(input.data()), input.size()};
  std::string out = HelloOf(opening);
  while (!input.empty()) {
    const auto kind = std::to_integer<uint16_t>(input[0]);
    input = input.subspan(1);
    const auto header = fuzz::TakePiece(input);
    const auto payload = fuzz::TakePiece(input);
    out += fuzz::FrameOf(kind, {reinterpret_cast<const char*>(header.data()), header.size()},
                         {reinterpret_cast<const char*>(payload.data()), payload.size()});
  }
  return out;
}

// Sends all bytes, and reads until the node closes the connection.
kj::Promise<void> Say(Host& host, std::string address, std::string text) {
  auto dialed = host.network().Dial(address, absl::Seconds(1));
  return dialed.then([text = std::move(text)](Dialed&& dialed) mutable -> kj::Promise<void> {
    if (dialed.stream.get() == nullptr) return kj::READY_NOW;
    auto& stream = *dialed.stream;
    auto said = kj::heap(std::move(text));
    auto reads = stream.readAllBytes().ignoreResult();
    return stream.write(said->data(), said->size())
        .then([reads = kj::mv(reads)]() mutable { return kj::mv(reads); })
        .attach(kj::mv(said), kj::mv(dialed.stream));
  });
}

}  // namespace
}  // namespace troupe

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  if (size == 0) return 0;
  const auto opening = static_cast<Opening>(data[0] % kOpenings);
  Registry registry;
  registry.Host<CounterActor>();
  registry.Host<PurseActor>();
  registry.Host<KioskActor>();
  sim::ClusterOptions options{.nodes = {"a"}, .config = {.shards = 2}};
  options.world.log_level = LogLevel::kError;
  sim::Cluster cluster(options, registry);
  Client& client = cluster.AddClient("client");
  fuzz::Require(cluster.AwaitStable(), "a node starts");
  auto add = [&] {
    auto request = client.Get<Counter>("honest").addRequest();
    request.setBy(1);
    return request.send().then([](auto&&) { return std::string(); },
                               [](kj::Exception&& e) { return "failed: " + Words(e); });
  };
  fuzz::Require(cluster.Await(add()).empty(), "a node answers");

  const std::string text = Connection(opening, fuzz::AsBytes(data + 1, size - 1));
  bool closed = false;
  auto talk = Say(cluster.world().AddMachine("stranger").control(), cluster.AddressOf("a"), text)
                  .catch_([](kj::Exception&&) {})
                  .then([&closed] { closed = true; })
                  .eagerlyEvaluate(nullptr);
  cluster.RunUntil([&closed] { return closed; }, absl::Seconds(1));

  const auto answer = cluster.TryAwait(add(), absl::Seconds(40));
  fuzz::Require(answer.has_value(), "every call is answered");
  const bool trusted = opening > Opening::kClient || text.starts_with("TROUPE");
  if (!trusted && !answer->empty()) std::fprintf(stderr, "%s\n", answer->c_str());
  fuzz::Require(trusted || answer->empty(), "a stranger does not keep others from their actors");
  return 0;
}
