// SpanExport: sends the spans of traced calls to a collector, by OTLP over HTTP with JSON.
//
// Source: OpenTelemetry Protocol Specification 1.3, opentelemetry.io/docs/specs/otlp.
#pragma once

#include <cstdint>
#include <deque>
#include <mutex>
#include <string>

#include "kj/async.h"
#include "troupe/fetch/web_request.h"
#include "troupe/ops/tracing.h"
#include "troupe/runtime/host.h"

namespace troupe {

// Write() may be called from any thread, and never blocks. If the collector cannot keep up or does
// not answer, spans are dropped, and the log says how many.
class SpanExport final : public SpanSink {
 public:
  // `url` is where the collector takes traces, such as http://localhost:4318/v1/traces. `service`
  // is the name of the program.
  SpanExport(std::string url, std::string service, WebHeaders headers = {});

  void Write(std::string line) override;
  // Sends spans until the returned promise is dropped. Must be called on the event loop of `host`.
  kj::Promise<void> Run(Host& host);

 private:
  std::string TakeRequest();
  kj::Promise<void> Send(Host& host);

  const std::string url_;
  const std::string service_;
  const WebHeaders headers_;
  std::mutex mutex_;
  std::deque<std::string> waiting_;  // Guarded by mutex_, as is `dropped_`.
  uint64_t dropped_ = 0;
  uint64_t told_ = 0;  // How many dropped spans were logged.
};

}  // namespace troupe
