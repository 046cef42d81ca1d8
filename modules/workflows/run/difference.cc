#include "troupe/workflows/run/difference.h"

namespace troupe::workflows {
namespace {

// Names the part of the checksum that is not in the step's name.
const char* OtherPartOf(const Step& known, const Step& made) {
  using enum Step::Kind;
  switch (known.kind) {
    case STEP:
      return "with another type of result";
    case CALL:
    case RESULT:
      return "with other arguments";
    case EFFECT:
      return known.name.starts_with("request ") ? "with another method, path or body"
                                                : "with another type of result";
    case RECEIVE:
      return "with another struct as its parameters";
    case NOTE:
      if (known.link != made.link) return "for another step";
      return known.value.substr(0, 1) != made.value.substr(0, 1) ? "as another kind of compensation"
                                                                 : "with other types of arguments";
    case WITHDRAW:
      return "for another compensation";
    default:
      return "for another workflow";
  }
}

}  // namespace

std::string DescribeInstead(const Step& known, const Step& made) {
  std::string name = made.name.substr(0, kWorkflowNameBytesMax);
  if (name != known.name || known.kind != made.kind) return name;
  if (known.checksum != made.checksum) return std::string("that ") + OtherPartOf(known, made);
  return made.heard < known.heard ? "that, but before a result or signal that it had awaited first"
                                  : "that, but after a result or signal that it had not awaited";
}

}  // namespace troupe::workflows
