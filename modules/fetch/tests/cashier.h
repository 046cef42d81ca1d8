// Cashier: a payment service outside the cluster. If several requests have the same idempotency
// key, it charges only once.
#pragma once

#include <gtest/gtest.h>

#include <map>

#include "absl/strings/str_cat.h"
#include "kj/compat/http.h"
#include "troupe/runtime/host.h"

namespace troupe {

class Cashier final : public kj::HttpService {
 public:
  explicit Cashier(Host& host) : host_(host), server_(host.timer(), *table_, *this) {}
  void Serve(const std::string& address) {
    listener_ = std::move(host_.network().Listen(address)).value();
    accepting_ = Accept().eagerlyEvaluate(nullptr);
  }
  void Stop() {
    accepting_ = nullptr;
    listener_ = nullptr;
  }

  kj::Promise<void> request(kj::HttpMethod, kj::StringPtr, const kj::HttpHeaders& headers,
                            kj::AsyncInputStream& body, Response& response) override {
    std::string key = absl::StrCat("no key ", requests);
    KJ_IF_MAYBE (sent, headers.get(key_)) key = sent->cStr();
    const bool busy = ++requests % 3 == 0;  // Every third answer is an error.
    auto text = body.readAllText();
    return text.then([this, key, busy, &response](kj::String&& order) -> kj::Promise<void> {
      auto [at, fresh] = receipts.try_emplace(key, order.cStr());
      if (fresh) ++charged[order.cStr()];
      EXPECT_EQ(at->second, order.cStr()) << "two orders have the same key";
      const kj::TimePoint now = host_.timer().now();
      if (const auto done = done_.try_emplace(key, now + work).first->second;
          answers_conflicts && !fresh && now < done) {
        ++conflicts;
        return response.sendError(409, "Conflict", *table_);
      }
      return host_.timer().afterDelay(work).then([this, busy, &response, receipt = at->second] {
        kj::HttpHeaders headers(*table_);
        const std::string text = busy ? "busy" : "receipt for " + receipt;
        auto stream = response.send(busy ? 503 : 200, busy ? "Busy" : "OK", headers, text.size());
        auto copy = kj::heapString(text.c_str());
        auto written = stream->write(copy.begin(), copy.size());
        return written.attach(kj::mv(stream), kj::mv(copy));
      });
    });
  }

  std::map<std::string, std::string> receipts;  // By idempotency key.
  std::map<std::string, int> charged;           // How often each order was charged.
  int requests = 0;
  bool answers_conflicts = false;  // To a key whose work is not done.
  int conflicts = 0;
  kj::Duration work = 20 * kj::MILLISECONDS;

 private:
  kj::Promise<void> Accept() {
    return listener_->Accept().then([this](Accepted&& accepted) {
      connections_.push_back(
          server_.listenHttp(kj::mv(accepted.stream)).eagerlyEvaluate([](kj::Exception&&) {}));
      return Accept();
    });
  }

  Host& host_;
  std::map<std::string, kj::TimePoint> done_;  // By idempotency key.
  kj::HttpHeaderTable::Builder builder_;
  const kj::HttpHeaderId key_ = builder_.add("Idempotency-Key");
  const kj::Own<kj::HttpHeaderTable> table_ = builder_.build();
  kj::HttpServer server_;
  kj::Own<Listener> listener_;
  kj::Promise<void> accepting_ = nullptr;
  std::vector<kj::Promise<void>> connections_;
};

}  // namespace troupe
