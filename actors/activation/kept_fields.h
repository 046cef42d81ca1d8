// KeptFields: the fields of an actor's state that this program does not know. They are taken from
// the state when it is loaded, and put into each state that the object saves.
//
// Used on one event loop only.
#pragma once

#include <memory>

#include "capnp/any.h"
#include "troupe/actors/calls/ref_message.h"

namespace troupe {

class ActorBase;
class UnknownFields;

class KeptFields {
 public:
  // Returns null if `state` has nothing to keep. The result has its own copy.
  static std::unique_ptr<KeptFields> Take(const UnknownFields& unknown,
                                          capnp::AnyStruct::Reader state);

  // Lets `actor` save its state into a struct that has these fields already.
  void SaveWith(const ActorBase& actor, OutgoingMessage& out) const;

 private:
  OutgoingMessage message_;
  capnp::AnyStruct::Reader fields_;  // The root of `message_`. All known fields are zero.
};

}  // namespace troupe
