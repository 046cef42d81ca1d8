// CG finds the smallest eigenvalue of a sparse random matrix by inverse iteration. Each iteration
// solves a linear system with conjugate gradients. A rank holds a block of the matrix's rows, and
// the same block of each vector.
#include <bit>
#include <cmath>
#include <map>
#include <utility>

#include "../world.h"
#include "nas_random.h"

constexpr int kOrder = 1400;
constexpr size_t kNonzeros = 7;
constexpr int kIterations = 15;
constexpr int kInnerIterations = 25;
constexpr double kShift = 10;
constexpr double kCondition = 0.1;  // The reciprocal of the matrix's condition number.
constexpr double kZeta = 8.5971775078648;

using Vector = std::vector<double>;
using SparseRow = std::vector<std::pair<int, double>>;  // Columns and their values.

std::map<int, double> NewSparseVector(NasRandom& random) {
  std::map<int, double> vector;
  while (vector.size() < kNonzeros) {
    const double value = random.Next();
    const int place = static_cast<int>(random.Next() * std::bit_ceil(unsigned{kOrder}));
    if (place < kOrder) vector.emplace(place, value);
  }
  return vector;
}

// The matrix is a weighted sum of the outer products of random vectors, with a shifted diagonal.
// Each rank draws all vectors, but keeps only its own rows of their products.
std::vector<SparseRow> NewMatrixRows(Share mine) {
  std::vector<std::map<int, double>> sums(mine.size());
  NasRandom random(1);
  for (int i = 0; i < kOrder; ++i) {
    auto vector = NewSparseVector(random);
    vector[i] = 0.5;
    const double weight = std::pow(kCondition, 1.0 * i / kOrder);
    for (auto [row, left] : vector) {
      if (!mine.Has(row)) continue;
      for (auto [column, right] : vector) sums[row - mine.first][column] += weight * left * right;
    }
    if (mine.Has(i)) sums[i - mine.first][i] += kCondition - kShift;
  }
  std::vector<SparseRow> rows;
  for (const auto& sum : sums) rows.emplace_back(sum.begin(), sum.end());
  return rows;
}

double DotOfAllRanks(const Vector& a, const Vector& b) {
  double sum = std::inner_product(a.begin(), a.end(), b.begin(), 0.0);
  MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_DOUBLE, MPI_SUM, MPI_COMM_WORLD);
  return sum;
}

Vector Multiply(const std::vector<SparseRow>& rows, const Vector& mine) {
  Vector whole(kOrder), product(rows.size());
  const Parts parts = Parts::Of(kOrder);
  MPI_Allgatherv(mine.data(), mine.size(), MPI_DOUBLE, whole.data(), parts.counts.data(),
                 parts.offsets.data(), MPI_DOUBLE, MPI_COMM_WORLD);
  for (size_t i = 0; i < rows.size(); ++i) {
    for (auto [column, value] : rows[i]) product[i] += value * whole[column];
  }
  return product;
}

// Solves A z = x with conjugate gradients, and returns z. `rows` are this rank's rows of A.
Vector Solve(const std::vector<SparseRow>& rows, const Vector& x) {
  Vector z(x.size()), residual = x, direction = x;
  double square = DotOfAllRanks(residual, residual);
  for (int iteration = 0; iteration < kInnerIterations; ++iteration) {
    const Vector image = Multiply(rows, direction);
    const double alpha = square / DotOfAllRanks(direction, image);
    for (size_t i = 0; i < z.size(); ++i) {
      z[i] += alpha * direction[i];
      residual[i] -= alpha * image[i];
    }
    const double old_square = std::exchange(square, DotOfAllRanks(residual, residual));
    const double beta = square / old_square;
    for (size_t i = 0; i < z.size(); ++i) direction[i] = residual[i] + beta * direction[i];
  }
  return z;
}

Plot PlotOfZetas(Vector zetas) {
  for (double& zeta : zetas) zeta = std::abs(zeta - kZeta);
  return {"NAS CG: the estimate of the eigenvalue",
          {"iteration"},
          {"distance from the published value", Scale::kLog},
          {{"", NumberedPoints(zetas)}}};
}

void NasCg(Sample& sample) {
  const std::vector<SparseRow> rows = NewMatrixRows(Share::Of(kOrder));
  Vector x(rows.size(), 1.0), zetas(kIterations);  // Zeta is the estimate of the eigenvalue.
  for (int step = Restore(x, zetas); step < kIterations; ++step) {
    const Vector z = Solve(rows, x);
    zetas[step] = kShift + 1 / DotOfAllRanks(x, z);
    const double length = std::sqrt(DotOfAllRanks(z, z));
    for (size_t i = 0; i < x.size(); ++i) x[i] = z[i] / length;
    Save(step + 1);
    sample.Pause();
  }
  sample.Draw(PlotOfZetas(zetas));
  sample.Verify("zeta", zetas.back(), kZeta, 1e-10);
}

int main(int argc, char** argv) { return RunSample(argc, argv, NasCg); }
