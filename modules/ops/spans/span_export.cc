#include "troupe/ops/spans/span_export.h"

#include <algorithm>
#include <utility>
#include <vector>

#include "absl/strings/str_cat.h"
#include "troupe/fetch/web_client.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/kj_time.h"

namespace troupe {
namespace {

constexpr absl::Duration kSendEvery = absl::Seconds(1);
constexpr size_t kSpansAtOnce = 1024;

}  // namespace

SpanExport::SpanExport(std::string url, std::string service, WebHeaders headers)
    : url_(std::move(url)), service_(std::move(service)), headers_(std::move(headers)) {}

void SpanExport::Write(std::string line) {
  const std::lock_guard lock(mutex_);
  if (waiting_.size() < kSpansWaitingMax) {
    waiting_.push_back(std::move(line));
  } else {
    ++dropped_;
  }
}

// Returns the next spans as an ExportTraceServiceRequest, or an empty text if there are none.
std::string SpanExport::TakeRequest() {
  std::vector<Json> spans;
  const std::lock_guard lock(mutex_);
  const size_t count = std::min(waiting_.size(), kSpansAtOnce);
  for (size_t i = 0; i < count; ++i) {
    spans.push_back(Json::Raw(std::move(waiting_.front())));
    waiting_.pop_front();
  }
  if (count == 0) return "";
  const std::vector attributes(
      1, Json::Object(
             {{"key", "service.name"}, {"value", Json::Object({{"stringValue", service_}})}}));
  const std::vector scopes(
      1, Json::Object({{"scope", Json::Object({{"name", "troupe"}})}, {"spans", spans}}));
  const std::vector resources(
      1, Json::Object(
             {{"resource", Json::Object({{"attributes", attributes}})}, {"scopeSpans", scopes}}));
  return Json::Object({{"resourceSpans", resources}}).text();
}

kj::Promise<void> SpanExport::Send(Host& host) {
  std::string request = TakeRequest();
  if (request.empty()) return kj::READY_NOW;
  return WebClient::Of(host)
      .Send({.url = url_, .body = std::move(request), .headers = headers_})
      .then([](WebAnswer&& answer) {
        if (answer.status / 100 == 2) return;
        Throw(Failed(absl::StrCat("status ", answer.status)));
      })
      .catch_([this, &host](kj::Exception&& e) {
        host.log().Warning("spans were not taken by the collector",
                           {{"url", WithoutSecrets(url_)}, {"reason", Words(e)}});
      })
      .then([this, &host] { return Send(host); });
}

kj::Promise<void> SpanExport::Run(Host& host) {
  return host.timer()
      .afterDelay(ToKj(kSendEvery))
      .then([this, &host] { return Send(host); })
      .then([this, &host] {
        const std::lock_guard lock(mutex_);
        if (const uint64_t lost = dropped_ - std::exchange(told_, dropped_); lost > 0) {
          host.log().Warning("spans were dropped, because the collector is too slow",
                             {{"spans", lost}});
        }
      })
      .then([this, &host] { return Run(host); });
}

}  // namespace troupe
