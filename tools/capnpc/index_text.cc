// Writes the class Indexes of an actor whose state has $Troupe.index (troupe/queries/indexes.h).
#include <string>
#include <vector>

#include "text.h"

namespace troupe::capnpc {
namespace {

std::string LookupHead(const Index& index, Defaults defaults, const std::string& indent,
                       const std::string& name, const std::string& end) {
  Method method;
  method.params = index.by;
  for (Field& field : method.params) field.default_value.clear();
  Field range;
  range.name = "range_";
  range.kind = Kind::kValue;
  range.type = "::troupe::IndexRange<" + (index.order ? index.order->type : "") + ">";
  range.default_value = "{}";
  method.params.push_back(range);
  return CallingHead(method, defaults, indent, "::troupe::IndexPage", name, end);
}

std::string BoundText(const Interface& interface, const Field& order, const std::string& bound) {
  return "  if (range_." + bound + ") {\n    auto out_ = lookup_." + bound + "().initAs<" +
         interface.state + ">();\n    " + SettingText(order, "out_", "*range_." + bound) +
         "\n  }\n";
}

}  // namespace

std::string IndexesText(const Interface& interface) {
  if (interface.indexes.empty()) return "";
  std::string out =
      "// Finds " + interface.name + " actors by their indexes: see troupe::Find().\n";
  out += "class " + interface.path + "::Indexes : public ::troupe::IndexesOfType<" +
         interface.type + ", " + interface.state +
         "> {\n public:\n  using IndexesOfType::IndexesOfType;\n";
  for (const Index& index : interface.indexes)
    out += "\n" + LookupHead(index, Defaults::kShown, "  ", index.name, " const;");
  return out + "};\n\n";
}

std::string IndexBodiesText(const Interface& interface) {
  std::string out;
  for (size_t i = 0; i < interface.indexes.size(); ++i) {
    const Index& index = interface.indexes[i];
    out += LookupHead(index, Defaults::kLeftOut, "", interface.path + "::Indexes::" + index.name,
                      " const {");
    out += "  auto lookup_ = BeginLookup(" + std::to_string(i) + ", range_);\n";
    if (!index.by.empty()) out += "  auto by_ = lookup_.by().initAs<" + interface.state + ">();\n";
    for (const Field& field : index.by) out += "  " + SettingText(field, "by_", field.name) + "\n";
    if (index.order) {
      out += BoundText(interface, *index.order, "from");
      out += BoundText(interface, *index.order, "until");
    }
    out += "  return SendLookup(lookup_);\n}\n\n";
  }
  return out;
}

}  // namespace troupe::capnpc
