// The functions of mpi.h that complete requests, and those that read their statuses.
#include <cstring>

#include "troupe/compute/mpi/request.h"

namespace troupe::mpi {
namespace {

using Requests = std::span<MPI_Request>;

MPI_Count BytesOf(const MPI_Status* status) {
  MPI_Count bytes;
  std::memcpy(&bytes, At(status).MPI_internal, sizeof bytes);
  return bytes;
}

bool IsActive(MPI_Request handle) {
  return handle != MPI_REQUEST_NULL && requests[handle]->is_active;
}
const Transfer* AwaitedBy(MPI_Request handle) {
  return handle == MPI_REQUEST_NULL ? nullptr : requests[handle]->Awaited();
}
bool IsReady(MPI_Request handle) { return IsActive(handle) && !AwaitedBy(handle); }

// Returns whether MPI_Waitany() would return at once.
bool HasNews(Requests all) {
  return std::ranges::any_of(all, IsReady) || std::ranges::none_of(all, IsActive);
}

// Returns whether `done` is true, at the latest after moving the messages that can move.
bool Test(auto done) { return done() || (messenger->Poll(), done()); }

void AwaitAll(Requests all) {
  for (const MPI_Request handle : all) {
    while (const Transfer* transfer = AwaitedBy(handle)) {
      Await([&] { return AwaitedBy(handle) != transfer; }, transfer);
    }
  }
}
bool TestAll(Requests all) {
  return Test([&] { return std::ranges::none_of(all, AwaitedBy); });
}
void AwaitAny(Requests all) {
  Await([&] { return HasNews(all); }, "one of several requests");
}

// The request must be done.
void Complete(MPI_Request& handle, MPI_Status* status) {
  if (!IsActive(handle)) {
    if (status) status->MPI_ERROR = MPI_SUCCESS;
    return SetStatus(status, MPI_ANY_SOURCE);
  }
  Request& request = *requests[handle];
  request.is_active = false;
  if (request.is_persistent) return request.Deliver(status);
  auto owned = requests.Remove(handle);
  request.Deliver(status);
  if (request.operation || request.buffer.is_copy()) return;
  Request::Recycle(std::move(owned));
}

void CompleteAny(Requests all, MPI_Status* status, int* index) {
  const auto found = std::ranges::find_if(all, IsReady);
  MPI_Request none = MPI_REQUEST_NULL;
  At(index) = found == all.end() ? MPI_UNDEFINED : static_cast<int>(found - all.begin());
  Complete(found == all.end() ? none : *found, status);
}

// Completes the requests whose index is `chosen`, even if some of them have an error.
void CompleteEach(Requests all, MPI_Status* status, auto chosen) {
  std::optional<Refusal> error;
  for (size_t i = 0; i < all.size(); ++i) {
    if (!chosen(i)) continue;
    int code = MPI_SUCCESS;
    try {
      Complete(all[i], status);
    } catch (Refusal& refusal) {
      code = std::exchange(refusal.code, MPI_ERR_IN_STATUS);
      error = refusal;
    }
    if (status) status++->MPI_ERROR = code;
  }
  if (error) throw *error;
}

void CompleteAll(Requests all, MPI_Status* statuses) {
  CompleteEach(all, statuses, [](int) { return true; });
}

void CompleteSome(Requests all, int& count, int* indices, MPI_Status* statuses) {
  count = std::ranges::any_of(all, IsActive) ? 0 : MPI_UNDEFINED;
  CompleteEach(all, statuses, [&](int i) {
    if (!IsReady(all[i])) return false;
    At(indices + count++) = i;
    return true;
  });
}

}  // namespace

void SetStatus(MPI_Status* status, int source, int tag, MPI_Count bytes) {
  if (status == MPI_STATUS_IGNORE) return;
  status->MPI_SOURCE = source;
  status->MPI_TAG = tag;
  std::memcpy(status->MPI_internal, &bytes, sizeof bytes);
  status->MPI_internal[kCancelledField] = false;
}

extern "C" {

int MPI_Wait(MPI_Request* request, MPI_Status* status) {
  return Call([&] {
    AwaitAll(Array(request, 1));
    Complete(*request, status);
  });
}
int MPI_Waitall(int count, MPI_Request* all, MPI_Status* statuses) {
  return Call([&] {
    AwaitAll(Array(all, count));
    CompleteAll(Array(all, count), statuses);
  });
}
int MPI_Waitany(int count, MPI_Request* all, int* index, MPI_Status* status) {
  return Call([&] {
    AwaitAny(Array(all, count));
    CompleteAny(Array(all, count), status, index);
  });
}
int MPI_Waitsome(int count, MPI_Request* all, int* done, int* indices, MPI_Status* statuses) {
  return Call([&] {
    AwaitAny(Array(all, count));
    CompleteSome(Array(all, count), At(done), indices, statuses);
  });
}
int MPI_Test(MPI_Request* request, int* done, MPI_Status* status) {
  return Call([&] {
    if ((At(done) = TestAll(Array(request, 1)))) Complete(*request, status);
  });
}
int MPI_Testall(int count, MPI_Request* all, int* done, MPI_Status* statuses) {
  return Call([&] {
    if ((At(done) = TestAll(Array(all, count)))) CompleteAll(Array(all, count), statuses);
  });
}
int MPI_Testany(int count, MPI_Request* all, int* index, int* done, MPI_Status* status) {
  return Call([&] {
    At(index) = MPI_UNDEFINED;
    At(done) = Test([&] { return HasNews(Array(all, count)); });
    if (*done) CompleteAny(Array(all, count), status, index);
  });
}
int MPI_Testsome(int count, MPI_Request* all, int* done, int* indices, MPI_Status* statuses) {
  return Call([&] {
    TestAll(Array(all, count));
    CompleteSome(Array(all, count), At(done), indices, statuses);
  });
}
int MPI_Request_get_status(MPI_Request request, int* done, MPI_Status* status) {
  return Call([&] {
    At(done) = TestAll({&request, 1});
    if (*done) IsActive(request) ? requests[request]->Deliver(status) : Complete(request, status);
  });
}
int MPI_Request_free(MPI_Request* handle) {
  return Call([&] {
    const auto request = requests.Remove(At(handle));
    if (request->is_active) MoveToBackground(request);
  });
}
int MPI_Cancel(MPI_Request* handle) {
  return Call([&] {
    Request& request = *requests[At(handle)];
    if (messenger->Cancel(request.transfer)) request.is_cancelled = true;
  });
}

int MPI_Test_cancelled(const MPI_Status* status, int* is_cancelled) {
  return Call([&] { At(is_cancelled) = At(status).MPI_internal[kCancelledField]; });
}
int MPI_Get_count(const MPI_Status* status, MPI_Datatype type, int* count) {
  return Call([&] {
    const MPI_Count bytes = BytesOf(status), size = types[type]->size;
    At(count) = size == 0 ? 0 : bytes % size == 0 ? Narrow(bytes / size) : MPI_UNDEFINED;
  });
}
int MPI_Get_elements(const MPI_Status* status, MPI_Datatype type, int* count) {
  return Call([&] { At(count) = Narrow(types[type]->BasicElementsIn(BytesOf(status))); });
}
int MPI_Get_elements_x(const MPI_Status* status, MPI_Datatype type, MPI_Count* count) {
  return Call([&] { At(count) = types[type]->BasicElementsIn(BytesOf(status)); });
}

}  // extern "C"
}  // namespace troupe::mpi
