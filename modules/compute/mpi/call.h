// What all functions of mpi.h share: the state of the process, errors, and handles.
//
// The library destroys none of its globals, because a program may exit with open transfers.
#pragma once

#include <atomic>
#include <mutex>
#include <thread>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/compute/mpi/include/mpi.h"
#include "troupe/compute/ranks/messenger.h"
#include "troupe/compute/ranks/process_host.h"

namespace troupe::mpi {

inline ProcessHost* host = nullptr;     // From MPI_Init() on.
inline Messenger* messenger = nullptr;  // From MPI_Init() until MPI_Finalize().
inline int thread_level = MPI_THREAD_SINGLE;

// ---- Errors

// A wrong argument, which goes to an error handler. All other exceptions end the team.
struct Refusal {
  int code;
  std::string text;               // Follows the name of the function.
  MPI_Comm comm = MPI_COMM_NULL;  // Has the handler, if the call itself names no communicator.
};

template <typename... Words>
[[noreturn, gnu::cold, gnu::noinline]] void Refuse(int code, Words... words) {
  throw Refusal{code, absl::StrCat(words...)};
}

// Handles the current exception. Returns its code if the program may go on. Only what a
// user's own function throws can leave it.
int HandleError(const char* function, MPI_Comm comm);

// These check an argument, and return it.
template <typename T>
T& At(T* pointer) {
  if (pointer == nullptr) Refuse(MPI_ERR_ARG, "got a null pointer where it needs a variable");
  return *pointer;
}
inline int Count(int count) {
  if (count < 0) Refuse(MPI_ERR_COUNT, "got the count ", count, ", but it must not be negative");
  return count;
}
template <typename T>
std::span<T> Array(T* first, int count) {
  return {Count(count) > 0 ? &At(first) : nullptr, static_cast<size_t>(count)};
}
inline int Index(int index, size_t size, int code = MPI_ERR_RANK, const char* noun = "rank") {
  if (static_cast<size_t>(index) < size) return index;
  Refuse(code, "got the ", noun, " ", index, ", but it must be from 0 to ", int64_t(size) - 1);
}

inline int Narrow(MPI_Count n) { return std::in_range<int>(n) ? int(n) : MPI_UNDEFINED; }
void CopyArray(const auto& from, auto* to, int room) {
  const int count = std::min<int>(from.size(), room);
  std::copy_n(from.begin(), count, Array(to, count).begin());
}
// Writes at most `room` bytes, with the final zero. Returns the length.
inline int CopyText(std::string_view text, char* to, size_t room) {
  const size_t length = text.copy(to, room - 1);
  to[length] = 0;
  return static_cast<int>(length);
}

// ---- Calls

// With MPI_THREAD_MULTIPLE, threads take turns in the library. Callbacks may enter it again.
class Turn {
 public:
  Turn() {
    if (thread_level == MPI_THREAD_MULTIPLE && depth_++ == 0) Take();
  }
  ~Turn() {
    if (thread_level == MPI_THREAD_MULTIPLE && --depth_ == 0) mutex_.unlock();
  }
  static void LetOthersIn() {
    if (waiting_ == 0) return;
    mutex_.unlock();
    std::this_thread::yield();
    Take();
  }

 private:
  [[gnu::noinline]] static void Take() {
    ++waiting_;
    mutex_.lock();
    --waiting_;
  }
  static inline std::mutex
      mutex_;  // Not recursive, so that a callback that waits releases it whole.
  static inline thread_local int depth_ = 0;
  static inline std::atomic<int> waiting_;
};

// Like Messenger::WaitUntil(). It only polls if another thread may be the one to end the wait.
void Await(auto done, auto awaited) {
  if (thread_level != MPI_THREAD_MULTIPLE) return messenger->WaitUntil(done, awaited);
  for (; !done(); Turn::LetOthersIn()) messenger->Poll();
}
inline void Await(const Transfer& transfer) {
  if (!transfer.done()) Await([&] { return transfer.done(); }, &transfer);
}

// Runs the body of a function of mpi.h. Its errors go to the handler of `comm`.
int Call(MPI_Comm comm, auto body, const char* function = __builtin_FUNCTION()) {
  const Turn turn;
  try {
    if (!messenger) Refuse(MPI_ERR_OTHER, "must be called between MPI_Init() and MPI_Finalize()");
    body();
    return MPI_SUCCESS;
  } catch (...) {
    return HandleError(function, comm);
  }
}
int Call(auto body, const char* function = __builtin_FUNCTION()) {
  return Call(MPI_COMM_WORLD, body, function);
}

// ---- Handles

// The objects of one kind. Their handles are small numbers, so that a wrong one can be noticed.
template <typename Handle, typename T>
class Handles {
 public:
  Handles(Handle null, int error, const char* noun) : null_(null), error_(error), noun_(noun) {}

  static bool IsPredefined(Handle handle) { return uintptr_t(handle) < kFirstOfUser; }
  bool Has(Handle handle) const { return Slot(handle) < slots_.size() && slots_[Slot(handle)]; }
  const std::shared_ptr<T>& operator[](Handle handle) const {
    if (Has(handle)) return slots_[Slot(handle)];
    Refuse(error_, "got ", handle == null_ ? "a null " : "a freed or unknown ", noun_);
  }

  void Predefine(Handle handle, std::shared_ptr<T> object) { slots_[Slot(handle)] = object; }
  Handle Add(T object) { return Add(std::make_shared<T>(std::move(object))); }
  Handle Add(std::shared_ptr<T> object) {
    if (free_.empty()) {
      free_.push_back(Handle(slots_.size() - kPredefined + kFirstOfUser));
      slots_.emplace_back();
    }
    const Handle handle = free_.back();
    free_.pop_back();
    slots_[Slot(handle)] = std::move(object);
    return handle;
  }
  // Sets the handle to null. The object lives on while others use it.
  std::shared_ptr<T> Remove(Handle& handle) {
    if ((*this)[handle] && IsPredefined(handle)) Refuse(error_, "cannot free a predefined ", noun_);
    free_.push_back(handle);
    return std::move(slots_[Slot(std::exchange(handle, null_))]);
  }

 private:
  // The ABI reserves the low numbers. Those of one kind follow its null handle.
  static constexpr uintptr_t kFirstOfUser = 4096, kPredefined = 256;
  size_t Slot(Handle handle) const {
    if (!IsPredefined(handle)) return uintptr_t(handle) - kFirstOfUser + kPredefined;
    const size_t slot = uintptr_t(handle) - uintptr_t(null_);
    return slot < kPredefined ? slot : 0;
  }

  const Handle null_;
  const int error_;
  const char* const noun_;
  std::vector<std::shared_ptr<T>> slots_{kPredefined};
  std::vector<Handle> free_;
};

}  // namespace troupe::mpi
