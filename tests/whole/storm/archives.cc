#include "archives.h"

#include <map>

#include "absl/strings/match.h"
#include "absl/strings/str_cat.h"
#include "archive.troupe.h"
#include "troupe/queries/queries.h"
#include "troupe/rpc/status.h"
#include "troupe/state_map/disk_map.h"

namespace troupe::sim {
namespace {

constexpr char kArchivist[] = "archivist";
constexpr char kStepFails[] = "this step is to fail";
constexpr size_t kArchives = 4;
constexpr uint32_t kFiles = 60;  // A leaf has about five, so leaves are split and emptied often.
constexpr size_t kOpenArchiveCallsMax = 12;
constexpr uint64_t kClearEvery = 37;

// For each file, the step that has written it. In the changes of a step, 0 erases the file.
using Files = std::map<uint64_t, uint64_t>;

std::string TextOfStep(uint64_t step) { return absl::StrCat(step, std::string(700, '.')); }

Files ChangesOfStep(uint64_t step) {
  Random random(step);
  Files changes;
  for (int i = 0; i < 4; ++i) changes[random.Below(kFiles)] = step;
  for (uint64_t file = random.Below(kFiles), left = step % 5 == 0 ? 12 : 1; left > 0; --left)
    changes[file++] = 0;
  return changes;
}

Files FilesAfter(uint64_t steps) {
  Files files;
  for (uint64_t step = steps - steps % kClearEvery; step <= steps; ++step) {
    for (const auto& [file, written] : ChangesOfStep(step)) files[file] = written;
  }
  std::erase_if(files, [](const auto& file) { return file.second == 0; });
  return files;
}

class ArchiveActor final : public Archive::Actor {
  Task<Archive::StepReply> Step(bool fail) override {
    if (++steps_ % kClearEvery == 0) files_.Clear();
    for (const auto& [file, written] : ChangesOfStep(steps_)) {
      if (written == 0) {
        co_await files_.Erase(file);
      } else {
        co_await files_.Put(file, TextOfStep(written));
      }
    }
    if (fail) throw Failed(kStepFails);
    const auto seen = co_await Inspect(steps_ % kFiles, 2);
    co_return {steps_, seen.wrong};
  }
  Task<Archive::InspectReply> Inspect(uint64_t from, uint32_t count) const override {
    const uint64_t steps = steps_;
    const Files expected = FilesAfter(steps);
    if (files_.size() != expected.size()) co_return {steps, "the size"};
    const auto found = co_await files_.From(from, count);
    auto next = expected.lower_bound(from);
    for (const auto& [file, text] : found) {
      if (next == expected.end() || file != next->first || text != TextOfStep(next++->second))
        co_return {steps, absl::StrCat("file ", file)};
    }
    co_return {steps, found.size() < count && next != expected.end() ? "the end" : ""};
  }
  void Save(ArchiveState::Builder out) const override { out.setSteps(steps_); }
  void Load(ArchiveState::Reader in) override { steps_ = in.getSteps(); }

  uint64_t steps_ = 0;
  DiskMap<uint64_t, std::string> files_{*this, "files"};
};

class Archives final : public Workload {
 public:
  Archives(Testbed& bed, Random random)
      : Workload("archives", bed, random), client_(bed.AddClient(kArchivist)) {}

 private:
  static std::string KeyOf(size_t archive) { return absl::StrCat("archive", archive); }

  void Start() override {
    Repeat(kArchivist, absl::Milliseconds(80), [this] {
      if (open_ >= kOpenArchiveCallsMax) return;
      const std::string key = KeyOf(random_.Below(kArchives));
      const uint64_t kind = random_.Below(100);
      if (kind < 2) return Erase(key);
      if (kind < 10) return List();
      if (kind < 30) return Inspect(key, random_.Below(kFiles), 10);
      Step(key, /*fail=*/kind < 37);
    });
  }

  void Check() override {
    if (!AwaitIdle()) return;
    const uint64_t before = answered_;
    for (size_t i = 0; i < kArchives; ++i) Inspect(KeyOf(i), 0, kFiles);
    List();
    if (AwaitIdle() && answered_ != before + kArchives + 1)
      bed_.problem("healing", "the archives cannot be read: " + last_error_);
  }

  void Step(const std::string& key, bool fail) {
    const auto number = Invoke(key, "add", {"1"});
    if (fail) history_.Refuse(bed_.Now(), number);
    Judge(key, number, client_.Get<Archive>(key).Step(fail).AsPromise());
  }
  void Inspect(const std::string& key, uint64_t from, uint32_t count) {
    const auto number = Invoke(key, "get");
    Judge(key, number, client_.Get<Archive>(key).Inspect(from, count).AsPromise());
  }
  void Erase(const std::string& key) {
    auto note = [this, number = Invoke(key, "erase")](bool) {
      history_.Return(bed_.Now(), number, "");
    };
    Await(ActorQueries(client_).Erase<Archive>(key).AsPromise().then(kj::mv(note)));
  }
  void List() {
    std::map<std::string, History::Number> numbers;
    for (size_t i = 0; i < kArchives; ++i) numbers[KeyOf(i)] = Invoke(KeyOf(i), "get");
    auto note = [this, numbers](ActorPage&& page) {
      std::map<std::string, uint64_t> steps;
      for (const auto& one : page.actors) steps[one.key] = one.state<ArchiveState>().steps;
      for (const auto& [key, number] : numbers)
        history_.Return(bed_.Now(), number, absl::StrCat(steps[key]));
    };
    Await(ActorQueries(client_).List<Archive>({.with_state = true}).AsPromise().then(kj::mv(note)));
  }

  History::Number Invoke(const std::string& key, const char* call,
                         std::vector<std::string> arguments = {}) {
    return history_.Invoke(bed_.Now(), kArchivist, key, call, std::move(arguments));
  }
  template <typename Reply>
  void Judge(const std::string& key, History::Number number, kj::Promise<Reply> answer) {
    Await(answer.then([this, key, number](Reply&& reply) {
      history_.Return(bed_.Now(), number, absl::StrCat(reply.steps));
      if (!reply.wrong.empty())
        Report(absl::StrCat(key, ", after ", reply.steps, " steps: ", reply.wrong, " is wrong"));
    }));
  }
  void Await(kj::Promise<void> call) {
    ++open_;
    auto failed = [this](kj::Exception&& e) {
      last_error_ = Words(e);
      const auto has = [this](const char* words) { return absl::StrContains(last_error_, words); };
      if (IsUnexplained(e) && !has(kStepFails) && !has("Erased")) Report(last_error_);
    };
    tasks_.add(call.then([this] { ++answered_; }, kj::mv(failed)).then([this] { --open_; }));
  }

  Client& client_;
  std::string last_error_;
};

}  // namespace

Workload::Maker HostArchives(const WorkloadPlan& plan, Registry& registry) {
  Random random = Random(plan.seed).Fork("archives");
  registry.Host<ArchiveActor>({.idle_timeout = absl::Milliseconds(40 << random.Below(7))});
  return [random](Testbed& bed) { return std::make_unique<Archives>(bed, random); };
}

}  // namespace troupe::sim
