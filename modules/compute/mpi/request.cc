#include "troupe/compute/mpi/request.h"

#include <deque>

namespace troupe::mpi {
namespace {

auto& spare_requests = *new std::vector<std::shared_ptr<Request>>;
auto& background = *new std::vector<std::shared_ptr<Request>>;
// Sends need no help to go on, and may be too many to look at all of them in each round.
auto& background_sends = *new std::deque<std::shared_ptr<Request>>;

// Buffered sends copy their data to the heap. The attached buffer only sets their limit.
MutableBytes attached;
size_t buffered_bytes = 0;

// Looks at the next `count` sends in turn, and frees those that are done.
void ReapSends(size_t count = SIZE_MAX) {
  for (count = std::min(count, background_sends.size()); count > 0; --count) {
    auto send = std::move(background_sends.front());
    background_sends.pop_front();
    if (send->Awaited()) {
      background_sends.push_back(std::move(send));
    } else if (send->action == Action::kBufferedSend) {
      buffered_bytes -= send->buffer.bytes().size();
    }
  }
}

bool HasBufferFor(size_t size) {
  if (buffered_bytes + size > attached.size()) ReapSends();
  return buffered_bytes + size <= attached.size();
}

void StartBuffered(Envelope to, const Buffer& buffer) {
  const size_t size = buffer.bytes().size();
  while (!HasBufferFor(size) && messenger->Poll()) continue;
  if (!HasBufferFor(size)) {
    Refuse(MPI_ERR_BUFFER, "needs ", buffered_bytes + size,
           " bytes from MPI_Buffer_attach(), but has ", attached.size());
  }
  auto copy = Request::New(MPI_COMM_WORLD, Action::kBufferedSend);
  copy->buffer = buffer.Snapshot();
  messenger->StartSend(copy->transfer, to, copy->buffer.bytes());
  if (!copy->transfer.done()) buffered_bytes += size;
  MoveToBackground(std::move(copy));
}

}  // namespace

void StartTransfer(Transfer& transfer, Action action, Envelope envelope, const Buffer& buffer) {
  if (envelope.peer == MPI_PROC_NULL) return;
  if (action == Action::kReceive)
    return messenger->StartReceive(transfer, envelope, buffer.bytes());
  if (action == Action::kBufferedSend) return StartBuffered(envelope, buffer);
  const auto mode = action == Action::kSend ? SendMode::kStandard : SendMode::kSynchronous;
  messenger->StartSend(transfer, envelope, buffer.Pack(), mode);
}

void DeliverMessage(const Communicator& comm, Envelope from, const Transfer& receive,
                    const Buffer& buffer, MPI_Status* status, Unpacking unpacking) {
  if (from.peer == MPI_PROC_NULL) return SetStatus(status, MPI_PROC_NULL);
  const auto& [envelope, sent] = receive.arrival();
  const size_t size = std::min<size_t>(sent, buffer.bytes().size());
  if (unpacking == Unpacking::kDue) buffer.Unpack(size);
  SetStatus(status, comm.index_of[envelope.peer], envelope.tag, size);
  if (size == sent) return;
  throw Refusal{
      MPI_ERR_TRUNCATE,
      absl::StrCat("has room for ", size, " bytes, but ", messenger->NameOf(envelope.peer),
                   " has sent ", sent, " with tag ", envelope.tag),
      comm.handle};
}

std::shared_ptr<Request> Request::New(MPI_Comm comm, Action action) {
  if (spare_requests.empty()) spare_requests.push_back(std::make_shared<Request>());
  auto request = std::move(spare_requests.back());
  spare_requests.pop_back();
  request->comm = comms[comm];
  request->action = action;
  request->is_cancelled = false;
  request->unpacking = Unpacking::kDue;
  return request;
}

void Request::Recycle(std::shared_ptr<Request> completed) {
  spare_requests.push_back(std::move(completed));
}

void Request::Deliver(MPI_Status* status) {
  if (action == Action::kReceive && !is_cancelled) {
    return DeliverMessage(*comm, envelope, transfer, buffer, status,
                          std::exchange(unpacking, Unpacking::kDone));
  }
  SetStatus(status, MPI_ANY_SOURCE);
  if (status) status->MPI_internal[kCancelledField] = is_cancelled;
}

void Request::Start() {
  if (is_active) Refuse(MPI_ERR_REQUEST, "got a request that is still active: wait for it first");
  StartTransfer(transfer, action, envelope, buffer);
  is_active = true;
  is_cancelled = false;
  unpacking = Unpacking::kDue;
}

int StartCollective(MPI_Comm comm, MPI_Request* handle, const std::function<void(Operation&)>& plan,
                    const char* function) {
  const auto body = [&] {
    const auto request = Request::New(comm, Action::kCollective);
    uint32_t& count = request->comm->non_blocking_count;
    request->operation =
        std::make_unique<Operation>(*request->comm, kNonBlocking, count & INT32_MAX);
    plan(*request->operation);
    ++count;
    request->is_active = true;
    At(handle) = requests.Add(request);
    MoveToBackground(request);
  };
  return Call(comm, body, function);
}

void MoveToBackground(std::shared_ptr<Request> request) {
  if (!request->Awaited()) return request->Deliver(MPI_STATUS_IGNORE);
  const bool sends = request->action != Action::kReceive && request->action != Action::kCollective;
  if (!sends) return background.push_back(std::move(request));
  ReapSends(2);  // More than it adds, so that those that are done cannot pile up.
  background_sends.push_back(std::move(request));
}

void AdvanceBackground() {
  if (!background_sends.empty()) ReapSends(1);
  std::erase_if(background, [](const std::shared_ptr<Request>& request) {
    if (request->Awaited()) return false;
    try {
      request->Deliver(MPI_STATUS_IGNORE);
    } catch (const Refusal& refusal) {
      messenger->Fail("a freed request " + refusal.text);
    }
    return true;
  });
}

void FinishBackground() {
  // A freed receive may never get a message.
  const auto is_receive = [](const auto& request) { return request->action == Action::kReceive; };
  const auto finished = [&] {
    ReapSends();
    return background_sends.empty() && std::ranges::all_of(background, is_receive);
  };
  Await(finished, "its last sends");
}

extern "C" {

int MPI_Buffer_attach(void* memory, int size) {
  return Call([&] {
    if (!attached.empty()) Refuse(MPI_ERR_BUFFER, "needs MPI_Buffer_detach() first");
    attached = Array(static_cast<std::byte*>(memory), size);
  });
}
int MPI_Buffer_detach(void* memory, int* size) {
  return Call([&] {
    Await([] { return HasBufferFor(attached.size()); }, "its buffered sends");
    At(static_cast<void**>(memory)) = attached.data();
    At(size) = std::exchange(attached, {}).size();
  });
}

}  // extern "C"
}  // namespace troupe::mpi
