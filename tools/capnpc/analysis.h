// Analysis: decides what code is generated for one schema file.
//
// Analysis reports errors to the class Schema: annotations that are used wrongly, and declarations
// for which no code can be generated. After an error, the result of Run() must not be used.
#pragma once

#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <vector>

#include "generics.h"
#include "model.h"
#include "schema.h"

namespace troupe::capnpc {

// Methods take a struct with at most this many fields as a plain C++ value. The fields of nested
// structs count, too. A list, a union or a group counts as too many.
inline constexpr int kValueFieldsMax = 16;

inline constexpr char kWhatIsNoValue[] =
    ": a value cannot contain itself, type parameters, fields of any type, lists with a default, "
    "or "
    "structs from files where they have no $Troupe.value";

class Analysis {
 public:
  // `file` is one of the files for which the compiler's request asks for code.
  Analysis(Schema& schema, capnp::schema::CodeGeneratorRequest::RequestedFile::Reader file);

  File Run();

 private:
  using SchemaMethod = capnp::schema::Method::Reader;

  // ---- Declarations
  std::vector<Node> InFile(bool (Node::*is)() const) const;
  void NoteHiddenNames();
  void NoteHiddenNamespaces();
  bool IsActor(Node node) const;
  bool ExtendsAnActor(Node interface) const;
  // Returns the C++ name of the declaration as generated code writes it. `bindings` has the types
  // for the declaration's type parameters.
  std::string NameOf(Node node, const Bindings& bindings = nullptr) const;
  std::string CppName(Node node) const;  // The last part of the C++ name.
  // Returns the declaration's C++ name relative to the namespace of its file.
  std::string Relative(Node node, const Bindings& bindings = nullptr) const;
  void Include(Node node);  // Includes the generated code of the node's file.
  void CheckAnnotations();
  void CheckNode(Node node);
  void CheckDuration(Node node, std::string_view member, Annotations annotations, uint64_t id,
                     const char* name);
  void Once(Node node, std::string_view member, Annotations annotations);
  bool OfAnActor(Node interface) const;  // True if `interface` is an actor or an actor extends it.

  // ---- Types
  using Seen = std::set<std::string>;  // Names of structs that were already checked.
  // Returns the C++ name of the type, such as "uint64_t" or "Money".
  std::string TypeName(const UsedType& used) const;
  // Describes a field of the struct `holder`.
  std::optional<Field> FieldOf(const std::string& holder, capnp::schema::Field::Reader field,
                               const Bindings& within);
  void SetDefault(const std::string& holder, capnp::schema::Field::Slot::Reader slot,
                  Field& out) const;
  bool Plain(Node node, int& fields, std::set<uint64_t>& within) const;
  bool Plain(capnp::schema::Type::Reader type, int& fields, std::set<uint64_t>& within) const;
  bool CanBeValue(Node node) const;
  bool IsValue(Node node) const;     // True if methods take and return it as a value.
  std::string NeedValue(Node node);  // Generates it, and returns its name.
  std::string NeedValue(capnp::schema::Type::Reader type);
  Field MemberOf(const std::string& holder, capnp::schema::Field::Reader field);
  std::string ValueName(Node node) const { return FreeName(node, "Value"); }
  // Returns `name`, with underscores added if the struct uses this name already.
  std::string FreeName(Node node, std::string name) const;
  // Returns true if messages between actors can contain this type, including all types within it.
  // Otherwise sets `why` to the reason.
  bool Sendable(const UsedType& used, Seen& seen, std::string& why) const;
  bool SendableStruct(Node node, const Bindings& within, Seen& seen, std::string& why) const;

  // ---- Interfaces
  void AddInterface(Node node);
  // Adds to `out` the methods of the interface `of`, which is `actor` itself or an interface that
  // `actor` extends. `within` has the types for the type parameters of `of`.
  void AddMethods(Node of, const Bindings& within, Node actor, Interface& out,
                  std::set<uint64_t>& seen);
  std::optional<Method> MethodOf(Node of, const Bindings& within, Node actor, SchemaMethod method,
                                 size_t index);
  bool AddParams(Node of, const Bindings& within, SchemaMethod method, Method& out);
  bool AddResults(Node of, const Bindings& within, Node actor, SchemaMethod method, Method& out);
  std::optional<std::vector<Field>> FieldsOf(Node of, const std::string& member, const char* what,
                                             Node holder, const std::string& name,
                                             const Bindings& within);
  void AddErrors(Node of, SchemaMethod method, Method& out);
  std::optional<Node> FindStruct(Node from, const std::string& name) const;
  std::optional<Node> StateOf(Node node);
  void CheckWorkflow(Node of, Node actor, SchemaMethod schema, const Method& method);
  void CheckNames(Node node, const Interface& interface);
  Declarations& DeclarationsOf(Node node);
  void Declare(Node node, const std::string& line);

  Schema& schema_;
  capnp::schema::CodeGeneratorRequest::RequestedFile::Reader requested_;
  File out_;
  // Names of types that generated code must write with their namespace, because something else has
  // the same name.
  std::set<std::string> hidden_;
  std::set<uint64_t> values_;
  std::set<uint64_t> errors_;
  std::set<uint64_t> actors_done_;
  std::set<uint64_t> included_;
};

}  // namespace troupe::capnpc
