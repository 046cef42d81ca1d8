// SimulatedWeb: carries requests over the simulated network, which libcurl cannot use. As a module,
// it does so for all workers of a node.
#pragma once

#include <string>

#include "kj/compat/http.h"
#include "troupe/actors/module.h"
#include "troupe/fetch/request_head.h"
#include "troupe/fetch/web_client.h"
#include "troupe/runtime/fail.h"

namespace troupe {

class SimulatedWeb final : public Module {
 public:
  static WebClient& Of(Host& host) {
    WebClient& client = WebClient::Of(host);
    client.SetFake([&host](const WebRequest& request) { return Exchange(host, request); });
    return client;
  }

  std::unique_ptr<NodeExtension> Extend(NodeSelf& node) const override {
    return std::make_unique<OfNode>(node.machine());
  }

 private:
  struct OfNode final : NodeExtension {
    explicit OfNode(Machine& machine) : machine(machine) {}
    void OnMap(const std::shared_ptr<const ClusterState>&, const Introduction&) override {
      for (size_t i = 0; i < machine.worker_count(); ++i)
        machine.worker(i).PostControl([&host = machine.worker(i)] { Of(host); });
    }
    Machine& machine;
  };

  static Task<WebAnswer> Exchange(Host& host, WebRequest request) {
    const RequestHead head = RequestHead::Of(request).value();
    const std::string address = head.url.host + ":" + std::to_string(head.url.port);
    auto dialing = host.network().Dial(address, absl::Seconds(5));
    Dialed dialed = co_await dialing;
    if (dialed.outcome != DialOutcome::kConnected) Throw(Disconnected(dialed.detail));
    const kj::HttpHeaderTable table;
    kj::HttpHeaders headers(table);
    for (const auto& [name, value] : head.headers) headers.add(name.c_str(), value.c_str());
    const kj::Maybe<kj::HttpMethod> method = kj::tryParseHttpMethod(head.method.c_str());
    auto client = kj::newHttpClient(table, *dialed.stream);
    auto sent = client->request(method.orDefault(kj::HttpMethod::GET), head.url.target.c_str(),
                                headers, request.body.size());
    auto written = request.body.empty()
                       ? kj::Promise<void>(kj::READY_NOW)
                       : sent.body->write(request.body.data(), request.body.size());
    co_await written;
    sent.body = nullptr;
    auto responding = kj::mv(sent.response);
    auto response = co_await responding;
    WebAnswer answer{response.statusCode, {}, {}};
    response.headers->forEach([&answer](kj::StringPtr name, kj::StringPtr value) {
      answer.headers.emplace_back(name.cStr(), value.cStr());
    });
    auto reading = response.body->readAllText();
    const kj::String body = co_await reading;
    answer.body = body.cStr();
    co_return answer;
  }
};

}  // namespace troupe
