#include "troupe/actors/provided.h"

#include <algorithm>
#include <utility>

#include "absl/strings/str_cat.h"
#include "absl/strings/str_join.h"
#include "troupe/runtime/fail.h"

namespace troupe {
namespace {

// An object may keep references to those that its function has taken, so they outlive it.
struct MadeObject {
  std::vector<std::shared_ptr<void>> taken;
  std::shared_ptr<void> object;
};

}  // namespace

void Provided::RequireNotNull(const void* object, ProvidedType type) {
  if (object != nullptr) return;
  Throw(
      Failed(absl::StrCat("Provide<", type.Name(), ">() got a null pointer; expected an object")));
}

void Provided::Put(Entry entry) {
  std::erase_if(entries_, [&](const Entry& other) { return *other.type.id == *entry.type.id; });
  entries_.push_back(std::move(entry));
}

const Provided::Entry* Provided::EntryOf(ProvidedType type) const {
  for (const Entry& entry : entries_) {
    if (*entry.type.id == *type.id) return &entry;
  }
  return nullptr;
}

void Provided::Make() {
  for (Entry& entry : entries_) Make(entry, {});
}

void Provided::Make(Entry& entry, std::vector<const Entry*> waiting) {
  if (entry.make == nullptr) return;
  const std::string function = absl::StrCat("the function of Provide<", entry.type.Name(), ">() ");
  if (std::ranges::count(waiting, &entry) > 0)
    Throw(Failed(function + "needs its own result: remove one parameter from this cycle"));
  waiting.push_back(&entry);
  const auto made = std::make_shared<MadeObject>();
  for (const ProvidedType type : entry.takes) {
    const Entry* const other = EntryOf(type);
    if (other != nullptr) Make(entries_[other - entries_.data()], waiting);
    if (const std::string why = WhyMissing(type); !why.empty())
      Throw(Failed(absl::StrCat(function, "takes ", why)));
    made->taken.push_back(other->object);
  }
  try {
    made->object = entry.make(*this);
  } catch (...) {
    Throw(WithPrefix(function + "has failed: ", internal::CaughtException()));
  }
  entry.make = nullptr;
  if (made->object != nullptr) entry.object = {made, made->object.get()};
}

void* Provided::Find(ProvidedType type) const {
  const Entry* const entry = EntryOf(type);
  if (entry != nullptr && entry->object != nullptr && (type.is_const || !entry->type.is_const))
    return entry->object.get();
  Throw(Failed(absl::StrCat("Use() asks for ", WhyMissing(type))));
}

std::string Provided::WhyMissing(ProvidedType type) const {
  const Entry* const entry = EntryOf(type);
  const std::string name = type.Name();
  if (entry == nullptr) {
    std::vector<std::string> names;
    for (const Entry& other : entries_) names.push_back(other.type.Name());
    return absl::StrCat(name, ", which the program does not provide: call Provide<", name,
                        ">(...) before the node starts",
                        names.empty() ? "" : "; provided are: " + absl::StrJoin(names, ", "));
  }
  if (entry->make != nullptr)
    return absl::StrCat(name, ", which its function makes only when the node starts");
  if (entry->object == nullptr)
    return absl::StrCat(name, ", for which the function of Provide() has returned null");
  if (entry->type.is_const && !type.is_const)
    return absl::StrCat(name, ", which is provided as const: ask for const ", name);
  return "";
}

}  // namespace troupe
