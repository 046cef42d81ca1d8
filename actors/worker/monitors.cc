#include "troupe/actors/worker/monitors.h"

#include <algorithm>
#include <string>
#include <string_view>

#include "troupe/rpc/link.h"
#include "troupe/rpc/send_and_close.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/kj_time.h"
#include "troupe/runtime/task.h"
#include "troupe/runtime/tls/wrong_protocol.h"

namespace troupe {
namespace {

constexpr size_t kMonitorLineBytes = 1024;  // Enough for the method and the path.
constexpr char kHowToConnect[] =
    "this port uses TLS, and all but /health and /ready needs a client certificate: "
    "curl --cacert ca.crt --cert tls.crt --key tls.key https://...";

// Returns the path of a request that only reads, or else an empty text.
std::string_view MonitoredPath(std::string_view line) {
  if (!line.starts_with("GET ") && !line.starts_with("HEAD ") && !line.starts_with("OPTIONS "))
    return "";
  line.remove_prefix(line.find(' ') + 1);
  line = line.substr(0, line.find_first_of(" ?\r\n"));
  if (!line.starts_with("http://") && !line.starts_with("https://")) return line;
  return line.substr(std::min(line.size(), line.find('/', line.find("//") + 2)));
}

// Returns an empty text if the peer does not speak HTTP.
Task<std::string> ReadMonitorLine(kj::AsyncIoStream& stream) {
  std::string line(kMonitorLineBytes, '\0');
  for (size_t have = 0; have < line.size() && line.find('\n') == line.npos;) {
    auto reading = stream.tryRead(line.data() + have, 1, line.size() - have);
    const size_t size = co_await reading;
    if (size == 0 || !BeginsHttp(line[0])) co_return std::string();
    have += size;
  }
  co_return line;
}

Task<void> TellMonitor(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                       kj::Function<kj::Promise<bool>()> is_ready) {
  const std::string line = co_await ReadMonitorLine(*stream);
  const std::string_view path = MonitoredPath(line);
  const bool allowed = path == "/health" || path == "/ready";
  std::string_view status = allowed ? "200 OK" : "403 Forbidden";
  std::string state = allowed ? "running\n" : "";
  if (path == "/ready") {
    auto asking = is_ready();
    const bool ready = co_await asking;
    if (!ready) status = "503 Service Unavailable";
    state = ready ? "ready\n" : "not ready\n";
  }
  if (!line.empty()) {
    std::string answer = LastHttpAnswer(status, state + kHowToConnect);
    if (line.starts_with("HEAD ")) answer.resize(answer.find("\r\n\r\n") + 4);
    auto sending = SendAndClose(timer, kj::mv(stream), std::move(answer));
    co_await Settled(sending);  // Ignores errors, because many monitors just disconnect.
  }
  if (!allowed) co_await Fail(Failed("the peer has shown no certificate"));
}

}  // namespace

kj::Promise<void> AnswerMonitor(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                                kj::Function<kj::Promise<bool>()> is_ready) {
  return timer.timeoutAfter(ToKj(kHelloLimit),
                            TellMonitor(timer, kj::mv(stream), kj::mv(is_ready)).AsPromise());
}

}  // namespace troupe
