#include "troupe/actors/activation/framework_methods.h"

#include "absl/strings/str_cat.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/module.h"
#include "troupe/actors/registry.h"
#include "troupe/rpc/status.h"

namespace troupe {

FrameworkMethods::FrameworkMethods() {
  using enum FrameworkMethod::Flags;
  const FrameworkMethod of_core[] = {
      {kUnsuspendMethod, "a request to resume", kOpenToOperators},
      {kSchemaMethod, "a request for the schema", kOpenToClients | kTypeWide},
      {kStateMethod, "a request for the state", kOpenToOperators | kShowsState},
      {kInspectMethod, "a request to show the actor", kOpenToOperators | kShowsState | kReadOnly},
      {kWaitersMethod, "a search for a cycle of calls", kReadOnly},
      {kRepairMethod, "a repair", kOpenToOperators},
  };
  for (const FrameworkMethod& method : of_core) by_id_.emplace(method.id, method);
}

void FrameworkMethods::Add(const Module& module, FrameworkMethod method) {
  const TableId table = TableOf(CallHeader{{}, kActivationInterface, method.id});
  KJ_REQUIRE(table == 0 || table == module.table() || method.id == kEraseMethod,
             "the number of a method names the table of another module", method.id);
  KJ_REQUIRE(!method.Is(FrameworkMethod::kOpenToClients) || method.right != nullptr,
             "a method that clients may call needs a right", method.id);
  method.module = &module;
  const bool is_new = by_id_.emplace(method.id, method).second;
  KJ_REQUIRE(is_new, "two methods have the same number", method.id);
}

const FrameworkMethod* FrameworkMethods::Find(uint16_t id) const {
  const auto found = by_id_.find(id);
  return found == by_id_.end() ? nullptr : &found->second;
}

bool FrameworkMethods::Is(uint16_t id, FrameworkMethod::Flags flag) const {
  const FrameworkMethod* method = Find(id);
  return method != nullptr && method->Is(flag);
}

const char* FrameworkMethods::NameOf(uint16_t id) const {
  const FrameworkMethod* method = Find(id);
  return method == nullptr ? "a call of a module" : method->name;
}

std::string NameOfMethod(const Registry& registry, uint64_t type, uint64_t interface_id,
                         uint16_t method_id) {
  if (interface_id == kActivationInterface) return registry.framework_methods().NameOf(method_id);
  const ActorType* const hosted = registry.Find(type);
  const MethodInfo* const method = hosted ? hosted->FindMethod(interface_id, method_id) : nullptr;
  return method != nullptr ? method->name : absl::StrCat("method ", method_id);
}

kj::Exception LacksModule(const std::string& node, std::string_view purpose) {
  return Failed(
      absl::StrCat("the program of node ", node, " lacks the module for ", std::string(purpose),
                   ": link troupe::all, or add that module (docs/guide/modules.md)"),
      ErrorCode::kNoSuchModule);
}

}  // namespace troupe
