#include "troupe/actors/worker/text_protocol.h"

#include "troupe/actors/node_extension.h"
#include "troupe/rpc/send_and_close.h"

namespace troupe {
namespace {

kj::Promise<void> TellNoHttp(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream) {
  return SendAndClose(timer, kj::mv(stream),
                      "HTTP/1.1 501 Not Implemented\r\nConnection: close\r\n\r\n"
                      "this program has no module for HTTP: link troupe::all, or add that module "
                      "(docs/guide/modules.md)\n");
}

class NoHttp final : public TextProtocol {
  struct Refuser final : Server {
    explicit Refuser(kj::Timer& timer) : timer(timer) {}
    kj::Promise<void> Serve(kj::Own<kj::AsyncIoStream> stream, ClientIdentity,
                            std::string) override {
      return TellNoHttp(timer, kj::mv(stream));
    }
    kj::Timer& timer;
  };
  std::unique_ptr<Server> StartServer(WorkerSelf& worker, kj::Own<CallOrigin>) const override {
    return std::make_unique<Refuser>(worker.host.timer());
  }
  kj::Promise<void> Refuse(kj::Timer& timer, kj::Own<kj::AsyncIoStream> stream,
                           std::string) const override {
    return TellNoHttp(timer, kj::mv(stream));
  }
  kj::Promise<void> TurnAway(NodeSelf& node, kj::Own<kj::AsyncIoStream> stream,
                             std::string) const override {
    return TellNoHttp(node.machine().control().timer(), kj::mv(stream));
  }
};

}  // namespace

const TextProtocol& TextProtocolOf(const Registry& registry) {
  for (const auto& module : registry.modules()) {
    if (const TextProtocol* protocol = module->protocol()) return *protocol;
  }
  static const NoHttp kNoHttp;
  return kNoHttp;
}

}  // namespace troupe
