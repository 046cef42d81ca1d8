// Provided: the program's own objects that its actors and workflows can use, at most one of each
// class. Registry::Provide() adds them, and ActorContext::Use() finds them.
//
// It changes only before the node starts, so all threads may read it afterwards.
#pragma once

#include <map>
#include <memory>
#include <typeindex>

namespace troupe {

class Provided {
 public:
  // Replaces the object that was added for the same class.
  void Add(const std::type_info& type, std::shared_ptr<void> object);
  // Throws an error that names the class if no object was added for it.
  void* Find(const std::type_info& type) const;

 private:
  std::map<std::type_index, std::shared_ptr<void>> objects_;
};

}  // namespace troupe
