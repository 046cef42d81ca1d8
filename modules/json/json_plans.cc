#include "troupe/json/json_plans.h"

#include <mutex>
#include <unordered_map>

#include "troupe/json/json_plan.h"

namespace troupe {

struct JsonPlans::Table {
  struct Hash {
    size_t operator()(const capnp::Type& type) const { return type.hashCode(); }
  };
  std::mutex mutex;
  std::unordered_map<capnp::Type, JsonPlan, Hash> plans;  // Its values never move.
};

JsonPlans::JsonPlans() : table_(std::make_unique<Table>()) {}
JsonPlans::~JsonPlans() = default;

const JsonPlan& JsonPlans::Of(capnp::Type type) const {
  const JsonPlan* const element = type.isList() ? &Of(type.asList().getElementType()) : nullptr;
  const std::lock_guard lock(table_->mutex);
  return table_->plans.try_emplace(type, type, element, *this).first->second;
}

}  // namespace troupe
