#include "troupe/workflows/run/start_again.h"

#include <algorithm>

namespace troupe::workflows {
namespace {

// Copies the data and the id. The further pointers of `in` begin at `from`, and go to `to`.
capnp::AnyStruct::Builder CopyParams(capnp::AnyStruct::Reader in, unsigned from, unsigned to,
                                     OutgoingMessage& out) {
  const auto data = in.getDataSection();
  const auto pointers = in.getPointerSection();
  const unsigned further = std::max(pointers.size(), from) - from;
  auto copy = out.root().initAsAnyStruct(data.size() / sizeof(capnp::word), to + further);
  std::copy_n(data.begin(), copy.getDataSection().size(), copy.getDataSection().begin());
  if (pointers.size() > 0) copy.getPointerSection()[0].set(pointers[0]);
  for (unsigned i = 0; i < further; ++i) copy.getPointerSection()[to + i].set(pointers[from + i]);
  return copy;
}

}  // namespace

std::string EndedRunIn(capnp::AnyStruct::Reader again) {
  const auto pointers = again.getPointerSection();
  return pointers.size() < 2 ? "" : pointers[1].getAs<capnp::Text>().cStr();
}

capnp::AnyStruct::Reader WithoutEndedRun(capnp::AnyStruct::Reader again, OutgoingMessage& out) {
  return CopyParams(again, 2, 1, out).asReader();
}

capnp::AnyStruct::Reader AddEndedRun(capnp::AnyStruct::Reader plain, const std::string& run,
                                     OutgoingMessage& out) {
  auto again = CopyParams(plain, 1, 2, out);
  again.getPointerSection()[1].setAs<capnp::Text>(run.c_str());
  return again.asReader();
}

}  // namespace troupe::workflows
