// troupe-learning: `troupe run -n 8 troupe-learning --data data/digits.csv` trains a model with 8
// ranks.
#include "learning.h"
#include "troupe/compute/program.h"

int main(int argc, char** argv) {
  troupe::Program program;
  program.Team("digits", troupe::samples::Digits);
  program.Team("kmeans", troupe::samples::KMeans);
  return program.Run(argc, argv);
}
