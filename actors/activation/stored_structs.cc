#include "troupe/actors/stored_structs.h"

#include "kj/exception.h"

namespace troupe {
namespace {

constinit thread_local StoredStructs* collecting_maps = nullptr;

}  // namespace

// A constructor that throws is no reason to end the program. It fails again when an actor is
// called, and that caller gets the error.
void StoredStructs::AddMapsOf(kj::FunctionParam<void()> construct) {
  collecting_maps = this;
  (void)kj::runCatchingExceptions([&] { construct(); });
  collecting_maps = nullptr;
}

void StoredStructs::OnMap(const std::string& name, const std::string& code,
                          std::optional<capnp::StructSchema> values) {
  if (collecting_maps == nullptr) return;
  collecting_maps->maps.insert_or_assign(name, code);
  if (values) collecting_maps->by_name.insert_or_assign(name, *values);
}

}  // namespace troupe
