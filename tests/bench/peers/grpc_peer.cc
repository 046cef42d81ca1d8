// The peer program for gRPC. Its workload `call` makes unary echo calls. Client and server each
// have one thread with one completion queue.
#include <memory>
#include <string>

#include "echo.grpc.pb.h"
#include "grpcpp/grpcpp.h"
#include "peer_meter.h"

namespace {

// A call that the server waits for, or answers. The object is the tag of its events.
struct ServedCall {
  ServedCall(Echo::AsyncService& service, grpc::ServerCompletionQueue& queue) {
    service.RequestCall(&context, &data, &writer, &queue, &queue, this);
  }

  grpc::ServerContext context;
  Bytes data;
  grpc::ServerAsyncResponseWriter<Bytes> writer{&context};
  bool answered = false;
};

// A call that the client has made. The object is the tag of its answer.
struct OpenCall {
  OpenCall(Echo::Stub& stub, grpc::CompletionQueue& queue) {
    Bytes request;
    request.set_data(std::string(kPeerCallBytes, 'x'));
    reader = stub.AsyncCall(&context, request, &queue);
    reader->Finish(&answer, &status, this);
  }

  grpc::ClientContext context;
  Bytes answer;
  grpc::Status status;
  std::unique_ptr<grpc::ClientAsyncResponseReader<Bytes>> reader;
};

void Serve() {
  Echo::AsyncService service;
  grpc::ServerBuilder builder;
  int port = 0;
  builder.AddListeningPort("127.0.0.1:0", grpc::InsecureServerCredentials(), &port);
  builder.RegisterService(&service);
  const auto queue = builder.AddCompletionQueue();
  const auto server = builder.BuildAndStart();
  for (int i = 0; i < kPeerOpenCalls; ++i) new ServedCall(service, *queue);
  PrintNumber(port);
  void* tag = nullptr;
  for (bool ok = false; queue->Next(&tag, &ok);) {
    auto* call = static_cast<ServedCall*>(tag);
    if (!ok || call->answered) {
      delete call;
      continue;
    }
    new ServedCall(service, *queue);
    call->answered = true;
    call->writer.Finish(call->data, grpc::Status::OK, call);
  }
}

void Call(double seconds, const std::string& port) {
  grpc::ChannelArguments arguments;
  arguments.SetInt(GRPC_ARG_ENABLE_HTTP_PROXY, 0);
  const auto stub = Echo::NewStub(grpc::CreateCustomChannel(
      "ipv4:127.0.0.1:" + port, grpc::InsecureChannelCredentials(), arguments));
  grpc::CompletionQueue queue;
  for (int i = 0; i < kPeerOpenCalls; ++i) new OpenCall(*stub, queue);
  PeerMeter meter(seconds);
  void* tag = nullptr;
  for (bool ok = false; queue.Next(&tag, &ok);) {
    const std::unique_ptr<OpenCall> call(static_cast<OpenCall*>(tag));
    if (!call->status.ok()) FailPeer(call->status.error_message().c_str());
    if (call->answer.data().size() != kPeerCallBytes) FailPeer("a wrong echo came back");
    meter.Count();
    new OpenCall(*stub, queue);
  }
}

}  // namespace

int main(int argc, char** argv) {
  const std::string workload = argc > 1 ? argv[1] : "";
  if (workload == "serve") Serve();
  if (workload == "call" && argc == 4) Call(atof(argv[2]), argv[3]);
  FailPeer("expected serve, or call SECONDS PORT");
}
