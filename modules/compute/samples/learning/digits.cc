// Multinomial logistic regression, trained in parallel: each rank computes the gradient for its own
// images, an all-reduce adds the gradients, and all ranks take the same step.
//
// The loss is that of scikit-learn's LogisticRegression with C = 1. It is convex, so each correct
// method ends at the same loss.
#include <cmath>
#include <memory>

#include "examples.h"
#include "lbfgs.h"

namespace {

constexpr int kPixels = 64;
constexpr int kDigits = 10;
constexpr double kBrightest = 16;
constexpr Share kTrainingImages = {0, 1617}, kTestImages = {1617, 1797};
constexpr int kTrainingStepsMax = 2000;  // About 260 are needed.

using Image = Example<kPixels>;
// For each digit, one weight for each pixel, and then the digit's bias.
using Minimizer = Lbfgs<kDigits*(kPixels + 1)>;
using Model = Minimizer::Vector;

struct Loss {
  double value = 0;
  Model gradient = {};
};

std::array<double, kDigits> Scores(const Model& model, const Image& image) {
  std::array<double, kDigits> scores;
  for (int digit = 0; digit < kDigits; ++digit) {
    const double* weights = &model[digit * (kPixels + 1)];
    const double sum = std::inner_product(weights, weights + kPixels, image.features.begin(), 0.0);
    scores[digit] = sum / kBrightest + weights[kPixels];
  }
  return scores;
}

// Adds the cross-entropy of one image.
void AddImage(const Model& model, const Image& image, Loss& loss) {
  const auto scores = Scores(model, image);
  const double best = std::ranges::max(scores);
  double sum = 0;
  for (double score : scores) sum += std::exp(score - best);
  for (int digit = 0; digit < kDigits; ++digit) {
    const double log_chance = scores[digit] - best - std::log(sum);
    if (digit == image.label) loss.value -= log_chance;
    const double error = std::exp(log_chance) - (digit == image.label);
    double* gradient = &loss.gradient[digit * (kPixels + 1)];
    for (int i = 0; i < kPixels; ++i) gradient[i] += error / kBrightest * image.features[i];
    gradient[kPixels] += error;
  }
}

Loss LossOfAllRanks(const Model& model, const std::vector<Image>& images) {
  Loss loss;
  for (const Image& image : images) AddImage(model, image, loss);
  AddUp(loss);
  for (size_t i = 0; i < model.size(); ++i) {
    if (i % (kPixels + 1) == kPixels) continue;  // Large weights cost extra, large biases do not.
    loss.value += model[i] * model[i] / 2;
    loss.gradient[i] += model[i];
  }
  return loss;
}

struct Training {
  Model model = {};
  Loss loss;
  Minimizer minimizer;
};

// Takes one step. Halves the step until the loss falls enough (Armijo's rule).
void Improve(const std::vector<Image>& images, Training& now) {
  const Model direction = now.minimizer.Direction(now.loss.gradient);
  const double slope = Minimizer::Dot(direction, now.loss.gradient);
  for (double length = 1; length > 1e-12; length /= 2) {
    const Model model = Minimizer::Plus(now.model, length, direction);
    const Loss loss = LossOfAllRanks(model, images);
    if (loss.value > now.loss.value + 1e-4 * length * slope) continue;
    now.minimizer.Remember(Minimizer::Plus(model, -1, now.model),
                           Minimizer::Plus(loss.gradient, -1, now.loss.gradient));
    now.model = model;
    now.loss = loss;
    return;
  }
}

double Accuracy(const Model& model, const std::vector<Image>& images) {
  double right = 0;
  for (const Image& image : images) {
    const auto scores = Scores(model, image);
    right += std::ranges::max_element(scores) - scores.begin() == image.label;
  }
  AddUp(right);
  return right / kTestImages.size();
}

// Shows the weights of each digit as an image, in two rows of five.
HeatMap MapOfModel(const Model& model) {
  constexpr int kColumns = 5 * 9 - 1, kRows = 2 * 9 - 1;
  HeatMap map{"What the model has learned about the digits 0 to 9", "weight of the pixel", kColumns,
              std::vector<double>(kRows * kColumns, NAN)};
  for (int digit = 0; digit < kDigits; ++digit) {
    for (int i = 0; i < kPixels; ++i) {
      const int row = digit / 5 * 9 + i / 8, column = digit % 5 * 9 + i % 8;
      map.values[row * kColumns + column] = model[digit * (kPixels + 1) + i];
    }
  }
  return map;
}

void Digits(Sample& sample) {
  const std::vector<Image> all = ReadExamples<kPixels>(sample.data_path(), kTestImages.end);
  const std::vector<Image> images = ScatterExamples(all, kTrainingImages);

  const auto now = std::make_unique<Training>();  // Over 100 kB, so not on the stack.
  int step = Restore(std::span(now.get(), 1));
  if (step == 0) now->loss = LossOfAllRanks(now->model, images);
  while (Minimizer::Dot(now->loss.gradient, now->loss.gradient) > 1e-7 &&
         step < kTrainingStepsMax) {
    Improve(images, *now);
    if (++step % 20 == 0) {
      Save(step);
      sample.Pause();
    }
  }

  sample.Draw(MapOfModel(now->model));
  sample.Report("steps", step);
  sample.Verify("loss", now->loss.value, 325.080124, 1e-8);
  const std::vector<Image> tests = ScatterExamples(all, kTestImages);
  sample.Verify("accuracy", Accuracy(now->model, tests), 0.933333, 1e-6);
}

}  // namespace

int main(int argc, char** argv) { return RunSample(argc, argv, Digits); }
