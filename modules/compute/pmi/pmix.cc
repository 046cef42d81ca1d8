#include "troupe/compute/pmi/pmix.h"

#include <dlfcn.h>
#include <unistd.h>

#include <array>
#include <cstdint>
#include <cstdlib>
#include <span>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/compute/rank_data.h"

namespace troupe {
namespace {

// The few parts of the standard's ABI that are needed, so that troupe builds without its headers.
constexpr int kPmixNotSupported = -47;
constexpr int kPmixDoneAtOnce = -157;
constexpr uint32_t kPmixAllRanks = UINT32_MAX - 1;
enum class PmixType : uint16_t { kBool = 1, kString = 3, kUint32 = 14, kRank = 40, kRegex = 49 };
struct PmixProcess {
  std::array<char, 256> job;
  uint32_t rank;
};
struct PmixArray {
  uint16_t type;
  size_t size;
  void* elements;
};
using PmixDone = void(int status, void* context);
using PmixFenced = void(int status, const char* bytes, size_t size, void* context,
                        void (*release)(void*), void* released);

// The library passes no object to this callback.
const PmiJob* job_of_pmix = nullptr;
PmiEvents* events_of_pmix = nullptr;

int OnPmixConnected(const PmixProcess* process, void* events, PmixDone*, void*) {
  static_cast<PmiEvents*>(events)->OnInit(static_cast<int>(process->rank));
  return kPmixDoneAtOnce;
}

int OnPmixFinalized(const PmixProcess* process, void* events, PmixDone*, void*) {
  static_cast<PmiEvents*>(events)->OnFinalize(static_cast<int>(process->rank));
  return kPmixDoneAtOnce;
}

// The rank waits until its node ends it.
int OnPmixAbort(const PmixProcess* process, void* events, int code, const char*, PmixProcess*,
                size_t, PmixDone*, void*) {
  static_cast<PmiEvents*>(events)->OnAbort(static_cast<int>(process->rank), code, "");
  return 0;
}

int OnPmixFence(const PmixProcess* processes, size_t count, const void*, size_t, char* bytes,
                size_t size, PmixFenced* done, void* context) {
  const bool has_all =
      count == job_of_pmix->machines.size() || (count == 1 && processes[0].rank == kPmixAllRanks);
  if (!has_all) return kPmixNotSupported;
  events_of_pmix->Fence({bytes, size}, [done, context](std::string_view all) {
    auto* const kept = new std::string(all);
    done(
        0, kept->data(), kept->size(), context,
        [](void* text) { delete static_cast<std::string*>(text); }, kept);
  });
  return 0;
}

// The library copies as many callbacks as its version knows.
struct PmixCallbacks {
  decltype(&OnPmixConnected) connected = OnPmixConnected;
  decltype(&OnPmixFinalized) finalized = OnPmixFinalized;
  decltype(&OnPmixAbort) abort = OnPmixAbort;
  decltype(&OnPmixFence) fence = OnPmixFence;
  std::array<void*, 124> others = {};
};

void CheckPmix(int status, const char* doing) {
  if (status == 0 || status == kPmixDoneAtOnce) return;
  throw RankError(absl::StrCat("libpmix cannot ", doing, ": its status is ", status));
}

}  // namespace

template <typename Function>
Function* Pmix::Find(const char* name) const {
  void* const function = ::dlsym(library_, name);
  if (function == nullptr) throw RankError(absl::StrCat("libpmix lacks ", name));
  return reinterpret_cast<Function*>(function);
}

// A list of keys and values. It is never freed, because the process has only two.
class Pmix::Infos {
 public:
  explicit Infos(const Pmix& pmix)
      : pmix_(pmix), list_(pmix.Find<void*()>("PMIx_Info_list_start")()) {}

  void Add(const char* key, const void* value, PmixType type) {
    const auto add =
        pmix_.Find<int(void*, const char*, const void*, PmixType)>("PMIx_Info_list_add");
    CheckPmix(add(list_, key, value, type), "describe the job");
  }
  void AddText(const char* key, const std::string& text) {
    Add(key, text.c_str(), PmixType::kString);
  }
  void AddNumber(const char* key, size_t number, PmixType type = PmixType::kUint32) {
    const auto narrow = static_cast<uint32_t>(number);
    Add(key, &narrow, type);
  }
  // `generator` names the library's function that compresses such a text.
  void AddMap(const char* key, const char* generator, const std::string& text) {
    char* map = nullptr;
    CheckPmix(pmix_.Find<int(const char*, char**)>(generator)(text.c_str(), &map), "map the ranks");
    Add(key, map, PmixType::kRegex);
  }
  PmixArray Array() const {
    PmixArray array = {};
    CheckPmix(pmix_.Find<int(void*, PmixArray*)>("PMIx_Info_list_convert")(list_, &array),
              "describe the job");
    return array;
  }

