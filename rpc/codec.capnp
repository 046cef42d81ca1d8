# Annotations that bind a struct of a schema to an existing C++ struct. For a schema that is listed
# under CODECS in CMakeLists.txt, capnpc-troupe then writes x.codec.h. rpc/codec.h has its use.
#
#   in the schema       in C++
#   field `isrVersion`  member `isr_version`
#   Text, Data          std::string. Data may be any type with overloads of ToData() and ReadInto().
#   List                std::vector. Lists of lists are not supported.
#   enum                an enum with the same values in the same order
#   struct              any type with overloads of Write() and ReadInto(), generated or not
#   group               a struct. Unlike a struct of the schema, a group costs no pointer.
#   union               a std::variant with the same alternatives in the same order
#
# The values of the annotations are C++ code, within the namespace troupe. Each Text, Data and List
# must have a limit. Readers refuse unknown values of enums and unions.

@0xc7e2b95a41d8f360;

using Cxx = import "/capnp/c++.capnp";
$Cxx.namespace("troupe::wire::codec");

annotation include @0xc7e2b95a41d8f361 (file) :Text;
# A header with types, limits or checks that the annotations name. May be repeated.

annotation type @0xc7e2b95a41d8f362 (struct) :Text;
# The C++ type. May be repeated for types with the same members.

annotation max @0xc7e2b95a41d8f363 (field) :Text;
# The most elements of a List, or bytes of a Text or Data. Checked before anything is copied.

annotation textMax @0xc7e2b95a41d8f364 (file) :Text;
# The most bytes of a Text that has no `max`, or is in a list.

annotation check @0xc7e2b95a41d8f365 (struct, field, group) :Text;
# A function that gets the value that was read, and returns an absl::Status.

annotation optional @0xc7e2b95a41d8f366 (field) :Void;
# The member is a std::optional, which is empty if the struct or list is absent.

annotation constant @0xc7e2b95a41d8f367 (field) :Text;
# The field has no member. Writers set it to this number, and readers only pass it to `check`.

annotation byHand @0xc7e2b95a41d8f368 (field) :Void;
# The generated code leaves this field out.

struct Status {
  # An absl::Status.
  code @0 :UInt16;   # An absl::StatusCode. 0 means success.
  message @1 :Text;  # Writers cut it to 1024 bytes.
}
