// The team functions of troupe-learning. In both, each rank holds a part of the examples and a copy
// of the model. The argument --data FILE names the examples.
#pragma once

#include "troupe/compute/rank.h"

namespace troupe::samples {

// Trains a logistic regression that reads handwritten digits. Needs data/digits.csv.
void Digits(Rank& me);

// Groups flowers with Lloyd's k-means algorithm. Needs data/iris.csv.
void KMeans(Rank& me);

}  // namespace troupe::samples
