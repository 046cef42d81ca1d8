// The collectives of mpi.h: a table of their names, what they ask of an Operation, and their
// parameters.
#include "troupe/compute/mpi/request.h"

namespace troupe::mpi {
namespace {

const Topology& NeighborsIn(MPI_Comm comm) {
  if (comms[comm]->topology.kind != MPI_UNDEFINED) return comms[comm]->topology;
  Refuse(MPI_ERR_TOPOLOGY, "needs a communicator with a grid or a graph");
}

}  // namespace

#define COLLECTIVE(blocking, start, plan, ...)                                           \
  extern "C" int blocking(__VA_ARGS__ __VA_OPT__(, ) MPI_Comm comm) {                    \
    return RunCollective(comm, [&](Operation& it) { it.plan; });                         \
  }                                                                                      \
  extern "C" int start(__VA_ARGS__ __VA_OPT__(, ) MPI_Comm comm, MPI_Request* request) { \
    return StartCollective(comm, request, [&](Operation& it) { it.plan; });              \
  }

// The parameters that describe the data `x` in the plain, v and w forms, and their Parts.
// clang-format off
#define DATA(x) void* x, int x##_count, MPI_Datatype x##_type
#define DATA_V(x) void* x, const int* x##_counts, const int* x##_at, MPI_Datatype x##_type
#define DATA_W(x, T) void* x, const int* x##_counts, const T* x##_at, const MPI_Datatype* x##_types
#define PARTS(x) {x, x##_count, x##_type}
#define PARTS_V(x) {x, 0, x##_type, x##_counts, x##_at}
#define PARTS_W(x) {x, 0, MPI_DATATYPE_NULL, x##_counts, x##_at, x##_types}
#define PARTS_WIDE(x) {x, 0, MPI_DATATYPE_NULL, x##_counts, nullptr, x##_types, x##_at}
#define OPERANDS const void* in, DATA(out), MPI_Op op
// clang-format on

COLLECTIVE(MPI_Barrier, MPI_Ibarrier, Barrier(), )
COLLECTIVE(MPI_Bcast, MPI_Ibcast, Broadcast(PARTS(data), root), DATA(data), int root)
COLLECTIVE(MPI_Scatter, MPI_Iscatter, Scatter(PARTS(in), PARTS(out), root), const DATA(in),
           DATA(out), int root)
COLLECTIVE(MPI_Scatterv, MPI_Iscatterv, Scatter(PARTS_V(in), PARTS(out), root), const DATA_V(in),
           DATA(out), int root)
COLLECTIVE(MPI_Gather, MPI_Igather, Gather(PARTS(in), PARTS(out), root), const DATA(in), DATA(out),
           int root)
COLLECTIVE(MPI_Gatherv, MPI_Igatherv, Gather(PARTS(in), PARTS_V(out), root), const DATA(in),
           DATA_V(out), int root)
COLLECTIVE(MPI_Allgather, MPI_Iallgather, AllGather(PARTS(in), PARTS(out)), const DATA(in),
           DATA(out))
COLLECTIVE(MPI_Allgatherv, MPI_Iallgatherv, AllGather(PARTS(in), PARTS_V(out)), const DATA(in),
           DATA_V(out))
COLLECTIVE(MPI_Alltoall, MPI_Ialltoall, AllToAll(PARTS(in), PARTS(out)), const DATA(in), DATA(out))
COLLECTIVE(MPI_Alltoallv, MPI_Ialltoallv, AllToAll(PARTS_V(in), PARTS_V(out)), const DATA_V(in),
           DATA_V(out))
COLLECTIVE(MPI_Alltoallw, MPI_Ialltoallw, AllToAll(PARTS_W(in), PARTS_W(out)),
           const DATA_W(in, int), DATA_W(out, int))

COLLECTIVE(MPI_Reduce, MPI_Ireduce, Reduce(in, PARTS(out), op, root), OPERANDS, int root)
COLLECTIVE(MPI_Allreduce, MPI_Iallreduce, AllReduce(in, PARTS(out), op), OPERANDS)
COLLECTIVE(MPI_Scan, MPI_Iscan, Scan(in, PARTS(out), op), OPERANDS)
COLLECTIVE(MPI_Exscan, MPI_Iexscan, ExclusiveScan(in, PARTS(out), op), OPERANDS)
COLLECTIVE(MPI_Reduce_scatter_block, MPI_Ireduce_scatter_block, ReduceScatter(in, PARTS(out), op),
           OPERANDS)
COLLECTIVE(MPI_Reduce_scatter, MPI_Ireduce_scatter, ReduceScatter(in, {out, 0, type, counts}, op),
           const void* in, void* out, const int* counts, MPI_Datatype type, MPI_Op op)

COLLECTIVE(MPI_Neighbor_allgather, MPI_Ineighbor_allgather,
           NeighborGather(NeighborsIn(comm), PARTS(in), PARTS(out)), const DATA(in), DATA(out))
COLLECTIVE(MPI_Neighbor_allgatherv, MPI_Ineighbor_allgatherv,
           NeighborGather(NeighborsIn(comm), PARTS(in), PARTS_V(out)), const DATA(in), DATA_V(out))
COLLECTIVE(MPI_Neighbor_alltoall, MPI_Ineighbor_alltoall,
           NeighborToAll(NeighborsIn(comm), PARTS(in), PARTS(out)), const DATA(in), DATA(out))
COLLECTIVE(MPI_Neighbor_alltoallv, MPI_Ineighbor_alltoallv,
           NeighborToAll(NeighborsIn(comm), PARTS_V(in), PARTS_V(out)), const DATA_V(in),
           DATA_V(out))
COLLECTIVE(MPI_Neighbor_alltoallw, MPI_Ineighbor_alltoallw,
           NeighborToAll(NeighborsIn(comm), PARTS_WIDE(in), PARTS_WIDE(out)),
           const DATA_W(in, MPI_Aint), DATA_W(out, MPI_Aint))

}  // namespace troupe::mpi
