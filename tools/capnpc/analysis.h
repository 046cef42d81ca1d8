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
  void CheckStruct(Node node);
  // Checks the fields of `holder`. Errors name the method `member` of `node`, or else the field.
  void CheckFields(Node node, const std::string& member, Node holder);
  // Returns what is wrong with the maps, sets and optionals within the type, or "".
  std::string CheckContainers(const UsedType& used) const;
  std::string CheckContainers(Node node, const Bindings& bindings) const;
  bool IsKey(const UsedType& used) const;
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
  // Returns a Field with the kind, type and codec of the type's plain form, which it must have.
  Field PlainForm(const UsedType& used);
  Field PlainStruct(Node node, const Bindings& bindings);
  // Describes a struct that the schema gives in place of a list of parameters or results.
  Field WholeStruct(Node node, const Bindings& bindings);

  // These return why the type has no plain form, such as "is an AnyPointer", or "" if it has one.
  std::string WhyNotPlain(const UsedType& used, std::set<uint64_t>& seen) const;
  std::string WhyNotPlain(Node node, const Bindings& bindings, std::set<uint64_t>& seen) const;
  std::string WhyNoValue(Node node) const;  // Also if its plain form is no generated Value.
  bool CanBeValue(Node node) const { return WhyNoValue(node).empty(); }
  // A struct holds another one directly if C++ needs the other's size, and indirectly through a
  // list or a map.
  enum class Held { kDirectly, kAlsoIndirectly };
  std::vector<Node> StructsIn(const UsedType& used, Held held) const;
  std::vector<Node> StructsIn(capnp::schema::Field::Reader field, Held held) const;
  // Adds to `out` the structs that `node` holds and then `node`, except for those in `seen`.
  void AddAfterItsParts(Node node, Held held, std::set<uint64_t>& seen,
                        std::vector<Node>& out) const;
  bool HoldsItself(Node node) const;

  void AddValues();
  void AddValue(Node node);
  void NameAlternatives(ValueStruct& value) const;
  std::string NeedValue(Node node);  // Includes its header, and returns its name.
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
  void AddRole(Node of, Node actor, SchemaMethod schema, Method& out);
  void LinkWorkflows(Node node, Interface& interface);
  void AddIndexes(Node actor, Node state, Interface& out);
  enum class IndexedAs : uint8_t { kBy, kOrder };
  std::optional<Field> IndexedField(Node state, const std::string& name, IndexedAs as);
  bool CanBeIndexed(const UsedType& used, IndexedAs as) const;
  void CheckNames(Node node, const Interface& interface);
  Declarations& DeclarationsOf(Node node);
  void Declare(Node node, const std::string& line);

  Schema& schema_;
  capnp::schema::CodeGeneratorRequest::RequestedFile::Reader requested_;
  File out_;
  // Names of types that generated code must write with their namespace, because something else has
  // the same name.
  std::set<std::string> hidden_;
  std::set<uint64_t> values_;  // The structs whose Value is in `out_` so far.
  std::set<uint64_t> errors_;
  std::set<uint64_t> actors_done_;
  std::set<uint64_t> included_;
};

}  // namespace troupe::capnpc
