// The functions of mpi.h that send, receive and probe for messages.
#include "troupe/compute/mpi/request.h"

namespace troupe::mpi {
namespace {

// A message that MPI_Mprobe() has set aside is a receive that still lacks its buffer.
auto& messages = *new Handles<MPI_Message, Request>(MPI_MESSAGE_NULL, MPI_ERR_REQUEST, "message");

void Send(Action action, const Buffer& buffer, Envelope to) {
  Transfer send;
  StartTransfer(send, action, to, buffer);
  Await(send);
}

void Receive(const Communicator& comm, const Buffer& buffer, Envelope from, MPI_Status* status) {
  Transfer receive;
  StartTransfer(receive, Action::kReceive, from, buffer);
  Await(receive);
  DeliverMessage(comm, from, receive, buffer, status);
}

void Exchange(const Communicator& comm, const Buffer& in, Envelope to, const Buffer& out,
              Envelope from, MPI_Status* status) {
  Transfer receive;
  StartTransfer(receive, Action::kReceive, from, out);
  Send(Action::kSend, in, to);
  Await(receive);
  DeliverMessage(comm, from, receive, out, status);
}

Request& Prepare(Action action, Buffer&& buffer, int rank, int tag, MPI_Comm comm,
                 MPI_Request* handle) {
  auto owned = Request::New(comm, action);
  Request& it = *owned;
  it.envelope = action == Action::kReceive ? it.comm->From(rank, tag) : it.comm->To(rank, tag);
  it.buffer = std::move(buffer);
  At(handle) = requests.Add(std::move(owned));
  return it;
}

// Returns whether there is a message. With `message`, sets it aside.
bool Look(MPI_Comm comm, int rank, int tag, MPI_Status* status, MPI_Message* message = nullptr) {
  if (rank == MPI_PROC_NULL) {
    SetStatus(status, rank);
    if (message) *message = MPI_MESSAGE_NO_PROC;
    return true;
  }
  const Envelope from = comms[comm]->From(rank, tag);
  auto found = messenger->Find(from);
  if (!found) messenger->Poll();
  if (!found && !(found = messenger->Find(from))) return false;
  SetStatus(status, comms[comm]->index_of[found->envelope.peer], found->envelope.tag, found->size);
  if (message) {
    *message = messages.Add(Request::New(comm, Action::kReceive));
    Envelope& aside = messages[*message]->envelope = found->envelope;
    aside.context = kFirstContextAside + reinterpret_cast<uintptr_t>(*message);
    messenger->SetAside(found->envelope, aside.context);
  }
  return true;
}

void Probe(MPI_Comm comm, int rank, int tag, MPI_Status* status, MPI_Message* message = nullptr) {
  for (; !Look(comm, rank, tag, status, message); Turn::LetOthersIn()) {
    if (thread_level != MPI_THREAD_MULTIPLE) messenger->Probe(comms[comm]->From(rank, tag));
  }
}

std::shared_ptr<Request> Take(MPI_Message& message) {
  if (message != MPI_MESSAGE_NO_PROC) return messages.Remove(message);
  message = MPI_MESSAGE_NULL;
  auto nothing = Request::New(MPI_COMM_SELF, Action::kReceive);
  nothing->envelope = {MPI_PROC_NULL};
  return nothing;
}

}  // namespace

extern "C" {

#define MESSAGE void *data, int count, MPI_Datatype type, int rank, int tag, MPI_Comm comm
#define REQUESTS(start, init, action, qualifier)                                                   \
  int start(qualifier MESSAGE, MPI_Request* it) {                                                  \
    return Call(comm, [&] { Prepare(action, {data, count, type}, rank, tag, comm, it).Start(); }); \
  }                                                                                                \
  int init(qualifier MESSAGE, MPI_Request* it) {                                                   \
    return Call(comm, [&] {                                                                        \
      Prepare(action, {data, count, type}, rank, tag, comm, it).is_persistent = true;              \
    });                                                                                            \
  }
#define SENDS(blocking, start, init, action)                                                   \
  int blocking(const MESSAGE) {                                                                \
    return Call(comm, [&] { Send(action, {data, count, type}, comms[comm]->To(rank, tag)); }); \
  }                                                                                            \
  REQUESTS(start, init, action, const)

SENDS(MPI_Send, MPI_Isend, MPI_Send_init, Action::kSend)
SENDS(MPI_Rsend, MPI_Irsend, MPI_Rsend_init, Action::kSend)
SENDS(MPI_Ssend, MPI_Issend, MPI_Ssend_init, Action::kSynchronousSend)
SENDS(MPI_Bsend, MPI_Ibsend, MPI_Bsend_init, Action::kBufferedSend)
REQUESTS(MPI_Irecv, MPI_Recv_init, Action::kReceive, )

int MPI_Recv(MESSAGE, MPI_Status* status) {
  return Call(comm, [&] {
    const auto it = comms[comm];  // Another thread may free it meanwhile.
    Receive(*it, {data, count, type}, it->From(rank, tag), status);
  });
}
int MPI_Sendrecv(const void* in, int in_count, MPI_Datatype in_type, int to, int to_tag, MESSAGE,
                 MPI_Status* status) {
  return Call(comm, [&] {
    const auto it = comms[comm];
    Exchange(*it, {in, in_count, in_type}, it->To(to, to_tag), {data, count, type},
             it->From(rank, tag), status);
  });
}
int MPI_Sendrecv_replace(void* data, int count, MPI_Datatype type, int to, int to_tag, int from,
                         int from_tag, MPI_Comm comm, MPI_Status* status) {
  return Call(comm, [&] {
    const auto it = comms[comm];
    const Buffer buffer(data, count, type);
    Exchange(*it, buffer.Snapshot(), it->To(to, to_tag), buffer, it->From(from, from_tag), status);
  });
}
int MPI_Start(MPI_Request* request) {
  return Call([&] { requests[At(request)]->Start(); });
}
int MPI_Startall(int count, MPI_Request* all) {
  return Call([&] {
    for (const MPI_Request request : Array(all, count)) requests[request]->Start();
  });
}

int MPI_Probe(int rank, int tag, MPI_Comm comm, MPI_Status* status) {
  return Call(comm, [&] { Probe(comm, rank, tag, status); });
}
int MPI_Iprobe(int rank, int tag, MPI_Comm comm, int* found, MPI_Status* status) {
  return Call(comm, [&] { At(found) = Look(comm, rank, tag, status); });
}
int MPI_Mprobe(int rank, int tag, MPI_Comm comm, MPI_Message* message, MPI_Status* status) {
  return Call(comm, [&] { Probe(comm, rank, tag, status, &At(message)); });
}
int MPI_Improbe(int rank, int tag, MPI_Comm comm, int* found, MPI_Message* message,
                MPI_Status* status) {
  return Call(comm, [&] { At(found) = Look(comm, rank, tag, status, &At(message)); });
}
int MPI_Mrecv(void* data, int count, MPI_Datatype type, MPI_Message* message, MPI_Status* status) {
  return Call([&] {
    const Buffer buffer(data, count, type);
    const auto receive = Take(At(message));
    Receive(*receive->comm, buffer, receive->envelope, status);
  });
}
int MPI_Imrecv(void* data, int count, MPI_Datatype type, MPI_Message* message, MPI_Request* it) {
  return Call([&] {
    Buffer buffer(data, count, type);
    At(it) = requests.Add(Take(At(message)));
    requests[*it]->buffer = std::move(buffer);
    requests[*it]->Start();
  });
}

}  // extern "C"
}  // namespace troupe::mpi
