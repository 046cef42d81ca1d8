// Schema: wraps the CodeGeneratorRequest that the Cap'n Proto compiler sends to its plugins. Looks
// up the request's declarations by id, and collects the errors that are found in them.
//
// Schema collects all errors, each with its file and line, so that one run of the compiler shows
// them all.
#pragma once

#include <cstdint>
#include <functional>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

#include "capnp/schema.capnp.h"
#include "source_lines.h"

namespace troupe::capnpc {

using Node = capnp::schema::Node::Reader;
using Annotations = capnp::List<capnp::schema::Annotation>::Reader;

class Schema {
 public:
  // The path and the text of a schema file. They are needed to name the line of an error.
  struct Source {
    std::string path;
    std::string text;
  };
  using FindSource = std::function<std::optional<Source>(const std::string& file)>;

  // `request` must outlive this object.
  Schema(capnp::schema::CodeGeneratorRequest::Reader request, FindSource find_source);

  const Node& Get(uint64_t id) const { return nodes_.at(id); }
  bool Has(uint64_t id) const { return nodes_.contains(id); }
  const std::map<uint64_t, Node>& nodes() const { return nodes_; }

  Node FileOf(Node node) const;
  // Returns the declaration's name within its file, such as "Account" or "Outer.Account".
  std::string PathOf(Node node) const;
  std::string ShortName(Node node) const;
  std::string DocOf(uint64_t id) const;
  std::string MemberDocOf(uint64_t id, size_t member) const;

  // Adds an error. `member` is the field or method of `node` that is wrong, or empty if the node
  // itself is wrong.
  void Complain(Node node, std::string_view member, std::string text);
  const std::vector<std::string>& errors() const { return errors_; }

 private:
  struct File {
    std::string path;
    SourceLines lines;
  };
  const File& SourceOf(const std::string& name);

  FindSource find_source_;
  std::map<uint64_t, Node> nodes_;
  std::map<uint64_t, capnp::schema::Node::SourceInfo::Reader> infos_;
  std::map<std::string, File> files_;
  std::vector<std::string> errors_;
};

// The result of Find(): how often the declaration has the annotation, and the value at its first
// use.
struct Found {
  int times = 0;
  capnp::schema::Value::Reader value;
};
Found Find(Annotations annotations, uint64_t id);

}  // namespace troupe::capnpc
