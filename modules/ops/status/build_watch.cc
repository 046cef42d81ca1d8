#include "troupe/ops/status/build_watch.h"

#include <array>

#include "troupe/actors/node/status_of_node.h"
#include "troupe/rpc/flat_bytes.h"
#include "troupe/runtime/host.h"
#include "troupe/runtime/program_build.h"

namespace troupe {
namespace {

// The record has the build, and then the last wire::StatusFrame of its process.
constexpr char kFiguresRecord[] = "figures";
constexpr absl::Duration kBuildIsNew = absl::Hours(1);
constexpr kj::Duration kJudgeEvery = 5 * kj::SECONDS;

}  // namespace

void BuildWatch::OnMap(const SharedMap& map, const Introduction&) {
  const NodeEntry* const own = build_ ? nullptr : map->FindBoot(node_.boot());
  if (own == nullptr) return;
  build_ = own->build;
  if (auto former = ReadFormerWork()) {
    const absl::Time until = node_.machine().control().clock().Now() + kBuildIsNew;
    watching_ = Watch(*std::move(former), until).eagerlyEvaluate(nullptr);
  }
}

// Without a readable record there is no verdict, which is no reason to stop the node.
std::optional<WorkDone> BuildWatch::ReadFormerWork() const {
  DataDirectory* const directory = node_.machine().data_directory();
  if (directory == nullptr) return std::nullopt;
  const auto record = directory->Read(kFiguresRecord);
  if (!record.ok() || !*record) return std::nullopt;
  std::string_view in(reinterpret_cast<const char*>((*record)->data()), (*record)->size());
  uint64_t build = 0;
  if (!TakeFlat(in, build) || build == build_) return std::nullopt;
  auto words = kj::heapArray<capnp::word>(in.size() / sizeof(capnp::word));
  std::copy_n(in.begin(), words.asBytes().size(), words.asChars().begin());
  WorkDone work;
  const auto read = [&] { work.Add(ReadAnswer(Payload::Own(kj::mv(words)))); };
  if (kj::runCatchingExceptions(read) != nullptr) return std::nullopt;
  return work;
}

kj::Promise<void> BuildWatch::Watch(WorkDone former, absl::Time until) {
  Host& host = node_.machine().control();
  if (host.clock().Now() >= until) {
    worsening_.reset();
    return kj::READY_NOW;
  }
  return host.timer()
      .afterDelay(kJudgeEvery)
      .then([this] { return node_.CollectStatus(); })
      .catch_([](kj::Exception&&) { return Payload(); })
      .then([this, former = std::move(former), until](Payload&& status) mutable {
        if (!status.empty()) Judge(former, status);
        return Watch(std::move(former), until);
      });
}

void BuildWatch::Judge(const WorkDone& former, const Payload& status) {
  WorkDone work;
  work.Add(ReadAnswer(status));
  std::optional<Worsening> found = FindMoreFailedCalls(former, work);
  if (!found) found = FindWorseBackgroundWork(std::array{&former}, work);
  if (!found) found = FindSlowerCalls(former, work);
  if (found && !worsening_) {
    node_.machine().control().log().Warning(
        "this build does worse than the former one",
        {{"build", NameOfBuild(*build_)}, {"why", found->text}});
  }
  worsening_ = std::move(found);
}

// A worse build leaves the figures of the good one, so that its successor is compared with those.
kj::Promise<void> BuildWatch::Drain() {
  DataDirectory* const directory = node_.machine().data_directory();
  if (directory == nullptr || !build_ || worsening_) return kj::READY_NOW;
  return node_.CollectStatus()
      .then([directory, build = *build_](Payload&& status) {
        std::string record;
        AppendFlat(build, record);
        record.append(status.bytes());
        const auto bytes = std::as_bytes(std::span(record));
        return directory->Write(kFiguresRecord, {bytes.begin(), bytes.end()});
      })
      .catch_([](kj::Exception&&) {});  // A full disk must not disturb the stop.
}

void BuildWatch::Stop() {
  watching_ = nullptr;
  build_.reset();
  worsening_.reset();
}

void BuildWatch::AddStatus(StatusOfNode& status) const {
  if (worsening_) status.frame.setWorsening(worsening_->text.c_str());
}

void BuildWatch::AddMetrics(MetricsText& out) const {
  out.Begin(
      "troupe_build_worse", "gauge",
      "1 if this node does worse than with its former build. `sign` says in what, or is none.");
  out.Add({{"build", NameOfBuild(build_.value_or(0))},
           {"sign", worsening_ ? worsening_->sign : "none"}},
          worsening_ ? 1 : 0);
}

}  // namespace troupe
