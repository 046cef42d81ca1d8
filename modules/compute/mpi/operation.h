// Operation: a Collective with the arguments of mpi.h, that is, with datatypes and MPI_IN_PLACE.
#pragma once

#include "troupe/compute/mpi/datatype.h"
#include "troupe/compute/ranks/collective.h"

namespace troupe::mpi {

struct Topology;

// The data of a collective, with a part for each rank or a single one.
struct Parts {
  Buffer operator[](size_t i) const;
  bool in_place() const { return memory == MPI_IN_PLACE; }

  const void* memory;
  int count;
  MPI_Datatype type;
  // For the v and w forms. Offsets count in bytes if each part has its own type.
  std::optional<const int*> counts = {};
  const int* offsets = nullptr;
  const MPI_Datatype* own_types = nullptr;
  const MPI_Aint* wide_offsets = nullptr;
};

class Operation {
 public:
  Operation(const RankGroup& group, uint32_t lane, int32_t tag = kAnyTag)
      : plan_(*messenger, group, lane, tag), me_(group.me), size_(group.members.size()) {}

  void Clear();  // Forgets the data of a call.
  void Barrier() { plan_.Barrier(); }
  void Broadcast(const Parts& data, int root);
  void Scatter(const Parts& in, const Parts& out, int root);
  void Gather(const Parts& in, const Parts& out, int root);
  void AllGather(const Parts& in, const Parts& out);
  void AllToAll(const Parts& in, const Parts& out);
  void NeighborGather(const Topology& topology, const Parts& in, const Parts& out);
  void NeighborToAll(const Topology& topology, const Parts& in, const Parts& out);
  void Reduce(const void* in, const Parts& out, MPI_Op op, int root);
  void AllReduce(const void* in, const Parts& out, MPI_Op op);
  void ReduceScatter(const void* in, const Parts& out, MPI_Op op);
  void Scan(const void* in, const Parts& out, MPI_Op op);
  void ExclusiveScan(const void* in, const Parts& out, MPI_Op op);

  const Transfer* Advance();  // As in Collective. At the end, it unpacks the results.
  void Run() {
    while (const Transfer* awaited = Advance()) Await(*awaited);
  }

 private:
  bool IsRoot(int root) const { return Index(root, size_, MPI_ERR_ROOT, "root") == me_; }
  MutableBytes In(Buffer buffer);
  MutableBytes Out(Buffer buffer);
  Collective::Inputs In(const Parts& parts, size_t count);
  Collective::Outputs Out(const Parts& parts, size_t count);
  Collective::Outputs Out(const Parts& parts, const Topology& topology);
  // Sets `reduction_`, and returns its input.
  ConstBytes Operand(const void* in, const Parts& out, MPI_Op op);

  Collective plan_;
  const int me_, size_;
  Reduction reduction_;
  std::vector<Buffer> packed_inputs_, packed_outputs_;
  std::vector<ConstBytes> inputs_;
  std::vector<MutableBytes> outputs_;
};

}  // namespace troupe::mpi
