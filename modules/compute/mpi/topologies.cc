// The functions of mpi.h for Cartesian grids and graphs. They never reorder ranks.
#include <cmath>

#include "troupe/compute/mpi/communicator.h"

namespace troupe::mpi {
namespace {

std::vector<int> ListOf(const int* first, int count) {
  const auto all = Array(first, count);
  return {all.begin(), all.end()};
}

const Topology& GridOf(MPI_Comm comm) {
  if (comms[comm]->topology.kind == MPI_CART) return comms[comm]->topology;
  Refuse(MPI_ERR_TOPOLOGY, "needs a communicator from MPI_Cart_create()");
}

const Topology& GraphOf(MPI_Comm comm) {
  if (comms[comm]->topology.kind == MPI_DIST_GRAPH) return comms[comm]->topology;
  Refuse(MPI_ERR_TOPOLOGY, "needs a communicator from MPI_Dist_graph_create_adjacent()");
}

std::vector<int> Coordinates(MPI_Comm comm, int rank) {
  Index(rank, comms[comm]->size());
  std::vector<int> place = GridOf(comm).sizes;
  for (size_t i = place.size(); i-- > 0;) rank /= std::exchange(place[i], rank % place[i]);
  return place;
}

int RankAt(const Topology& grid, std::span<const int> place) {
  int rank = 0;
  for (size_t i = 0; i < place.size(); ++i) {
    const int size = grid.sizes[i], wrapped = (place[i] % size + size) % size;
    if (wrapped != place[i] && !grid.periods[i]) return MPI_PROC_NULL;
    rank = rank * size + wrapped;
  }
  return rank;
}

int Neighbor(MPI_Comm comm, int dimension, int distance) {
  std::vector<int> place = Coordinates(comm, comms[comm]->me);
  place[Index(dimension, place.size(), MPI_ERR_DIMS, "dimension")] += distance;
  return RankAt(GridOf(comm), place);
}

// Returns this rank, or MPI_UNDEFINED if the grid has no room for it.
int RankInGrid(const Communicator& comm, std::span<const int> sizes) {
  int64_t ranks = 1;
  for (const int size : sizes) {
    ranks *= size;
    if (ranks > 0 && ranks <= comm.size()) continue;
    Refuse(MPI_ERR_DIMS, "got a grid of ", ranks, " ranks, but it must have 1 to ", comm.size());
  }
  return comm.me < ranks ? comm.me : MPI_UNDEFINED;
}

MPI_Comm WithGrid(MPI_Comm comm, std::vector<int> sizes, std::vector<int> periods) {
  if (comm == MPI_COMM_NULL) return comm;
  Topology& grid = comms[comm]->topology = {.kind = MPI_CART, .sizes = sizes, .periods = periods};
  for (size_t i = 0; i < sizes.size(); ++i) {
    for (const int side : {-1, 1}) grid.from.push_back(Neighbor(comm, i, side));
  }
  grid.to = grid.from;
  return comm;
}

// Writes `product` as falling factors up to `max`, each as small as it can be, if that is possible.
bool Factorize(int product, int max, std::span<int*> factors) {
  if (factors.empty()) return product == 1;
  for (int64_t n = std::pow(product, 1.0 / factors.size()); n <= std::min(product, max); ++n) {
    if (product % n != 0 || !Factorize(product / n, n, factors.subspan(1))) continue;
    *factors[0] = n;
    return true;
  }
  return false;
}

}  // namespace

extern "C" {

int MPI_Topo_test(MPI_Comm comm, int* kind) {
  return Call(comm, [&] { At(kind) = comms[comm]->topology.kind; });
}
int MPI_Dims_create(int ranks, int count, int* sizes) {
  return Call([&] {
    std::vector<int*> open;
    int rest = ranks;
    for (int& size : Array(sizes, count)) {
      if (size == 0) open.push_back(&size);
      if (size != 0) rest = size > 0 && rest % size == 0 ? rest / size : 0;
    }
    if (rest > 0 && Factorize(rest, rest, open)) return;
    Refuse(MPI_ERR_DIMS, "got sizes that do not fit ", ranks, " ranks: set the free ones to 0");
  });
}
int MPI_Cart_create(MPI_Comm comm, int count, const int* sizes, const int* periods, int,
                    MPI_Comm* result) {
  return Call(comm, [&] {
    const int color = RankInGrid(*comms[comm], Array(sizes, count)) < 0 ? MPI_UNDEFINED : 0;
    At(result) = WithGrid(Split(comm, color, 0), ListOf(sizes, count), ListOf(periods, count));
  });
}
int MPI_Cart_sub(MPI_Comm comm, const int* keeps, MPI_Comm* result) {
  return Call(comm, [&] {
    const Topology& grid = GridOf(comm);
    std::vector<int> corner = Coordinates(comm, comms[comm]->me), sizes, periods;
    for (size_t i = 0; i < corner.size(); ++i) {
      if (!At(keeps++)) continue;
      corner[i] = 0;
      sizes.push_back(grid.sizes[i]);
      periods.push_back(grid.periods[i]);
    }
    At(result) = WithGrid(Split(comm, RankAt(grid, corner), 0), sizes, periods);
  });
}
int MPI_Cart_map(MPI_Comm comm, int count, const int* sizes, const int*, int* rank) {
  return Call(comm, [&] { At(rank) = RankInGrid(*comms[comm], Array(sizes, count)); });
}
int MPI_Cartdim_get(MPI_Comm comm, int* count) {
  return Call(comm, [&] { At(count) = GridOf(comm).sizes.size(); });
}
int MPI_Cart_get(MPI_Comm comm, int room, int* sizes, int* periods, int* place) {
  return Call(comm, [&] {
    CopyArray(GridOf(comm).sizes, sizes, room);
    CopyArray(GridOf(comm).periods, periods, room);
    CopyArray(Coordinates(comm, comms[comm]->me), place, room);
  });
}
int MPI_Cart_coords(MPI_Comm comm, int rank, int room, int* place) {
  return Call(comm, [&] { CopyArray(Coordinates(comm, rank), place, room); });
}
int MPI_Cart_rank(MPI_Comm comm, const int* place, int* rank) {
  return Call(comm, [&] {
    At(rank) = RankAt(GridOf(comm), Array(place, GridOf(comm).sizes.size()));
    if (*rank < 0) Refuse(MPI_ERR_ARG, "got coordinates outside of a grid that is not periodic");
  });
}
int MPI_Cart_shift(MPI_Comm comm, int dimension, int distance, int* from, int* to) {
  return Call(comm, [&] {
    At(from) = Neighbor(comm, dimension, -distance);
    At(to) = Neighbor(comm, dimension, distance);
  });
}

int MPI_Dist_graph_create_adjacent(MPI_Comm comm, int ins, const int* from, const int* from_weights,
                                   int outs, const int* to, const int* to_weights, MPI_Info, int,
                                   MPI_Comm* result) {
  return Call(comm, [&] {
    Topology graph = {MPI_DIST_GRAPH, ListOf(from, ins), ListOf(to, outs)};
    for (const int rank : graph.from) Index(rank, comms[comm]->size());
    for (const int rank : graph.to) Index(rank, comms[comm]->size());
    graph.is_weighted = from_weights != MPI_UNWEIGHTED;
    if (from_weights != MPI_UNWEIGHTED) graph.from_weights = ListOf(from_weights, ins);
    if (to_weights != MPI_UNWEIGHTED) graph.to_weights = ListOf(to_weights, outs);
    At(result) = Split(comm, 0, 0);
    comms[*result]->topology = std::move(graph);
  });
}
int MPI_Dist_graph_neighbors_count(MPI_Comm comm, int* ins, int* outs, int* is_weighted) {
  return Call(comm, [&] {
    At(ins) = GraphOf(comm).from.size();
    At(outs) = GraphOf(comm).to.size();
    At(is_weighted) = GraphOf(comm).is_weighted;
  });
}
int MPI_Dist_graph_neighbors(MPI_Comm comm, int ins, int* from, int* from_weights, int outs,
                             int* to, int* to_weights) {
  return Call(comm, [&] {
    CopyArray(GraphOf(comm).from, from, ins);
    CopyArray(GraphOf(comm).to, to, outs);
    if (from_weights != MPI_UNWEIGHTED) CopyArray(GraphOf(comm).from_weights, from_weights, ins);
    if (to_weights != MPI_UNWEIGHTED) CopyArray(GraphOf(comm).to_weights, to_weights, outs);
  });
}

}  // extern "C"
}  // namespace troupe::mpi
