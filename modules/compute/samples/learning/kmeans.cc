// Lloyd's algorithm: each flower joins the group with the nearest centre, and each centre then
// moves to the mean of its group, until no centre moves. The centres begin at the flowers 0, 50 and
// 100.
#include <algorithm>
#include <cmath>

#include "examples.h"

namespace {

constexpr int kFlowers = 150;
constexpr int kGroups = 3;
constexpr int kMeasures = 4;

using Flower = Example<kMeasures>;
using Measures = std::array<double, kMeasures>;
using Centres = std::array<Measures, kGroups>;

struct Group {
  double size = 0;
  Measures sum = {};
  double squares = 0;  // The sum of the squared distances from the centre.
};
using Groups = std::array<Group, kGroups>;

Group JoinGroups(Group a, const Group& b) {
  a.size += b.size;
  for (int i = 0; i < kMeasures; ++i) a.sum[i] += b.sum[i];
  a.squares += b.squares;
  return a;
}

// Sets the label of each flower to its nearest centre. Returns the groups of this rank's flowers.
Groups Assign(const Centres& centres, std::vector<Flower>& flowers) {
  Groups groups;
  for (Flower& flower : flowers) {
    std::array<double, kGroups> squares = {};
    for (int g = 0; g < kGroups; ++g) {
      for (int i = 0; i < kMeasures; ++i)
        squares[g] += std::pow(flower.features[i] - centres[g][i], 2);
    }
    const int nearest = flower.label = std::ranges::min_element(squares) - squares.begin();
    groups[nearest] = JoinGroups(groups[nearest], {1, flower.features, squares[nearest]});
  }
  return groups;
}

// Returns true if a centre has moved. The centre of an empty group stays.
bool MoveCentres(const Groups& groups, Centres& centres) {
  const Centres old = centres;
  for (int g = 0; g < kGroups; ++g) {
    if (groups[g].size == 0) continue;
    for (int i = 0; i < kMeasures; ++i) centres[g][i] = groups[g].sum[i] / groups[g].size;
  }
  return centres != old;
}

Plot PlotOfGroups(const std::vector<Flower>& mine, const Centres& centres) {
  std::vector<Flower> all(my_rank == 0 ? kFlowers : 0);
  const Parts parts = Parts::Of(kFlowers, sizeof(Flower));
  MPI_Gatherv(mine.data(), parts.counts[my_rank], MPI_BYTE, all.data(), parts.counts.data(),
              parts.offsets.data(), MPI_BYTE, 0, MPI_COMM_WORLD);
  Plot plot{"k-means: three groups of irises",
            {"length of the petal in cm"},
            {"width of the petal in cm"}};
  Series crosses{"centres", {}, Series::Style::kCrosses};
  for (int g = 0; g < kGroups; ++g) {
    plot.series.push_back({"group " + std::to_string(g + 1), {}, Series::Style::kDots});
    crosses.points.push_back({centres[g][2], centres[g][3]});
  }
  for (const Flower& flower : all) {
    plot.series[flower.label].points.push_back({flower.features[2], flower.features[3]});
  }
  plot.series.push_back(crosses);
  return plot;
}

void KMeans(Sample& sample) {
  const std::vector<Flower> all = ReadExamples<kMeasures>(sample.data_path(), kFlowers);
  std::vector<Flower> flowers = ScatterExamples(all, {0, kFlowers});
  Centres centres;
  if (my_rank == 0) centres = {all[0].features, all[50].features, all[100].features};
  MPI_Bcast(&centres, sizeof centres, MPI_BYTE, 0, MPI_COMM_WORLD);

  Groups groups;
  for (int step = Restore(centres);; ++step) {
    groups = Assign(centres, flowers);
    AddUp(groups);
    if (!MoveCentres(groups, centres)) break;
    Save(step + 1);
    sample.Pause();
  }

  sample.Draw(PlotOfGroups(flowers, centres));
  const double squares = groups[0].squares + groups[1].squares + groups[2].squares;
  sample.Verify("sum of squares", squares, 78.85144142614601, 1e-13);
  sample.Verify("size 1", groups[0].size, 50);
  sample.Verify("size 2", groups[1].size, 62);
  sample.Verify("size 3", groups[2].size, 38);
}

}  // namespace

int main(int argc, char** argv) { return RunSample(argc, argv, KMeans); }
