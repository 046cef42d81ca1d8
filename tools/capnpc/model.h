// Model: the contents of the generated code of one schema file, in C++ terms.
//
// The class Analysis fills the model in, and HeaderText() and InlineText() turn it into C++ text.
// Type names are as in the generated code: relative to the file's namespace, or beginning with
// "::".
#pragma once

#include <algorithm>
#include <cstdint>
#include <optional>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace troupe::capnpc {

enum class Kind {
  kScalar,  // Numbers, bools and enums.
  kBytes,   // Text and data, as std::string.
  kValue,   // A struct of the schema as a plain value: Money::Value, a map, a time, ...
  kList,    // A list, as std::vector.
  kVoid,    // A member of a union that has no content.
  kRef,     // An actor of a known type: Account::Ref.
  kAnyRef,  // An actor of any type: troupe::AnyRef.
  kReader,  // A Cap'n Proto reader, on request or because the type has no plain form.
  kAny,     // A message of any type (AnyPointer), as a Cap'n Proto reader.
};

struct Field {
  std::string name;      // Such as "first_name".
  std::string accessor;  // "FirstName" for getFirstName(). Empty if it is a message's whole struct.
  Kind kind = Kind::kScalar;
  std::string type;                // "uint64_t", "std::string", "Money::Value" or "Money::Reader".
  std::string codec;               // For a plain value: its codec in troupe/actors/calls/values.h.
  std::string form;                // For a plain value: its form in troupe/actors/stored_form.h.
  std::optional<uint32_t> offset;  // Of a Value's member in its struct. A group has none.
  std::string default_bits;   // For a number: the bits with which it is XORed, unless they are 0.
  std::string initial;        // C++ initialiser, or empty if none is needed.
  std::string default_value;  // Default argument in C++, or empty if callers must pass a value.
  // True if its type mentions a struct that is defined further down, as in mutual recursion.
  bool incomplete = false;
};

// A member of a union, such as `circle`.
struct Alternative {
  Field field;
  std::string label;       // For errors: "Shape.circle".
  std::string enumerator;  // "Shape::CIRCLE".
  // The names of its functions: "Circle", "is_circle" and "set_circle".
  std::string make, is, set;
};

// A generated C++ struct: Money::Value, or the struct that a method returns.
struct ValueStruct {
  std::string type;   // The Cap'n Proto struct: "Money".
  std::string path;   // The name in its definition: "Money::Value" or "Account::BalanceReply".
  std::string local;  // The last part of `path`: "Value" or "BalanceReply".
  std::string doc;
  std::vector<Field> fields;
  bool converts = false;                       // True if the struct has Read() and Write().
  std::vector<Alternative> alternatives = {};  // The members of its union, by their numbers.
  uint32_t which_offset = 0;                   // Of the union's tag, in multiples of 16 bits.
  // True if a state can contain it, so that it has ListFields_(). A workflow's parameters cannot.
  bool has_form = false;
};

// A generated exception class: Overdrawn::Error.
struct ErrorClass {
  std::string type;  // The Cap'n Proto struct.
  std::string path;  // As in ValueStruct.
  std::string local;
  std::string value;  // "Overdrawn::Value".
};

// How an actor's method returns the results of a call.
enum class Results {
  kNone,
  kOne,      // One C++ value, such as uint64_t.
  kReply,    // Several C++ values, in a generated struct such as Account::BalanceReply.
  kBuilder,  // All other results. The method writes them into a Cap'n Proto builder.
};

// troupe itself implements all methods but the ordinary ones.
enum class Role { kOrdinary, kWorkflow, kStartAgain, kResult, kSignal, kHasWorkflows };

struct Method {
  std::string schema_name;  // Such as "deposit".
  std::string name;         // Such as "Deposit".
  std::string doc;
  std::vector<std::string> remarks;  // Lines for the method's comment, such as "Read-only."
  uint64_t interface_id = 0;
  uint16_t ordinal = 0;
  bool read_only = false;
  Role role = Role::kOrdinary;
  std::string signal;         // For a signal: its struct, such as "Invoice::Decide".
  bool stream = false;        // True if the schema says `-> stream`.
  uint32_t deadline_ms = 0;   // 0 if the method has no deadline of its own.
  std::string params_struct;  // Such as "Account::DepositParams".
  // True if the schema gives a struct type in place of the method's parameter list, as in `deposit
  // @0 Request -> ()`. `params` then has one element, which is this struct.
  bool params_whole = false;
  // True if some parameter is a Cap'n Proto reader. Then the method also has a variant such as
  // DepositWith(), to which the caller passes a function that writes the parameters.
  bool in_place = false;
  std::vector<Field> params;
  std::string results_struct;  // Such as "Account::DepositResults".
  Results results = Results::kNone;
  std::vector<Field> result_fields;
  std::string result_type;  // "uint64_t" or "Account::BalanceReply". Empty means void.
  std::vector<ErrorClass> errors;
};

// An index of the actor's state, for which the class Indexes gets a function.
struct Index {
  std::string name;  // Such as "ByRestaurantAndStatus".
  std::vector<Field> by;
  std::optional<Field> order;
};

struct Interface {
  bool has_workflows() const {
    return std::ranges::count(methods, Role::kWorkflow, &Method::role) > 0;
  }
  bool streams() const {
    return std::any_of(methods.begin(), methods.end(), [](const Method& m) { return m.stream; });
  }

  std::string type;  // Such as "Account".
  std::string path;  // Like `type`, but without "::" at the beginning.
  std::string name;  // The last part of `path`.
  std::string doc;
  std::string state;                 // Name of the struct with the actor's state, or empty.
  std::string state_value;           // "AccountState::Value", or empty if there can be none.
  std::string state_form;            // The form of state_value, or empty if that is not generated.
  std::string why_no_state_value;    // Such as "holds `any`, which is an AnyPointer".
  std::vector<Method> methods;       // Inherited methods come first.
  std::vector<std::string> parents;  // Parents that are actors, such as "Named".
  std::vector<Index> indexes;        // In the order of their annotations.
};

// Declarations that capnpc-troupe adds to a struct in the header that capnpc-c++ writes.
struct Declarations {
  std::string type;  // "Account", relative to the namespace.
  std::string name;  // The last part of `type`.
  std::vector<std::string> lines;
};

// Namespaces that generated code uses.
inline constexpr const char* kUsedNamespaces[] = {"absl", "capnp", "kj", "std", "troupe"};

struct File {
  std::string schema;                   // "bank.capnp", as passed to the compiler.
  std::vector<std::string> namespaces;  // The namespaces of the file, outermost first.
  // The namespaces in kUsedNamespaces (std, kj, ...) that a namespace of the user may shadow in
  // this file. Generated code must write them with a leading "::".
  std::set<std::string> hidden;
  // Headers with the generated code of other schema files, in quotes or angle brackets.
  std::vector<std::string> includes;
  std::vector<ValueStruct> values;  // A struct comes after the structs that it contains.
  std::vector<ValueStruct> replies;
  std::vector<ErrorClass> errors;
  std::vector<Interface> interfaces;  // An interface comes after its parents.
  std::vector<Declarations> declarations;
};

}  // namespace troupe::capnpc
