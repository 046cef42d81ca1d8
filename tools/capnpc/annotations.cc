#include "annotations.h"

#include "names.h"
#include "taken_names.h"

namespace troupe::capnpc {

std::string MethodOrRenamed(capnp::schema::Method::Reader method) {
  return NameOrRenamed(method.getName().cStr(), method.getAnnotations());
}

std::string MethodName(capnp::schema::Method::Reader method) {
  auto name = MethodOrRenamed(method);
  // Rename() (renames.h) appends an underscore to a method name that C++ does not allow, such as
  // `assert`. Remove it here: the next line capitalizes the name, and `Assert` is allowed.
  if (name.ends_with('_') && IsTakenOfMethod(name.substr(0, name.size() - 1))) name.pop_back();
  name = Pascal(name);
  const bool stream = method.getResultStructType() == kStreamResult;
  if (IsReserved(name, stream) || IsMacro(name)) name += '_';
  return name;
}

std::vector<std::string> NamespacesOf(Node file) {
  std::vector<std::string> out;
  const auto found = Find(file.getAnnotations(), annotation::kCxxNamespace);
  if (found.times == 0) return out;
  std::string rest = found.value.getText().cStr();
  while (!rest.empty()) {
    const size_t end = std::min(rest.find("::"), rest.size());
    out.push_back(rest.substr(0, end));
    rest.erase(0, end + 2);
  }
  return out;
}

}  // namespace troupe::capnpc
