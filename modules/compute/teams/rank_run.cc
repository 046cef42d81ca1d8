#include "troupe/compute/teams/rank_run.h"

#include <cstdlib>

#include "troupe/compute/blobs/blob_access.h"
#include "troupe/compute/node/temporary_error.h"
#include "troupe/compute/ranks/collective.h"
#include "troupe/compute/ranks/process_host.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/runtime/uv_machine.h"
#include "troupe/runtime/version.h"

namespace troupe {
namespace {

// Ends the process as an MPI program does, so that whatever flushes at exit gets to do so.
[[noreturn]] void ExitWithAllRanks(RankRun& run, ProcessHost& host) {
  constexpr uint32_t kLaneOfFinalize = 3;  // See MPI_Finalize().
  const RankGroup all = RankGroup::OfAll(run.messenger, /*context=*/0);
  Collective(run.messenger, all, kLaneOfFinalize, INT32_MAX).Barrier().Run();
  host.Report(RankReport::kFinished, run.result);
  host.Leave();
  std::exit(0);
}

}  // namespace

void RankRun::Run(const RankFunction& function) {
  Rank me(*this);
  function(me);
  messenger.Finish();
  blobs_.reset();
  client_ = nullptr;
  host.wait_limit = absl::InfiniteDuration();
}

Client& RankRun::client() {
  if (client_ != nullptr) return *client_;
  const ClientOptions options{{welcome.node_address}, welcome.cluster, host.NameOf(host.rank)};
  return *(client_ = std::make_unique<Client>(thread.host(), options));
}

Blobs RankRun::blobs() {
  if (!blobs_) blobs_ = BlobsBeside(client(), welcome.node_boot);
  return *blobs_;
}

std::optional<std::pair<RankReport, std::string>> ErrorOfRank(const std::function<void()>& work) {
  const auto error = kj::runCatchingExceptions([&] {
    try {
      work();
    } catch (const RankError& mistake) {
      Throw(Failed(mistake.what()));
    }
  });
  KJ_IF_MAYBE (e, error) {
    return {{MayBeTemporary(*e) ? RankReport::kInterrupted : RankReport::kFailed, Words(*e)}};
  }
  return std::nullopt;
}

void RunAsRank(const Functions& functions) {
  const auto failure = ErrorOfRank([&] {
    const auto host = ProcessHost::Join();
    const Welcome& welcome = host->welcome();
    SetSharedDirs({welcome.shared, welcome.not_shared});
    SetStandardErrorLogLevel(LogLevel::kError);
    UvMachineOptions options{.node = host->nodes[host->rank]};
    if (const auto& pem = welcome.certificates; !pem.empty()) {
      options.certificates = {pem[0], pem[1], pem[2], pem[3]};
    }
    auto machine = UvMachine::Create(std::move(options));
    if (!machine.ok()) throw RankError(std::string(machine.status().message()));
    const auto team = std::ranges::find(functions.teams, welcome.function,
                                        &std::pair<std::string, RankCode>::first);
    if (team == functions.teams.end())
      throw RankError("main() has not registered the function again");
    const auto thread = (*machine)->StartThread({"rank"}, [&](BlockingThread& self) {
      RankRun run(self, *host, welcome, std::nullopt);
      const auto error = ErrorOfRank([&] {
        if (MPIX_Adopt_rank)
          MPIX_Adopt_rank(kVersion, host.get(), &run.messenger, &run.checkpoints);
        run.Run(team->second.function);
        ExitWithAllRanks(run, *host);
      });
      host->Report(error->first, error->second);
    });
    while (true) ::pause();
  });
  ProcessHost::Abort(failure->second, 1);
}

}  // namespace troupe
