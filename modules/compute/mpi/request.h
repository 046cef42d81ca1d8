// Request: a send, a receive or a collective that goes on after the call that has started it.
#pragma once

#include "troupe/compute/mpi/communicator.h"

namespace troupe::mpi {

enum class Action : uint8_t { kSend, kSynchronousSend, kBufferedSend, kReceive, kCollective };
enum class Unpacking : uint8_t { kDue, kDone };

// The index in MPI_Status::MPI_internal of the flag for a cancelled request. The number of bytes
// stands before it.
inline constexpr int kCancelledField = 2;

struct Request {
  // Returns a request that is not active. It reuses those that Recycle() has got.
  static std::shared_ptr<Request> New(MPI_Comm comm, Action action);
  static void Recycle(std::shared_ptr<Request> completed);

  void Start();
  // Returns the transfer that holds the request up, or null if it is done.
  const Transfer* Awaited() {
    if (operation) return operation->Advance();
    return transfer.done() ? nullptr : &transfer;
  }
  // Fills in the status of a request that is done, and unpacks what it has received, once.
  void Deliver(MPI_Status* status);

  Action action = Action::kSend;
  bool is_persistent = false, is_active = false, is_cancelled = false;
  Unpacking unpacking = Unpacking::kDue;
  std::shared_ptr<Communicator> comm;
  Envelope envelope;
  Buffer buffer;
  Transfer transfer;
  std::unique_ptr<Operation> operation;
};

inline auto& requests =
    *new Handles<MPI_Request, Request>(MPI_REQUEST_NULL, MPI_ERR_REQUEST, "request");

// Does nothing for MPI_PROC_NULL.
void StartTransfer(Transfer& transfer, Action action, Envelope envelope, const Buffer& buffer);
void DeliverMessage(const Communicator& comm, Envelope from, const Transfer& receive,
                    const Buffer& buffer, MPI_Status* status,
                    Unpacking unpacking = Unpacking::kDue);
void SetStatus(MPI_Status* status, int source, int tag = MPI_ANY_TAG, MPI_Count bytes = 0);

// Collectives, buffered sends and freed requests go on in the background.
void MoveToBackground(std::shared_ptr<Request> request);
void AdvanceBackground();
void FinishBackground();

// These are like Call(). `plan` gets an Operation.
int RunCollective(MPI_Comm comm, auto plan, const char* function = __builtin_FUNCTION()) {
  const auto body = [&] {
    Operation& operation = comms[comm]->Blocking();
    plan(operation);
    operation.Run();
  };
  return Call(comm, body, function);
}
int StartCollective(MPI_Comm comm, MPI_Request* handle, const std::function<void(Operation&)>& plan,
                    const char* function = __builtin_FUNCTION());

}  // namespace troupe::mpi
