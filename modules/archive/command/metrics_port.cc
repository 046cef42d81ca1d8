#include "metrics_port.h"

#include <fcntl.h>
#include <unistd.h>

#include <future>
#include <iostream>
#include <utility>

#include "absl/strings/str_cat.h"
#include "kj/async-io.h"
#include "kj/compat/http.h"
#include "troupe/ops/backup/block_file.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

class MetricsService final : public kj::HttpService {
 public:
  explicit MetricsService(std::function<void(MetricsText&)> write) : write_(std::move(write)) {}

  kj::Promise<void> request(kj::HttpMethod /*method*/, kj::StringPtr url,
                            const kj::HttpHeaders& /*headers*/, kj::AsyncInputStream& /*body*/,
                            Response& response) override {
    if (!url.startsWith("/metrics")) return response.sendError(404, "Not Found", table);
    MetricsText text;
    write_(text);
    auto body = kj::heap<std::string>(text.Take());
    kj::HttpHeaders headers(table);
    headers.set(kj::HttpHeaderId::CONTENT_TYPE, "text/plain; version=0.0.4");
    auto out = response.send(200, "OK", headers, body->size());
    auto written = out->write(body->data(), body->size());
    return written.attach(kj::mv(out), kj::mv(body));
  }

  kj::HttpHeaderTable table;

 private:
  const std::function<void(MetricsText&)> write_;
};

// Gives `listens` the port, or the error.
void ServeMetrics(const std::string& address, const std::function<void(MetricsText&)>& write,
                  int stop, std::promise<unsigned> listens) {
  kj::AsyncIoContext io = kj::setupAsyncIo();
  auto stopping =
      io.lowLevelProvider->wrapInputFd(stop, kj::LowLevelAsyncIoProvider::TAKE_OWNERSHIP);
  kj::Own<kj::ConnectionReceiver> port;
  try {
    port = io.provider->getNetwork().parseAddress(address.c_str()).wait(io.waitScope)->listen();
  } catch (const kj::Exception&) {
    return listens.set_exception(std::current_exception());
  }
  listens.set_value(port->getPort());
  MetricsService service(write);
  kj::HttpServer server(io.provider->getTimer(), service.table, service);
  // If it cannot accept any more, the metric is absent, and the alert says so.
  auto serving = server.listenHttp(*port).eagerlyEvaluate(nullptr);
  stopping->readAllBytes().wait(io.waitScope);
}

}  // namespace

void MetricsPort::AddFlag(Flags& flags, std::string& address) {
  flags.Text("metrics", "HOST:PORT", address, "Serves /metrics for Prometheus at this address.");
}

MetricsPort::MetricsPort(const std::string& address, std::function<void(MetricsText&)> write) {
  if (address.empty()) return;
  if (address.find(':') == address.npos)
    Throw(Failed("expected HOST:PORT for --metrics, such as 127.0.0.1:9465, got " + address));
  int ends[2];
  if (::pipe2(ends, O_CLOEXEC) != 0) ThrowUnwritable("a pipe");
  stop_ = kj::AutoCloseFd(ends[1]);
  std::promise<unsigned> listens;
  std::future<unsigned> port = listens.get_future();
  thread_ = std::thread(ServeMetrics, address, std::move(write), ends[0], std::move(listens));
  try {
    const unsigned number = port.get();
    std::cerr << "metrics are on port " << number << std::endl;
  } catch (const kj::Exception& error) {
    thread_.join();
    Throw(Failed(absl::StrCat("cannot listen at ", address, " (--metrics): ", Words(error))));
  }
}

MetricsPort::~MetricsPort() noexcept {
  stop_ = nullptr;
  if (thread_.joinable()) thread_.join();
}

void AddNewestPoint(MetricsText& text, std::optional<absl::Time> at) {
  text.Add("troupe_newest_point_timestamp_seconds", "gauge",
           "The time of the newest point that this program has stored, or 0 if it has none.",
           absl::ToDoubleSeconds(at.value_or(absl::UnixEpoch()) - absl::UnixEpoch()));
}

}  // namespace troupe
