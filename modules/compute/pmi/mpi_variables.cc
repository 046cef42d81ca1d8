#include "troupe/compute/pmi/mpi_variables.h"

#include <cstdlib>
#include <utility>

#include "absl/strings/str_cat.h"
#include "troupe/runtime/usable_cores.h"

namespace troupe {

std::vector<std::string> MpiVariables(const PmiJob& job, int rank, SumOrder sums,
                                      const std::string& key) {
  std::vector<std::string> variables = {absl::StrCat("PMI_RANK=", rank),
                                        absl::StrCat("PMI_SIZE=", job.size())};
  const auto suggest = [&](const char* name, const std::string& value) {
    if (std::getenv(name) == nullptr) variables.push_back(absl::StrCat(name, "=", value));
  };
  // Open MPI 4 knows only some launchers, and would run as a world of one under any other.
  suggest("OMPI_MCA_ess", "pmi");
  suggest("OMPI_MCA_schizo", "^orte");
  // Omni-Path tells jobs apart by this key, which mpirun would make.
  suggest("OMPI_MCA_orte_precondition_transports", key.substr(0, 16) + "-" + key.substr(16, 16));
  for (const char* name :
       {"OMPI_MCA_btl_vader_backing_directory", "OMPI_MCA_btl_sm_backing_directory",
        "OMPI_MCA_osc_sm_backing_directory", "OMPI_MCA_osc_rdma_backing_directory"}) {
    suggest(name, job.scratch);
  }
  if (std::cmp_greater(job.RanksOn(job.machine).size(), UsableCores())) {
    suggest("OMPI_MCA_mpi_yield_when_idle", "1");
  }
  if (sums == SumOrder::kFastest) return variables;
  // These components add within each machine first. The others choose their algorithm only by the
  // sizes of the communicator and the data.
  suggest("OMPI_MCA_coll", "^han,sm,hcoll,ucc,xhc,acoll");
  // MPICH adds within each machine first, unless it is given an algorithm.
  suggest("MPIR_CVAR_DEVICE_COLLECTIVES", "none");
  suggest("MPIR_CVAR_ALLREDUCE_INTRA_ALGORITHM", "recursive_doubling");
  suggest("MPIR_CVAR_REDUCE_INTRA_ALGORITHM", "binomial");
  suggest("MPIR_CVAR_SCAN_INTRA_ALGORITHM", "recursive_doubling");
  suggest("MPIR_CVAR_IALLREDUCE_INTRA_ALGORITHM", "sched_recursive_doubling");
  suggest("MPIR_CVAR_IREDUCE_INTRA_ALGORITHM", "sched_binomial");
  suggest("MPIR_CVAR_ISCAN_INTRA_ALGORITHM", "sched_recursive_doubling");
  return variables;
}

}  // namespace troupe
