// The functions of mpi.h for groups.
#include "troupe/compute/mpi/communicator.h"

namespace troupe::mpi {
namespace {

MPI_Group HandleOf(Group group) {
  return group.empty() ? MPI_GROUP_EMPTY : groups.Add(std::move(group));
}

Group Without(Group group, const Group& others) {
  std::erase_if(group, [&](int rank) { return IndexIn(others, rank) >= 0; });
  return group;
}

Group Chosen(MPI_Group handle, std::span<const int> indices) {
  Group chosen;
  for (const Group& group = *groups[handle]; const int i : indices) {
    const int rank = group[Index(i, group.size())];
    if (IndexIn(chosen, rank) >= 0) Refuse(MPI_ERR_RANK, "got the rank ", i, " twice");
    chosen.push_back(rank);
  }
  return chosen;
}

Group Chosen(MPI_Group group, std::span<int[3]> ranges) {
  std::vector<int> indices;
  for (const auto& [first, last, stride] : ranges) {
    if (stride == 0) Refuse(MPI_ERR_ARG, "got a range with the stride 0");
    for (int64_t i = first; stride > 0 ? i <= last : i >= last; i += stride) {
      indices.push_back(Index(i, groups[group]->size()));
    }
  }
  return Chosen(group, indices);
}

}  // namespace

int IndexIn(const Group& group, int rank) {
  const auto found = std::ranges::find(group, rank);
  return found == group.end() ? MPI_UNDEFINED : static_cast<int>(found - group.begin());
}

int Compare(const Group& a, const Group& b) {
  return a == b ? MPI_IDENT : std::ranges::is_permutation(a, b) ? MPI_SIMILAR : MPI_UNEQUAL;
}

extern "C" {

int MPI_Group_size(MPI_Group group, int* size) {
  return Call([&] { At(size) = groups[group]->size(); });
}
int MPI_Group_rank(MPI_Group group, int* rank) {
  return Call([&] { At(rank) = IndexIn(*groups[group], messenger->index()); });
}
int MPI_Group_compare(MPI_Group a, MPI_Group b, int* result) {
  return Call([&] { At(result) = Compare(*groups[a], *groups[b]); });
}
int MPI_Group_translate_ranks(MPI_Group a, int count, const int* ranks, MPI_Group b, int* results) {
  return Call([&] {
    for (const Group& from = *groups[a]; const int i : Array(ranks, count)) {
      At(results++) = i == MPI_PROC_NULL ? i : IndexIn(*groups[b], from[Index(i, from.size())]);
    }
  });
}
int MPI_Group_incl(MPI_Group all, int n, const int* ranks, MPI_Group* result) {
  return Call([&] { At(result) = HandleOf(Chosen(all, Array(ranks, n))); });
}
int MPI_Group_excl(MPI_Group all, int n, const int* ranks, MPI_Group* result) {
  return Call([&] { At(result) = HandleOf(Without(*groups[all], Chosen(all, Array(ranks, n)))); });
}
int MPI_Group_range_incl(MPI_Group all, int n, int ranges[][3], MPI_Group* result) {
  return Call([&] { At(result) = HandleOf(Chosen(all, Array(ranges, n))); });
}
int MPI_Group_range_excl(MPI_Group all, int n, int ranges[][3], MPI_Group* result) {
  return Call([&] { At(result) = HandleOf(Without(*groups[all], Chosen(all, Array(ranges, n)))); });
}
int MPI_Group_difference(MPI_Group a, MPI_Group b, MPI_Group* result) {
  return Call([&] { At(result) = HandleOf(Without(*groups[a], *groups[b])); });
}
int MPI_Group_intersection(MPI_Group a, MPI_Group b, MPI_Group* result) {
  return Call([&] { At(result) = HandleOf(Without(*groups[a], Without(*groups[a], *groups[b]))); });
}
int MPI_Group_union(MPI_Group a, MPI_Group b, MPI_Group* result) {
  return Call([&] {
    Group both = *groups[a];
    for (const int rank : Without(*groups[b], both)) both.push_back(rank);
    At(result) = HandleOf(std::move(both));
  });
}
int MPI_Group_free(MPI_Group* group) {
  return Call([&] {
    if (At(group) != MPI_GROUP_EMPTY) groups.Remove(*group);
    *group = MPI_GROUP_NULL;
  });
}

}  // extern "C"
}  // namespace troupe::mpi
