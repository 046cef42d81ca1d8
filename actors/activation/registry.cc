#include "troupe/actors/registry.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/framework_methods.h"
#include "troupe/actors/authorizer.h"
#include "troupe/actors/calls/known_fields.h"
#include "troupe/actors/calls/part_method.h"
#include "troupe/actors/schemas/state_index.h"
#include "troupe/membership/map/outline.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

// The id of the annotation, as in troupe.capnp.
constexpr uint64_t kReadOnly = 0xc0f8a7b2d3e41596ull;

std::string ShortName(capnp::InterfaceSchema schema) {
  const auto name = schema.getShortDisplayName();
  return std::string(name.begin(), name.size());
}

bool Has(capnp::List<capnp::schema::Annotation>::Reader annotations, uint64_t id) {
  for (auto annotation : annotations) {
    if (annotation.getId() == id) return true;
  }
  return false;
}

void AddMethods(capnp::InterfaceSchema schema, ActorType& type) {
  for (auto method : schema.getMethods()) {
    const auto name = method.getProto().getName();
    const auto annotations = method.getProto().getAnnotations();
    type.methods[{schema.getProto().getId(), method.getOrdinal()}] =
        MethodInfo{absl::StrCat(ShortName(schema), ".", std::string(name.begin(), name.size())),
                   Has(annotations, kReadOnly), annotations,
                   std::make_shared<const KnownFields>(method.getParamType()),
                   std::make_shared<const KnownFields>(method.getResultType())};
  }
  for (auto parent : schema.getSuperclasses()) AddMethods(parent, type);
}

// Stored answers keep declared errors.
std::vector<capnp::Schema> StoredById(const ActorType& type) {
  std::vector<capnp::Schema> schemas = type.stored.by_id;
  for (const MethodError& error : type.errors) schemas.push_back(error.schema);
  return schemas;
}

void CountStoredFields(ActorType& type) {
  if (type.stored.by_name.empty()) return;
  OutlineParts parts = OutlineParts::Parse(type.outline);
  for (const auto& [name, schema] : type.stored.by_name)
    type.stored.field_counts[name] = parts.CountFields({parts.roots[RootOfStored(name)]});
}

}  // namespace

bool MethodInfo::HasAnnotation(uint64_t id) const { return Has(annotations, id); }

const Registry& TypeTable::AsRegistry() const { return static_cast<const Registry&>(*this); }

void TypeTable::Add(capnp::InterfaceSchema schema, ActorType type,
                    void (*add_to_type)(ActorType&)) {
  type.id = schema.getProto().getId();
  type.name = ShortName(schema);
  type.erase = {type.name + ".$erase"};
  type.interface = schema;
  type.interceptors = interceptors_;
  type.provided = provided_;
  AddMethods(schema, type);
  if (add_to_type != nullptr) add_to_type(type);
  type.interface_outline = OutlineOf(schema);
  type.outline = OutlineOfType(schema, type.state, type.stored.by_name, type.stored.maps,
                               type.options.state_version, StoredById(type));
  CountStoredFields(type);
  type.idle_timeout = type.options.idle_timeout;
  if (const auto life = type.options.expire_after) {
    if (*life < absl::Seconds(5) || *life == absl::InfiniteDuration()) {
      Throw(Failed(absl::StrCat("expire_after of ", type.name, " is ", absl::FormatDuration(*life),
                                "; expected a finite time of at least 5s")));
    }
    type.options.expire_after = absl::Ceil(*life, absl::Milliseconds(1));  // As it is stored.
    if (type.idle_timeout <= absl::ZeroDuration() || type.idle_timeout > *life)
      type.idle_timeout = *life;
  }
  // A class without state, such as a mock, demands no disk.
  type.durable = type.has_state && type.options.durable;
  type.memory_only = type.options.memory_only;
  type.starts_empty = type.options.starts_empty;
  if (type.durable && (type.memory_only || type.starts_empty)) {
    Throw(Failed(absl::StrCat("actor type ", type.name, " is both durable and ",
                              type.memory_only ? "memory_only" : "starts_empty",
                              ": choose one of the two")));
  }
  if (!types_.emplace(type.id, type).second) {
    Throw(Failed(absl::StrCat("actor type ", type.name,
                              " is hosted twice: call Host() once for it, or "
                              "give the second interface an id of its own")));
  }
}

bool ActorType::Declares(uint64_t interface_id, uint16_t method_id,
                         const kj::Exception& error) const {
  const auto value = internal::FindValue(error);
  return value && std::ranges::any_of(errors, [&](const MethodError& declared) {
           return declared.interface_id == interface_id && declared.method_id == method_id &&
                  declared.known->id == value->id;
         });
}

void TypeTable::AddDeclared(const Declarations& declared, ActorType& type) {
  type.uses = declared.uses_;
  for (const auto& [name, values] : declared.maps_) {
    type.stored.maps.try_emplace(name);
    if (values) type.stored.by_name.try_emplace(name, *values);
  }
}

// Makes a new object, because copies of this registry share the old one.
void TypeTable::SetProvided(Provided provided) {
  provided_ = std::make_shared<const Provided>(std::move(provided));
  for (auto& [id, type] : types_) type.provided = provided_;
}

