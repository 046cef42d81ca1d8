// HeaderText and InlineText write the generated code of a schema file such as bank.capnp. Declare
// adds declarations to bank.capnp.h, which capnpc-c++ has written.
#pragma once

#include <optional>
#include <string>
#include <vector>

#include "model.h"

namespace troupe::capnpc {

std::string HeaderText(const File& file);  // For bank.capnp: the text of bank.troupe.h.
std::string InlineText(const File& file);  // For bank.capnp: the text of bank.troupe-inl.h.

// Adds declarations to the structs in `header`, the text of bank.capnp.h, and returns the new text.
// If a struct is not found, returns nullopt and sets `missing` to the name of the struct. This can
// happen with another version of the Cap'n Proto compiler, which may write headers in another form.
std::optional<std::string> Declare(const File& file, std::string header, std::string& missing);

// Returns "bank" for "dir/bank.capnp".
std::string BaseName(const std::string& schema);

// ActorParameters() returns the parameters of a method as declared in the class that implements the
// actor (Account::Actor). RefParameters() returns them as declared in the class with which others
// call the actor (Account::Ref).
std::vector<std::string> ActorParameters(const Method& method);
enum class Defaults { kShown, kLeftOut };
std::vector<std::string> RefParameters(const Method& method, Defaults defaults);
// Returns the parameters of a method's variant such as DepositWith(). To this variant, the caller
// passes a function that writes the parameters of the call.
std::vector<std::string> FillParameters(const Method& method);
std::string ActorResult(const Method& method);  // The type T in the method's Task<T>.
std::string RefResult(const Method& method);

// Returns `begin`, the comma-separated `items` in parentheses, and `end`. Wraps at 100 columns
// where possible, and indents further lines four columns more than `begin`. Adds no final newline.
std::string Listed(const std::string& begin, const std::vector<std::string>& items,
                   const std::string& end);

// Returns `text` with "::std::string" shortened to "std::string", and likewise for all namespaces
// in kUsedNamespaces. Keeps the "::" if a namespace of the user may shadow the name in this file.
std::string Unqualified(const File& file, const std::string& text);

// Returns the line "template <...>" for the declaration of a function that makes a call.
std::string TemplateHead(const Method& method);
// Returns the head of a function `name` that makes a call, and returns a Task<result>. `indent`
// goes before its lines, and `end` after its parameters.
std::string CallingHead(const Method& method, Defaults defaults, const std::string& indent,
                        const std::string& result, const std::string& name, const std::string& end);

// Return a C++ expression that reads a field from the reader `in`, and a function that writes what
// a method has returned into its results.
std::string ReadingText(const Field& field, const std::string& in);
std::string WritingText(const Method& method);
// Returns a C++ statement that sets the field in the builder `out` to `value`.
std::string SettingText(const Field& field, const std::string& out, const std::string& value);

// Return the class Indexes, and the bodies of its functions. Both are empty without an index.
std::string IndexesText(const Interface& interface);
std::string IndexBodiesText(const Interface& interface);

std::string Hex(uint64_t id);  // As a C++ literal.

}  // namespace troupe::capnpc
