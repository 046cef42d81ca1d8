#include "troupe/compute/program/task_child.h"

#include <malloc.h>
#include <semaphore.h>

#include <cstdio>
#include <cstdlib>
#include <iostream>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "absl/strings/str_split.h"
#include "troupe/compute/node/blob_backend.h"
#include "troupe/compute/program/file_streams.h"
#include "troupe/compute/ranks/flush_output.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/uv_machine.h"

namespace troupe {
namespace {

// A child needs milliseconds to start, unless main() loads much data before Program::Run().
constexpr absl::Duration kTaskChildStartLimit = absl::Minutes(5);
constexpr int kTaskChildStartsMax = 3;

// The header of each message between parent and child. The payload follows as a second message.
// Both processes run the same program, so the struct is sent as raw bytes.
struct ChildHead {
  enum class Kind : uint8_t {
    // From the parent. The first six send a setting, such as the function's name, which the child
    // keeps for all later tasks.
    kWorker,
    kBag,
    kFunction,
    kCommon,
    kSharedPaths,  // The two lists of SharedDirs, with a zero byte between their paths.
    kSharedExcept,
    kRun,        // The bytes are the input.
    kBlobDone,   // Answers kPut, kGet or kErase.
    kBlobError,  // The bytes are the text of the error.
    // From the child.
    kReady,
    kPut,
    kGet,
    kErase,
    kOutcome,
  } kind;
  uint64_t number = 0;  // The task's number, a RunOutcome::Kind, or the type of an error.
  Blob blob = {};
  uint64_t offset = 0;
  uint64_t size = 0;
  PutOptions put = {};
  ErrorCode code = ErrorCode::kNone;
};
using ChildKind = ChildHead::Kind;

struct ChildMessage {
  ChildHead head;
  std::string bytes;
};

struct ChildPipe {
  bool Send(const ChildHead& head, std::string_view bytes = "") const {
    return channel.Send({ToBytes(head), bytes}, give_up);
  }
  std::optional<ChildMessage> Receive() const {
    const auto head = channel.Receive(give_up);
    if (!head || head->size() != sizeof(ChildHead)) return std::nullopt;
    auto bytes = channel.Receive(give_up);
    if (!bytes) return std::nullopt;
    return ChildMessage{FromBytes<ChildHead>(*head), *std::move(bytes)};
  }

  TwinChannel& channel;
  TwinChannel::GiveUp give_up;
};

// ---- In the parent

class TaskChildProcess final : public TaskProcess {
 public:
  RunOutcome Run(const std::string& function, TaskContext& task, std::string_view input) override {
    if (child_ == nullptr || child_->ended()) {
      std::string why = Start(task);
      for (int i = 1; i < kTaskChildStartsMax && !why.empty() && !task.stopped(); ++i) {
        task.Sleep(absl::Seconds(1));
        why = Start(task);
      }
      if (!why.empty()) return {RunOutcome::Kind::kUnable, why};
    }
    const ChildPipe pipe{child_->channel(), [&] { return task.stopped() || child_->ended(); }};
    bool open =
        Set(pipe, ChildKind::kWorker, task.worker()) && Set(pipe, ChildKind::kBag, task.bag()) &&
        Set(pipe, ChildKind::kFunction, function) && Set(pipe, ChildKind::kCommon, task.common()) &&
        pipe.Send({ChildKind::kRun, task.number()}, input);
    while (open) {
      auto message = pipe.Receive();
      if (!message || task.stopped()) break;
      if (message->head.kind == ChildKind::kOutcome) {
        return {static_cast<RunOutcome::Kind>(message->head.number), std::move(message->bytes)};
      }
      open = ServeBlobs(pipe, task, *std::move(message));
    }
    return {RunOutcome::Kind::kCrashed, "its process " + std::exchange(child_, nullptr)->End()};
  }

 private:
  // Returns why no child runs, or an empty text.
  std::string Start(TaskContext& task) {
    child_ = nullptr;
    texts_.clear();
    auto started = TwinProcess::Start();
    if (!started.ok()) return std::string(started.status().message());
    TwinProcess& child = **started;
    const Clock& clock = task.thread().host().clock();
    const absl::Time limit = clock.Now() + kTaskChildStartLimit;
    const ChildPipe pipe{child.channel(),
                         [&] { return task.stopped() || child.ended() || clock.Now() > limit; }};
    if (!pipe.Receive()) return absl::StrCat("it ", child.End(), " before Program::Run()");
    const SharedDirs shared = GetSharedDirs();
    const std::string zero(1, '\0');
    Set(pipe, ChildKind::kSharedExcept, absl::StrJoin(shared.except, zero));
    Set(pipe, ChildKind::kSharedPaths, absl::StrJoin(shared.paths, zero));
    child_ = *std::move(started);
    return "";
  }

  // Sends the setting `kind` with the value `text` to the child, unless the child has this value.
  bool Set(const ChildPipe& pipe, ChildKind kind, const std::string& text) {
    if (texts_[kind] == text) return true;
    texts_[kind] = text;
    return pipe.Send({kind}, text);
  }

