// Communicator: a group of ranks whose messages stay apart from all others.
//
// Each member chooses the contexts in which it receives, and tells the others. So ranks need not
// agree on a number, even while several communicators are being created.
#pragma once

#include "troupe/compute/mpi/operation.h"

namespace troupe::mpi {

// The contexts of a communicator, counted from its first.
enum Lane : uint32_t { kMessages, kBlocking, kNonBlocking, kSubgroups, kLanes };
// Contexts from here on hold one message each, for MPI_Mrecv().
inline constexpr uint32_t kFirstContextAside = 1u << 31;

using Group = std::vector<int>;  // Ranks of the team.

struct Topology {
  int kind = MPI_UNDEFINED;
  std::vector<int> from = {}, to = {};        // This rank's neighbours.
  std::vector<int> sizes = {}, periods = {};  // Of a grid.
  bool is_weighted = false;
  std::vector<int> from_weights = {}, to_weights = {};
};

struct Attribute {
  int key;
  void* value;
};

struct Communicator : RankGroup {
  explicit Communicator(RankGroup group);

  int size() const { return static_cast<int>(members.size()); }
  Group ranks() const;
  // These check their arguments. The peer of the result may be MPI_PROC_NULL.
  Envelope To(int rank, int tag) const;
  Envelope From(int rank, int tag) const;
  Operation& Blocking() {
    blocking.Clear();
    return blocking;
  }

  MPI_Comm handle = MPI_COMM_NULL;
  std::vector<int> index_of;  // For each rank of the team, its rank here or MPI_UNDEFINED.
  Operation blocking{*this, kBlocking};
  uint32_t non_blocking_count = 0;
  MPI_Errhandler on_error = MPI_ERRORS_ARE_FATAL;
  Topology topology;
  std::string name;
  std::vector<Attribute> attributes;  // The oldest first.
};

inline auto& comms =
    *new Handles<MPI_Comm, Communicator>(MPI_COMM_NULL, MPI_ERR_COMM, "communicator");
inline auto& groups = *new Handles<MPI_Group, Group>(MPI_GROUP_NULL, MPI_ERR_GROUP, "group");

void PredefineCommunicators();
MPI_Comm Split(MPI_Comm comm, int color, int key);
int IndexIn(const Group& group, int rank);  // Or MPI_UNDEFINED.
int Compare(const Group& a, const Group& b);
void CopyAttributes(const Communicator& from, Communicator& to);
void DeleteAttributes(Communicator& comm);

}  // namespace troupe::mpi
