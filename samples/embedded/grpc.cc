// A gRPC service that keeps its state in actors, and is their node. It calls itself once, and
// serves until SIGTERM. Its arguments are those of any node.
#include <grpcpp/grpcpp.h>

#include <csignal>
#include <iostream>

#include "counter_actor.h"
#include "troupe/actors/client.h"
#include "troupe/actors/embedded_node.h"
#include "visits.grpc.pb.h"

class VisitsService final : public visits::Visits::CallbackService {
 public:
  explicit VisitsService(troupe::Client& client) : client_(client) {}

 private:
  grpc::ServerUnaryReactor* Count(grpc::CallbackServerContext* context, const visits::Page* page,
                                  visits::Total* total) override {
    grpc::ServerUnaryReactor* reactor = context->DefaultReactor();
    client_.Get<Counter>("page/" + page->name()).Add(1).Then([=](troupe::Outcome<uint64_t> added) {
      if (!added.ok())
        return reactor->Finish({grpc::UNAVAILABLE, added.error().getDescription().cStr()});
      total->set_value(added.value());
      reactor->Finish(grpc::Status::OK);
    });
    return reactor;
  }

  troupe::Client& client_;
};

int main(int argc, char** argv) {
  sigset_t end;
  sigemptyset(&end);
  sigaddset(&end, SIGTERM);
  pthread_sigmask(SIG_BLOCK, &end, nullptr);

  troupe::EmbeddedNode node(troupe::Main(argc, argv).Host<CounterActor>());
  troupe::Client client({node.address()});
  VisitsService service(client);
  int port = 0;
  const auto server = grpc::ServerBuilder()
                          .AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port)
                          .RegisterService(&service)
                          .BuildAndStart();

  const std::string address = "127.0.0.1:" + std::to_string(port);
  visits::Visits::Stub stub(grpc::CreateChannel(address, grpc::InsecureChannelCredentials()));
  grpc::ClientContext context;
  visits::Total total;
  if (!stub.Count(&context, {}, &total).ok()) return 1;
  std::cout << "gRPC on " << address << " has counted " << total.value() << std::endl;

  sigwaitinfo(&end, nullptr);
  server->Shutdown();
  node.Stop();
}
