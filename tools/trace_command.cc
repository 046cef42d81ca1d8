#include "trace_command.h"

#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_format.h"
#include "connection.h"
#include "operator_command.h"
#include "troupe/actors/calls/call.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/actors/names/observer_key.h"
#include "troupe/http/json/json_calls.h"
#include "troupe/ops/backup/shard_calls.h"
#include "troupe/ops/trace.capnp.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/flags.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

constexpr absl::Duration kAskEvery = absl::Milliseconds(100);

// One call, ready to be shown.
struct SeenCall {
  absl::Time arrived;
  std::string method;
  std::string params;   // JSON
  std::string results;  // JSON. Empty if the call has failed.
  std::string error;
  std::string caller;
  double milliseconds = 0;
};

std::string Text(const SeenCall& call) {
  return absl::StrCat(absl::FormatTime("%H:%M:%E3S", call.arrived, absl::LocalTimeZone()), "  ",
                      call.method, " ", call.params, " -> ",
                      call.error.empty() ? call.results : absl::StrCat("ERROR ", call.error),
                      absl::StrFormat("  (%.1f ms, from %s)", call.milliseconds, call.caller));
}

std::string JsonText(const SeenCall& call) {
  return Json::Object(
             {{"arrived", absl::FormatTime(absl::RFC3339_full, call.arrived, absl::UTCTimeZone())},
              {"method", call.method},
              {"params", call.params},
              {"results", call.results},
              {"error", call.error},
              {"caller", call.caller},
              {"ms", Json::Fixed(call.milliseconds, 3)}})
      .text();
}

}  // namespace

int RunTraceCommand(const std::vector<std::string>& arguments) {
  ClusterAccess cluster;
  std::string name;
  Flags flags;
  AddClusterFlags(flags, cluster);
  flags.Words("trace: expected one actor, got",
              [&](const std::string& word) { return std::exchange(name, word).empty(); });
  absl::Status read = flags.Read(arguments);
  if (read.ok() && name.find('/') == name.npos) {
    read = absl::InvalidArgumentError("trace: expected TYPE/KEY, such as Counter/visits");
  }
  if (!read.ok()) return RefuseArguments(read);
  Connection connection(cluster);
  auto& wait_scope = connection.wait_scope();
  Client& client = connection.client;
  JsonCalls calls(
      ClientAccess(client).Origin(), [&client] { return ClientAccess(client).map(); }, nullptr);
  auto found = ActorNamed(name, *ClientAccess(client).map());
  if (!found.ok()) throw Failed(std::string(found.status().message()));
  ActorId actor = *std::move(found);
  actor.key = UserKey(actor.key);
  const auto schema = calls.SchemaOf(actor.type).wait(wait_scope);
  const auto origin = ClientAccess(client).Origin();
  std::cerr << "calls of " << name << "; end with Ctrl-C" << std::endl;
  uint64_t after = 0;
  while (std::cout) {
    capnp::MallocMessageBuilder message;
    message.initRoot<wire::TraceRequest>().setAfter(after);
    const Payload answer =
        const_cast<CallOrigin&>(*origin)
            .Call(actor, kActivationInterface, kTraceMethod, Payload::Of(message), {})
            .wait(wait_scope);
    capnp::FlatArrayMessageReader reader(answer.words(), {.traversalLimitInWords = 1 << 28});
    for (auto call : reader.getRoot<wire::TraceAnswer>().getCalls()) {
      after = call.getNumber();
      const auto* method = schema->Find(call.getInterface(), call.getMethod());
      SeenCall shown{absl::FromUnixMillis(call.getArrived()),
                     absl::StrCat("method ", call.getMethod()),
                     "{...}",
                     "",
                     "",
                     call.getCaller().cStr(),
                     static_cast<double>(call.getMicroseconds()) / 1000};
      if (call.isError()) shown.error = call.getError().cStr();
      if (method != nullptr) {
        shown.method = method->name;
        shown.params = calls.Show(method->schema.getParamType(), call.getParams());
        if (call.isResults()) {
          shown.results = calls.Show(method->schema.getResultType(), call.getResults());
        }
      }
      std::cout << (cluster.json ? JsonText(shown) : Printable(Text(shown))) << std::endl;
    }
    ClientAccess(client).timer().afterDelay(ToKj(kAskEvery)).wait(wait_scope);
  }
  return 0;
}

}  // namespace troupe
