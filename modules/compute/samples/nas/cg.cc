// CG finds the smallest eigenvalue of a sparse random matrix by inverse iteration. Each iteration
// solves a linear system with conjugate gradients. A rank holds a block of the matrix's rows, and
// the same block of each vector.
#include <bit>
#include <cmath>
#include <map>
#include <numeric>

#include "../sample.h"
#include "nas.h"
#include "nas_random.h"

namespace troupe::samples {
namespace {

constexpr int kCgOrder = 1400;
constexpr size_t kCgNonzeros = 7;
constexpr size_t kCgIterations = 15;
constexpr int kCgInnerIterations = 25;
constexpr double kCgShift = 10;
constexpr double kCgCondition = 0.1;  // The reciprocal of the matrix's condition number.
constexpr double kCgZeta = 8.5971775078648;

using Vector = std::vector<double>;
using SparseRow = std::vector<std::pair<int, double>>;  // Columns and their values.

std::map<int, double> NewSparseVector(NasRandom& random) {
  std::map<int, double> vector;
  while (vector.size() < kCgNonzeros) {
    const double value = random.Next();
    const int place = static_cast<int>(random.Next() * std::bit_ceil(unsigned{kCgOrder}));
    if (place < kCgOrder) vector.emplace(place, value);
  }
  return vector;
}

// The matrix is a weighted sum of the outer products of random vectors, with a shifted diagonal.
// Each rank draws all vectors, but keeps only its own rows of their products.
std::vector<SparseRow> NewMatrixRows(Block mine) {
  std::vector<std::map<int, double>> sums(mine.size());
  NasRandom random(1);
  for (int i = 0; i < kCgOrder; ++i) {
    auto vector = NewSparseVector(random);
    vector[i] = 0.5;
    const double weight = std::pow(kCgCondition, 1.0 * i / kCgOrder);
    for (auto [row, left] : vector) {
      if (!mine.Has(row)) continue;
      for (auto [column, right] : vector) sums[row - mine.first][column] += weight * left * right;
    }
    if (mine.Has(i)) sums[i - mine.first][i] += kCgCondition - kCgShift;
  }
  std::vector<SparseRow> rows;
  for (const auto& sum : sums) rows.emplace_back(sum.begin(), sum.end());
  return rows;
}

double DotOfAllRanks(Rank& me, const Vector& a, const Vector& b) {
  double sum = std::inner_product(a.begin(), a.end(), b.begin(), 0.0);
  me.AllReduce(sum, kSum);
  return sum;
}

Vector Multiply(Rank& me, const std::vector<SparseRow>& rows, const Vector& mine) {
  Vector whole(kCgOrder), product(rows.size());
  me.AllGather(mine, whole, Blocks(me, kCgOrder).Counts());
  for (size_t i = 0; i < rows.size(); ++i) {
    for (auto [column, value] : rows[i]) product[i] += value * whole[column];
  }
  return product;
}

// Solves A z = x with conjugate gradients, and returns z. `rows` are this rank's rows of A.
Vector Solve(Rank& me, const std::vector<SparseRow>& rows, const Vector& x) {
  Vector z(x.size()), residual = x, direction = x;
  double square = DotOfAllRanks(me, residual, residual);
  for (int iteration = 0; iteration < kCgInnerIterations; ++iteration) {
    const Vector image = Multiply(me, rows, direction);
    const double alpha = square / DotOfAllRanks(me, direction, image);
    for (size_t i = 0; i < z.size(); ++i) {
      z[i] += alpha * direction[i];
      residual[i] -= alpha * image[i];
    }
    const double old_square = std::exchange(square, DotOfAllRanks(me, residual, residual));
    const double beta = square / old_square;
    for (size_t i = 0; i < z.size(); ++i) direction[i] = residual[i] + beta * direction[i];
  }
  return z;
}

Plot PlotOfZetas(Vector zetas) {
  for (double& zeta : zetas) zeta = std::abs(zeta - kCgZeta);
  return {"NAS CG: the estimate of the eigenvalue",
          {"iteration"},
          {"distance from the published value", Scale::kLog},
          {{"", NumberedPoints(zetas)}}};
}

}  // namespace

void NasCg(Rank& me) {
  Sample sample(me);
  const std::vector<SparseRow> rows = NewMatrixRows(Blocks(me, kCgOrder).mine());
  Vector x(rows.size(), 1.0), zetas;  // Zeta is the estimate of the eigenvalue.
  me.Restore(x, zetas);
  while (zetas.size() < kCgIterations) {
    const Vector z = Solve(me, rows, x);
    zetas.push_back(kCgShift + 1 / DotOfAllRanks(me, x, z));
    const double length = std::sqrt(DotOfAllRanks(me, z, z));
    for (size_t i = 0; i < x.size(); ++i) x[i] = z[i] / length;
    me.Save(zetas.size(), x, zetas);
    sample.Pause();
  }
  sample.Draw(PlotOfZetas(zetas));
  sample.Verify("zeta", zetas.back(), kCgZeta, 1e-10);
}

}  // namespace troupe::samples
