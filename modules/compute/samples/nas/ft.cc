// FT solves a diffusion equation in a cube of 64^3 complex cells. It transforms the cube once. Each
// of six steps then damps the spectrum and transforms it back.
//
// A rank holds a block of planes: cells[z][y][x] of the cube, and cells[y][z][x] of the spectrum. A
// transform gets from one order to the other with an all-to-all.
#include <algorithm>
#include <array>
#include <cmath>
#include <complex>
#include <numbers>

#include "../world.h"
#include "nas_random.h"

using Complex = std::complex<double>;
using Planes = std::vector<Complex>;

constexpr int kSide = 64;
constexpr int kPlane = kSide * kSide;
constexpr double kDiffusion = 1e-6;
constexpr std::array<Complex, 6> kChecksums = {{{554.6087004964, 484.5363331978},
                                                {554.6385409189, 486.5304269511},
                                                {554.6148406171, 488.3910722336},
                                                {554.5423607415, 490.1273169046},
                                                {554.4255039624, 491.7475857993},
                                                {554.2683411902, 493.2597244941}}};

// The fast Fourier transform of Cooley and Tukey, for lines of kSide cells.
class Fourier {
 public:
  enum Direction { kForward = -1, kBack = 1 };
  explicit Fourier(Direction direction) {
    const double angle = static_cast<int>(direction) * 2 * std::numbers::pi / kSide;
    for (int i = 0; i < kSide / 2; ++i) roots_[i] = std::polar(1.0, angle * i);
  }

  // Transforms the lines along the last index.
  void Rows(Planes& cells) const {
    for (size_t first = 0; first < cells.size(); first += kSide) Line(&cells[first], 1);
  }
  // Transforms the lines along the middle index.
  void Columns(Planes& cells) const {
    for (size_t plane = 0; plane < cells.size(); plane += kPlane) {
      for (int x = 0; x < kSide; ++x) Line(&cells[plane + x], kSide);
    }
  }

 private:
  void Line(Complex* first, int stride) const {
    std::array<Complex, kSide> line;
    Transform(first, stride, kSide, line.data());
    for (int i = 0; i < kSide; ++i) first[i * stride] = line[i];
  }

  void Transform(const Complex* in, int stride, int size, Complex* out) const {
    if (size == 1) {
      *out = *in;
      return;
    }
    const int half = size / 2;
    Transform(in, 2 * stride, half, out);
    Transform(in + stride, 2 * stride, half, out + half);
    for (int i = 0, root = 0, step = kSide / size; i < half; ++i, root += step) {
      const Complex even = out[i], odd = roots_[root] * out[half + i];
      out[i] = even + odd;
      out[half + i] = even - odd;
    }
  }

  std::array<Complex, kSide / 2> roots_;
};

// Swaps the first two indices of the whole cube.
void Transpose(Planes& cells) {
  const int planes = Share::Of(kSide).size();
  // Row r of all planes becomes a part of plane r. So sort the rows by r, and send them.
  Planes sent, received(cells.size());
  for (int row = 0; row < kSide; ++row) {
    for (int plane = 0; plane < planes; ++plane) {
      const auto first = cells.begin() + plane * kPlane + row * kSide;
      sent.insert(sent.end(), first, first + kSide);
    }
  }
  const auto [counts, offsets] = Parts::Of(kSide, planes * kSide);
  MPI_Alltoallv(sent.data(), counts.data(), offsets.data(), MPI_C_DOUBLE_COMPLEX, received.data(),
                counts.data(), offsets.data(), MPI_C_DOUBLE_COMPLEX, MPI_COMM_WORLD);

  auto next = received.begin();
  for (int rank = 0; rank < ranks; ++rank) {
    const Share rows = Share::Of(kSide, rank);
    for (int plane = 0; plane < planes; ++plane, next += rows.size() * kSide) {
      std::copy_n(next, rows.size() * kSide, &cells[plane * kPlane + rows.first * kSide]);
    }
  }
}

Planes Transformed(Planes cells, Fourier::Direction direction) {
  const Fourier fourier(direction);
  fourier.Rows(cells);
  fourier.Columns(cells);
  Transpose(cells);
  fourier.Columns(cells);
  return cells;
}

Planes NewCube(Share mine) {
  NasRandom random(2 * mine.first * kPlane);
  Planes cells(mine.size() * kPlane);
  for (Complex& cell : cells) cell = {random.Next(), random.Next()};
  return cells;
}

// One step of time. Short waves fade faster than long ones.
void Damp(Share mine, Planes& spectrum) {
  std::array<double, kSide> factors;
  for (int i = 0; i < kSide; ++i) {
    const double frequency = 2 * std::numbers::pi * std::min(i, kSide - i);
    factors[i] = std::exp(-kDiffusion * frequency * frequency);
  }
  auto cell = spectrum.begin();
  for (int y : mine.items()) {
    for (double along_z : factors) {
      for (double along_x : factors) *cell++ *= factors[y] * along_z * along_x;
    }
  }
}

Complex Checksum(Share mine, const Planes& cube) {
  Complex sum = 0;
  for (int i = 1; i <= 1024; ++i) {
    const int x = i % kSide, y = 3 * i % kSide, z = 5 * i % kSide;
    if (mine.Has(z)) sum += cube[(z - mine.first) * kPlane + y * kSide + x];
  }
  MPI_Allreduce(MPI_IN_PLACE, &sum, 1, MPI_C_DOUBLE_COMPLEX, MPI_SUM, MPI_COMM_WORLD);
  return sum / std::pow(kSide, 3);  // The two transforms have multiplied the cube by its size.
}

Plot PlotOfChecksums(const std::vector<Complex>& checksums) {
  Series computed{"computed"}, published{"published", {}, Series::Style::kCrosses};
  for (Complex sum : checksums) computed.points.push_back({sum.imag(), sum.real()});
  for (Complex sum : kChecksums) published.points.push_back({sum.imag(), sum.real()});
  return {"NAS FT: the checksums of six steps",
          {"imaginary part"},
          {"real part"},
          {computed, published}};
}

void NasFt(Sample& sample) {
  const Share mine = Share::Of(kSide);
  Planes spectrum = Transformed(NewCube(mine), Fourier::kForward);
  std::vector<Complex> checksums(kChecksums.size());  // One for each step.
  for (int step = Restore(spectrum, checksums); step < std::ssize(checksums); ++step) {
    Damp(mine, spectrum);
    checksums[step] = Checksum(mine, Transformed(spectrum, Fourier::kBack));
    Save(step + 1);
    sample.Pause();
  }

  sample.Draw(PlotOfChecksums(checksums));
  int right = 0;
  for (size_t i = 0; i < checksums.size(); ++i) {
    right += std::abs(checksums[i] / kChecksums[i] - 1.0) <= 1e-12;
  }
  sample.Verify("right checksums", right, kChecksums.size());
  sample.Report("last real part", checksums.back().real());
  sample.Report("last imaginary part", checksums.back().imag());
}

int main(int argc, char** argv) { return RunSample(argc, argv, NasFt); }
