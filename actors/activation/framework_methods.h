// FrameworkMethods: the table of the methods that troupe runs itself, instead of passing them to
// the actor's class. Their calls have the interface kActivationInterface.
//
// The table begins with the methods of the core, and each module enters its own ones in
// Module::AddMethods(). From it, a node learns who may call a method, when the method may run, and
// which module runs it. A node refuses a method that its table lacks.
//
// A method with a number below 256 is run by the shard of the called actor. It may run twice, and
// in any order, unless a shard posts it as a one-way call. A method with a higher number is run by
// a part of the called actor. Its number contains further flags, because its sender needs them, too
// (calls/part_method.h).
//
// The Registry builds the table. After that, all event loops only read it.
#pragma once

#include <cstdint>
#include <map>
#include <string>
#include <string_view>

#include "kj/exception.h"

namespace troupe {

class Module;
class Registry;

struct FrameworkMethod {
  // All but the last apply to methods below 256. Without one of the first two, only nodes may call
  // such a method.
  enum Flags : uint8_t {
    kOpenToOperators = 1 << 0,
    kOpenToClients = 1 << 1,  // The caller needs `right`.
    kTypeWide = 1 << 2,       // The caller needs `right` for all keys of the actor's type.
    kReadOnly = 1 << 3,       // The shard admits the call whenever it admits reads.
    kWhileClosed = 1 << 4,    // The call runs although the shard is closed for a restore.
    kLargeParams = 1 << 5,    // The parameters may have kStoredBytesMax instead of kCallBytesMax.
    kShowsState = 1 << 6,     // The caller needs Right::Kind::kState.
    kReplacesState = 1 << 7,  // A part's method that calls ActorParts::ReplaceState().
  };

  uint16_t id = 0;
  const char* name = "";  // For errors and operators, such as "a watch".
  unsigned flags = 0;
  // With "$list", the Authorizer judges a call to an Order like one of the method "Order.$list".
  const char* right = nullptr;
  const Module* module = nullptr;  // Set by Add(). Null for a method of the core.

  bool Is(Flags flag) const { return (flags & flag) != 0; }
};

class FrameworkMethods {
 public:
  FrameworkMethods();

  // Throws FAILED if the number is taken, or belongs to the table of another module.
  void Add(const Module& module, FrameworkMethod method);

  const FrameworkMethod* Find(uint16_t id) const;  // Null if no module has entered the method.
  bool Is(uint16_t id, FrameworkMethod::Flags flag) const;  // False for an unknown method.
  const char* NameOf(uint16_t id) const;
  const std::map<uint16_t, FrameworkMethod>& all() const { return by_id_; }

 private:
  std::map<uint16_t, FrameworkMethod> by_id_;
};

// Names a method of an actor type or of the framework, even if this program lacks it.
std::string NameOfMethod(const Registry& registry, uint64_t type, uint64_t interface_id,
                         uint16_t method_id);

// Returns the error for a call that needs a module which the program of `node` does not have.
kj::Exception LacksModule(const std::string& node, std::string_view purpose);

}  // namespace troupe