  static bool ServeBlobs(const ChildPipe& pipe, TaskContext& task, ChildMessage request) {
    const ChildHead& head = request.head;
    ChildHead done{ChildKind::kBlobDone};
    SharedBytes bytes;
    try {
      if (head.kind == ChildKind::kPut) {
        done.blob = task.Wait(task.blobs().Put(std::move(request.bytes), head.put));
      } else if (head.kind == ChildKind::kGet) {
        bytes = task.Wait(task.blobs().Get(head.blob, head.offset, head.size));
      } else if (head.kind == ChildKind::kErase) {
        task.Wait(task.blobs().Erase(head.blob));
      } else {
        return false;
      }
    } catch (const kj::Exception& error) {
      return pipe.Send({.kind = ChildKind::kBlobError,
                        .number = static_cast<uint64_t>(error.getType()),
                        .code = ErrorCodeOf(error)},
                       Words(error));
    }
    return pipe.Send(done, bytes.text());
  }

  std::unique_ptr<TwinProcess> child_;
  std::map<ChildKind, std::string> texts_;
};

// ---- In the child

// Blob access for a child process: forwards each request to the parent process, and blocks until
// the parent has answered.
class ParentsBlobs final : public BlobBackend {
 public:
  explicit ParentsBlobs(const ChildPipe& pipe) : pipe_(pipe) {}

  kj::Promise<Blob> Put(SharedBytes bytes, PutOptions options) override {
    return kj::evalNow(
        [&] { return Ask({.kind = ChildKind::kPut, .put = options}, bytes.text()).head.blob; });
  }
  kj::Promise<SharedBytes> Get(Blob blob, uint64_t offset, uint64_t size) override {
    return kj::evalNow([&] {
      return SharedBytes(Ask({ChildKind::kGet, 0, blob, offset, size}).bytes);
    });
  }
  kj::Promise<void> Erase(Blob blob) override {
    return kj::evalNow([&]() -> kj::Promise<void> {
      Ask({ChildKind::kErase, 0, blob});
      return kj::READY_NOW;
    });
  }

 private:
  ChildMessage Ask(const ChildHead& head, std::string_view bytes = "") {
    std::optional<ChildMessage> answer;
    if (pipe_.Send(head, bytes)) answer = pipe_.Receive();
    if (!answer) Throw(Disconnected("the parent process has exited"));
    if (answer->head.kind == ChildKind::kBlobDone) return *std::move(answer);
    Throw(TroupeError(static_cast<kj::Exception::Type>(answer->head.number), answer->bytes,
                      answer->head.code));
  }

  const ChildPipe& pipe_;
};

class TaskInChild final : public TaskContext {
 public:
  TaskInChild(TwinChannel& parent, BlockingThread& thread)
      : pipe_{parent, [] { return false; }},
        thread_(thread),
        blobs_(std::make_shared<ParentsBlobs>(pipe_)) {}

  void Serve(const TaskFunctions& functions) {
    if (!pipe_.Send({ChildKind::kReady})) return;
    while (auto message = pipe_.Receive()) {
      if (message->head.kind != ChildKind::kRun) {
        texts_[message->head.kind] = std::move(message->bytes);
        if (message->head.kind == ChildKind::kSharedPaths) {
          SetSharedDirs({absl::StrSplit(texts_[ChildKind::kSharedPaths], '\0'),
                         absl::StrSplit(texts_[ChildKind::kSharedExcept], '\0')});
        }
        continue;
      }
      number_ = message->head.number;
      const RunOutcome outcome =
          RunTask(functions, texts_[ChildKind::kFunction], *this, message->bytes);
      std::cout.flush();  // The result must not count before the task's output is written.
      FlushFileStreams([](int) { return true; });
      FlushOutput();
      if (!pipe_.Send({ChildKind::kOutcome, static_cast<uint64_t>(outcome.kind)}, outcome.bytes)) {
        return;
      }
    }
  }

  const std::string& bag() const override { return texts_[ChildKind::kBag]; }
  uint64_t number() const override { return number_; }
  const std::string& common() const override { return texts_[ChildKind::kCommon]; }
  const std::string& worker() const override { return texts_[ChildKind::kWorker]; }
  bool stopped() const override { return false; }  // The parent ends the child instead.
  Blobs& blobs() override { return blobs_; }
  BlockingThread& thread() override { return thread_; }

 private:
  const ChildPipe pipe_;
  BlockingThread& thread_;
  Blobs blobs_;
  mutable std::map<ChildKind, std::string> texts_;  // A text that was never sent is empty.
  uint64_t number_ = 0;
};

}  // namespace

std::unique_ptr<TaskProcess> StartTaskChild() { return std::make_unique<TaskChildProcess>(); }

void ServeAsTaskChild(TwinChannel& parent, const TaskFunctions& functions) {
  // Each task reuses the buffers of the last one. Fresh pages cost a sort a sixth of its time.
  ::mallopt(M_MMAP_THRESHOLD, 32 << 20);
  ::mallopt(M_TRIM_THRESHOLD, 64 << 20);
  auto machine = UvMachine::Create({.node = "task"});
  if (!machine.ok()) std::_Exit(1);
  static sem_t ended;
  ::sem_init(&ended, 0, 0);
  std::signal(kTwinExitSignal, [](int) { ::sem_post(&ended); });
  const auto thread = (*machine)->StartThread({"task"}, [&](BlockingThread& self) {
    KJ_DEFER(::sem_post(&ended));
    TaskInChild(parent, self).Serve(functions);
  });
  while (::sem_wait(&ended) != 0) continue;
  // A task whose result nobody needs may still run. Even so, the buffers of earlier tasks must be
  // written. The rest of main() is only for the node.
  std::exit(0);
}

}  // namespace troupe
