#include "troupe/compute/teams/rank_run.h"

#include <cstdio>
#include <cstdlib>

#include "troupe/compute/blobs/blob_access.h"
#include "troupe/compute/node/temporary_error.h"
#include "troupe/compute/ranks/process_host.h"
#include "troupe/compute/shared_dirs.h"
#include "troupe/runtime/uv_machine.h"
#include "troupe/runtime/version.h"

// These two are the same in each MPI, so troupe needs no mpi.h for them.
extern "C" [[gnu::weak]] int MPI_Init_thread(int*, char***, int required, int* provided);
extern "C" [[gnu::weak]] int MPI_Finalize();

namespace troupe {
namespace {

constexpr int kMpiThreadSerialized = 2;

// Ends the process as an MPI program does, so that whatever flushes at exit gets to do so.
[[noreturn]] void RunAndExit(RankRun& run, const RankFunction& function) {
  int provided = 0;
  if (LinksMpi() && MPI_Init_thread(nullptr, nullptr, kMpiThreadSerialized, &provided) != 0) {
    throw RankError("MPI_Init() has failed");
  }
  run.Run(function);
  if (LinksMpi()) MPI_Finalize();
  run.host.Report(RankReport::kFinished, run.result);
  std::exit(0);
}

}  // namespace

bool LinksMpi() { return MPI_Init_thread != nullptr; }

void RankRun::Run(const RankFunction& function) {
  Rank me(*this);
  function(me);
  blobs_.reset();
  client_ = nullptr;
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
  std::unique_ptr<ProcessHost> host;
  const auto failure = ErrorOfRank([&] {
    host = ProcessHost::Join();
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
        if (MPIX_Adopt_rank) MPIX_Adopt_rank(kVersion, host.get(), &run.checkpoints);
        RunAndExit(run, team->second.function);
      });
      host->Report(error->first, error->second);
    });
    while (true) ::pause();
  });
  if (host != nullptr) host->Abort(failure->second);
  std::fprintf(stderr, "troupe: %s\n", failure->second.c_str());
  std::_Exit(1);
}

}  // namespace troupe
