// troupe-heat: `troupe run -n 8 troupe-heat` computes the temperatures of a plate with 8 ranks.
#include "heat.h"
#include "troupe/compute/program.h"

int main(int argc, char** argv) {
  troupe::Program program;
  program.Team("heat", troupe::samples::Heat);
  program.Team("stencil", troupe::samples::Stencil);
  return program.Run(argc, argv);
}