void TypeTable::MakeProvided() {
  Provided made = *provided_;
  made.Make();
  SetProvided(std::move(made));
}

void TypeTable::RequireProvided() const {
  for (const auto& [id, type] : types_) {
    for (const ProvidedType used : type.uses) {
      if (const std::string why = provided_->WhyMissing(used); !why.empty())
        Throw(Failed(absl::StrCat("actor type ", type.name, " uses ", why)));
    }
  }
}

void Registry::Intercept(std::shared_ptr<Interceptor> interceptor, Place place) {
  const auto at = place == Place::kOutermost ? interceptors_->begin() : interceptors_->end();
  interceptors_->insert(at, std::move(interceptor));
}

bool TypeTable::DropUnknownFields(const std::string& type_name) {
  bool found = false;
  for (auto& [id, type] : types_) {
    if (type.name == type_name) found = type.options.drop_unknown_fields = true;
  }
  return found;
}

bool TypeTable::judges_callers() const { return AuthorizerOf(AsRegistry()) != nullptr; }

void TypeTable::AddModule(std::shared_ptr<Module> module) {
  const Module& added = *module;
  const auto same = std::ranges::find_if(modules_, [&added](const auto& present) {
    const Module& other = *present;
    return typeid(other) == typeid(added);
  });
  if (same != modules_.end()) {
    same->swap(module);
    return ListFrameworkMethods();
  }
  const bool reserved = added.table() != 0 && added.table() < kFirstOwnTable && !added.built_in();
  if (reserved || added.table() >= kTablesMax || ModuleOf(added.table()) != nullptr) {
    Throw(Failed(absl::StrCat("a module cannot have table ", added.table(),
                              ": expected a number from ", kFirstOwnTable, " to ", kTablesMax - 1,
                              " that no other module of the program has")));
  }
  modules_.push_back(std::move(module));
  ListFrameworkMethods();
}

// Makes a new table, because copies of this registry share the old one.
void TypeTable::ListFrameworkMethods() {
  auto methods = std::make_shared<FrameworkMethods>();
  for (const auto& module : modules_) module->AddMethods(*methods);
  framework_methods_ = std::move(methods);
}

const Module* TypeTable::ModuleOf(TableId table) const {
  for (const auto& module : modules_) {
    if (table != 0 && module->table() == table) return module.get();
  }
  return nullptr;
}

void TypeTable::Extend(NodeSelf& node, NodeExtensions& extensions) {
  for (const auto& module : modules_) {
    if (auto extension = module->Extend(node)) extensions.push_back(std::move(extension));
  }
  for (auto& [id, type] : types_) {
    type.extensions = &extensions;
    for (const auto& [number, method] : framework_methods_->all()) {
      if (method.right != nullptr) type.rights[number] = absl::StrCat(type.name, ".", method.right);
    }
    if (type.state && !IndexesOf(*type.state).empty() &&
        framework_methods_->Find(kIndexMethod) == nullptr) {
      Throw(Failed(absl::StrCat(type.name,
                                " has $Troupe.index, but no module keeps its indexes: link "
                                "troupe::all, or add the module for queries")));
    }
    if (!type.options.expire_after || framework_methods_->Find(kEraseMethod) != nullptr) continue;
    Throw(Failed(absl::StrCat(
        type.name,
        " has expire_after, but no module erases it: link troupe::all, or add the module "
        "for erasing actors (docs/guide/modules.md)")));
  }
}

kj::Own<InboundCall> Module::Unwrap(kj::Own<InboundCall> call, const ClusterState&,
                                    std::string&) const {
  call->Finish(Failed("the module of this call wraps no calls"));
  return {};
}

Registry TypeTable::OfRoles(const std::vector<std::string>& roles) const {
  Registry out;
  out.interceptors_ = interceptors_;
  out.provided_ = provided_;
  out.languages_ = languages_;
  out.modules_ = modules_;
  out.framework_methods_ = framework_methods_;
  for (const auto& [id, type] : types_) {
    const auto& role = type.options.role;
    if (roles.empty() || std::find(roles.begin(), roles.end(), role) != roles.end()) {
      out.types_.emplace(id, type);
    }
  }
  return out;
}

Registry TypeTable::OnDisk() const {
  Registry out = AsRegistry();
  for (auto& [id, type] : out.types_) type.durable = !type.memory_only;
  return out;
}

Registry TypeTable::InMemory() const {
  Registry out = AsRegistry();
  for (auto& [id, type] : out.types_) type.memory_only = !type.durable;
  return out;
}

const ActorType* TypeTable::FindDurable() const {
  for (const auto& [id, type] : types_) {
    if (type.durable) return &type;
  }
  return nullptr;
}

std::set<std::string> TypeTable::roles() const {
  std::set<std::string> out;
  for (const auto& [id, type] : types_) out.insert(type.options.role);
  return out;
}

const ActorType* TypeTable::Find(uint64_t type) const {
  auto it = types_.find(type);
  return it == types_.end() ? nullptr : &it->second;
}

}  // namespace troupe
