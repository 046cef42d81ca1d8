// Lbfgs: chooses the direction in which a minimizer goes next, from its last few moves.
//
// It is a plain object, so a rank can save it.
// Source: Nocedal, "Updating quasi-Newton matrices with limited storage", 1980.
#pragma once

#include <algorithm>
#include <array>
#include <numeric>

namespace troupe::samples {

template <size_t kSize>
class Lbfgs {
 public:
  using Vector = std::array<double, kSize>;

  static double Dot(const Vector& a, const Vector& b) {
    return std::inner_product(a.begin(), a.end(), b.begin(), 0.0);
  }
  // Returns a + factor * b.
  static Vector Plus(Vector a, double factor, const Vector& b) {
    for (size_t i = 0; i < kSize; ++i) a[i] += factor * b[i];
    return a;
  }

  // Notes that the gradient has changed by `change` during the move `step`.
  void Remember(const Vector& step, const Vector& change) {
    const double curvature = Dot(step, change);
    if (curvature <= 0) return;
    moves_[count_++ % kMemory] = {step, change, curvature};
  }

  // Returns an estimate of the step to the minimum.
  Vector Direction(const Vector& gradient) const {
    Vector direction = Plus({}, -1, gradient);
    if (count_ == 0) return direction;
    const int oldest = std::max(count_ - kMemory, 0);
    std::array<double, kMemory> parts;
    for (int i = count_ - 1; i >= oldest; --i) {
      const Move& move = moves_[i % kMemory];
      parts[i % kMemory] = Dot(move.step, direction) / move.curvature;
      direction = Plus(direction, -parts[i % kMemory], move.change);
    }
    const Move& newest = moves_[(count_ - 1) % kMemory];
    direction = Plus({}, newest.curvature / Dot(newest.change, newest.change), direction);
    for (int i = oldest; i < count_; ++i) {
      const Move& move = moves_[i % kMemory];
      const double part = parts[i % kMemory] - Dot(move.change, direction) / move.curvature;
      direction = Plus(direction, part, move.step);
    }
    return direction;
  }

 private:
  static constexpr int kMemory = 10;
  struct Move {
    Vector step, change;
    double curvature;
  };
  std::array<Move, kMemory> moves_ = {};
  int count_ = 0;
};

}  // namespace troupe::samples
