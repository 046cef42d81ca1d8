// FT solves a diffusion equation in a cube of 64^3 complex cells. It transforms the cube once. Each
// of six steps then damps the spectrum and transforms it back.
//
// A rank holds a block of planes: cells[z][y][x] of the cube, and cells[y][z][x] of the spectrum. A
// transform gets from one order to the other with an all-to-all.
#include <array>
#include <cmath>
#include <complex>
#include <numbers>

#include "../sample.h"
#include "nas.h"
#include "nas_random.h"

namespace troupe::samples {
namespace {

using Complex = std::complex<double>;
using Planes = std::vector<Complex>;

constexpr int kFtSide = 64;
constexpr int kFtPlane = kFtSide * kFtSide;
constexpr double kFtDiffusion = 1e-6;
constexpr std::array<Complex, 6> kFtChecksums = {{{554.6087004964, 484.5363331978},
                                                  {554.6385409189, 486.5304269511},
                                                  {554.6148406171, 488.3910722336},
                                                  {554.5423607415, 490.1273169046},
                                                  {554.4255039624, 491.7475857993},
                                                  {554.2683411902, 493.2597244941}}};

// The fast Fourier transform of Cooley and Tukey, for lines of kFtSide cells.
class Fourier {
 public:
  enum Direction { kForward = -1, kBack = 1 };
  explicit Fourier(Direction direction) {
    const double angle = static_cast<int>(direction) * 2 * std::numbers::pi / kFtSide;
    for (int i = 0; i < kFtSide / 2; ++i) roots_[i] = std::polar(1.0, angle * i);
  }

  // Transforms the lines along the last index.
  void Rows(Planes& cells) const {
    for (size_t first = 0; first < cells.size(); first += kFtSide) Line(&cells[first], 1);
  }
  // Transforms the lines along the middle index.
  void Columns(Planes& cells) const {
    for (size_t plane = 0; plane < cells.size(); plane += kFtPlane) {
      for (int x = 0; x < kFtSide; ++x) Line(&cells[plane + x], kFtSide);
    }
  }

 private:
  void Line(Complex* first, int stride) const {
    std::array<Complex, kFtSide> line;
    Transform(first, stride, kFtSide, line.data());
    for (int i = 0; i < kFtSide; ++i) first[i * stride] = line[i];
  }

  void Transform(const Complex* in, int stride, int size, Complex* out) const {
    if (size == 1) {
      *out = *in;
      return;
    }
    const int half = size / 2;
    Transform(in, 2 * stride, half, out);
    Transform(in + stride, 2 * stride, half, out + half);
    for (int i = 0, root = 0, step = kFtSide / size; i < half; ++i, root += step) {
      const Complex even = out[i], odd = roots_[root] * out[half + i];
      out[i] = even + odd;
      out[half + i] = even - odd;
    }
  }

  std::array<Complex, kFtSide / 2> roots_;
};

// Swaps the first two indices of the whole cube.
void Transpose(Rank& me, Planes& cells) {
  const Blocks blocks(me, kFtSide);
  const int planes = blocks.mine().size();
  // Row r of all planes becomes a part of plane r. So sort the rows by r, and send them.
  Planes sent, received(cells.size());
  for (int row = 0; row < kFtSide; ++row) {
    for (int plane = 0; plane < planes; ++plane) {
      const auto first = cells.begin() + plane * kFtPlane + row * kFtSide;
      sent.insert(sent.end(), first, first + kFtSide);
    }
  }
  const std::vector<size_t> counts = blocks.Counts(planes * kFtSide);
  me.AllToAll(sent, received, counts, counts);

  auto next = received.begin();
  for (int rank = 0; rank < me.size(); ++rank) {
    const Block rows = blocks.Of(rank);
    for (int plane = 0; plane < planes; ++plane, next += rows.size() * kFtSide) {
      std::copy_n(next, rows.size() * kFtSide, &cells[plane * kFtPlane + rows.first * kFtSide]);
    }
  }
}

Planes Transformed(Rank& me, Planes cells, Fourier::Direction direction) {
  const Fourier fourier(direction);
  fourier.Rows(cells);
  fourier.Columns(cells);
  Transpose(me, cells);
  fourier.Columns(cells);
  return cells;
}

Planes NewCube(Block mine) {
  NasRandom random(2 * mine.first * kFtPlane);
  Planes cells(mine.size() * kFtPlane);
  for (Complex& cell : cells) cell = {random.Next(), random.Next()};
  return cells;
}

// One step of time. Short waves fade faster than long ones.
void Damp(Block mine, Planes& spectrum) {
  std::array<double, kFtSide> factors;
  for (int i = 0; i < kFtSide; ++i) {
    const double frequency = 2 * std::numbers::pi * std::min(i, kFtSide - i);
    factors[i] = std::exp(-kFtDiffusion * frequency * frequency);
  }
  auto cell = spectrum.begin();
  for (int y : mine.items()) {
    for (double along_z : factors) {
      for (double along_x : factors) *cell++ *= factors[y] * along_z * along_x;
    }
  }
}

Complex Checksum(Rank& me, Block mine, const Planes& cube) {
  Complex sum = 0;
  for (int i = 1; i <= 1024; ++i) {
    const int x = i % kFtSide, y = 3 * i % kFtSide, z = 5 * i % kFtSide;
    if (mine.Has(z)) sum += cube[(z - mine.first) * kFtPlane + y * kFtSide + x];
  }
  me.AllReduce(sum, kSum);
  return sum / std::pow(kFtSide, 3);  // The two transforms have multiplied the cube by its size.
}

Plot PlotOfChecksums(const std::vector<Complex>& checksums) {
  Series computed{"computed"}, published{"published", {}, Series::Style::kCrosses};
  for (Complex sum : checksums) computed.points.push_back({sum.imag(), sum.real()});
  for (Complex sum : kFtChecksums) published.points.push_back({sum.imag(), sum.real()});
  return {"NAS FT: the checksums of six steps",
          {"imaginary part"},
          {"real part"},
          {computed, published}};
}

}  // namespace

void NasFt(Rank& me) {
  Sample sample(me);
  const Block mine = Blocks(me, kFtSide).mine();
  Planes spectrum;
  std::vector<Complex> checksums;  // One for each step.
  if (!me.Restore(spectrum, checksums))
    spectrum = Transformed(me, NewCube(mine), Fourier::kForward);
  while (checksums.size() < kFtChecksums.size()) {
    Damp(mine, spectrum);
    checksums.push_back(Checksum(me, mine, Transformed(me, spectrum, Fourier::kBack)));
    me.Save(checksums.size(), spectrum, checksums);
    sample.Pause();
  }

  sample.Draw(PlotOfChecksums(checksums));
  int right = 0;
  for (size_t i = 0; i < checksums.size(); ++i) {
    right += std::abs(checksums[i] / kFtChecksums[i] - 1.0) <= 1e-12;
  }
  sample.Verify("right checksums", right, kFtChecksums.size());
  sample.Report("last real part", checksums.back().real());
  sample.Report("last imaginary part", checksums.back().imag());
}

}  // namespace troupe::samples