 private:
  const Pmix& pmix_;
  void* const list_;
};

std::unique_ptr<Pmix> Pmix::Start(const PmiJob& job, PmiEvents& events) {
  // Its plugins use its symbols.
  void* const library = ::dlopen("libpmix.so.2", RTLD_NOW | RTLD_GLOBAL);
  if (library == nullptr || ::dlsym(library, "PMIx_Info_list_convert") == nullptr) return nullptr;
  return std::make_unique<Pmix>(library, job, events);
}

Pmix::Pmix(void* library, const PmiJob& job, PmiEvents& events)
    : library_(library), job_(job), events_(events) {
  job_of_pmix = &job;
  events_of_pmix = &events;
  std::array<char, 256> host = {};
  ::gethostname(host.data(), host.size() - 1);
  StartServer(host.data());
  RegisterJob(host.data());
}

void Pmix::StartServer(const std::string& host) const {
  // The other stores keep locks in shared memory, and differ between versions of the library.
  ::setenv("PMIX_MCA_gds", "hash", 0);
  ::setenv("PMIX_MCA_psec", "native", 0);  // Or it would look for a MUNGE daemon.
  // The library examines the hardware, which nobody asks it about. Plugins for GPUs make that slow.
  ::setenv("HWLOC_PLUGINS_PATH", job_.scratch.c_str(), 1);
  ::setenv("HWLOC_COMPONENTS", "no_os,stop", 1);
  Infos infos(*this);
  infos.AddText("pmix.srvr.tmpdir", job_.scratch);
  infos.AddText("pmix.sys.tmpdir", job_.scratch);
  infos.AddText("pmix.hname", host);
  const PmixArray array = infos.Array();
  static PmixCallbacks callbacks;
  const auto init = Find<int(PmixCallbacks*, void*, size_t)>("PMIx_server_init");
  CheckPmix(init(&callbacks, array.elements, array.size), "start its server");
}

void Pmix::RegisterJob(const std::string& host) const {
  std::vector<std::string> hosts = job_.hosts;
  hosts[job_.machine] = host;
  std::vector<std::string> ranks;
  ranks.reserve(hosts.size());
  for (int machine = 0; machine < std::ssize(hosts); ++machine) {
    ranks.push_back(absl::StrJoin(job_.RanksOn(machine), ","));
  }
  const std::vector<int> here = job_.RanksOn(job_.machine);
  Infos infos(*this);
  for (const char* key : {"pmix.univ.size", "pmix.job.size", "pmix.app.size", "pmix.max.size"}) {
    infos.AddNumber(key, job_.machines.size());
  }
  for (const char* key : {"pmix.local.size", "pmix.node.size"}) infos.AddNumber(key, here.size());
  infos.AddText("pmix.jobid", job_.name);
  infos.AddNumber("pmix.appnum", 0);
  infos.AddNumber("pmix.job.napps", 1);
  infos.AddNumber("pmix.num.nodes", hosts.size());
  infos.AddNumber("pmix.lldr", here.front(), PmixType::kRank);
  infos.AddText("pmix.lpeers", ranks[job_.machine]);
  infos.AddMap("pmix.nmap", "PMIx_generate_regex", absl::StrJoin(hosts, ","));
  infos.AddMap("pmix.pmap", "PMIx_generate_ppn", absl::StrJoin(ranks, ";"));
  infos.AddText("pmix.tmpdir", job_.scratch);
  infos.AddText("pmix.nsdir", job_.scratch + "/job");
  const bool is_cleaned = true;
  infos.Add("pmix.tdir.rmclean", &is_cleaned, PmixType::kBool);
  const PmixArray array = infos.Array();
  PmixProcess all = {};
  job_.name.copy(all.job.data(), all.job.size() - 1);
  const auto add =
      Find<int(const char*, int, void*, size_t, PmixDone*, void*)>("PMIx_server_register_nspace");
  CheckPmix(add(all.job.data(), static_cast<int>(here.size()), array.elements, array.size, nullptr,
                nullptr),
            "register the job");
}

std::vector<std::string> Pmix::Admit(int rank) {
  PmixProcess process = {{}, static_cast<uint32_t>(rank)};
  job_.name.copy(process.job.data(), process.job.size() - 1);
  const auto add = Find<int(const PmixProcess*, uid_t, gid_t, void*, PmixDone*, void*)>(
      "PMIx_server_register_client");
  CheckPmix(add(&process, ::geteuid(), ::getegid(), &events_, nullptr, nullptr), "register a rank");
  char** list = nullptr;
  CheckPmix(Find<int(const PmixProcess*, char***)>("PMIx_server_setup_fork")(&process, &list),
            "register a rank");
  std::vector<std::string> variables;
  for (; list != nullptr && *list != nullptr; ++list) variables.emplace_back(*list);
  return variables;
}

}  // namespace troupe
