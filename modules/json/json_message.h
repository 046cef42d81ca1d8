// JSON messages: converts between JSON and Cap'n Proto messages whose schema is known at run time
// only.
//
//   Cap'n Proto          JSON
//   integers             a number, or a string if it is above 2^53 (JavaScript would round it)
//   floating point       a number, or "NaN", "Infinity" or "-Infinity"
//   Text, Data           a string; Data in base64 (RFC 4648)
//   enum                 the enumerant's name, or its number if this schema does not know it
//   struct, group        an object; of a union, only the member that is set. A field that is not
//                        set has default values, or is null if its struct can contain itself.
//   Void                 null
//   Troupe.Map           an object; each key is written as a string, such as "17" or "true"
//   Troupe.Set           a list
//   Troupe.Optional      the value, or null
//   Troupe.Time          a string as in RFC 3339, such as "2030-01-31T12:00:00Z"
//   Troupe.Duration      a string with seconds, such as "1.5s"; other units are read, too
//   a box                its value
//   a ref, ActorRef      a string such as "Account/alice", or null
//
// Each function first studies the structs that it meets, which takes longer than converting a small
// message. If you convert many, keep one JsonPlans for their schemas, and pass it each time.
//
// For one event loop only.
#pragma once

#include <cstddef>
#include <functional>
#include <string>
#include <string_view>

#include "absl/functional/function_ref.h"
#include "capnp/dynamic.h"
#include "troupe/actors/call_origin.h"
#include "troupe/json/json_plans.h"
#include "troupe/membership/map/cluster_state.h"

namespace troupe {

inline constexpr size_t kJsonDepthMax = 63;  // With the root, as deep as Cap'n Proto reads.

// Says whether a field of this type is null while it is not set. That holds for a struct with a
// field of its own type, at any depth, because its default values would never end.
bool IsRecursiveStruct(capnp::Type type);

// Returns the message as JSON, in one line. `map` has the names of the actor types. In a
// Text, each byte that is not UTF-8 is spelled like \xff.
std::string ToJson(capnp::DynamicStruct::Reader message, const ClusterState& map,
                   const JsonPlans& plans = {});
// Like ToJson(), but throws FAILED with the code kResultGone for such a Text.
std::string ResultsToJson(capnp::DynamicStruct::Reader results, const ClusterState& map,
                          const JsonPlans& plans = {});
// Like ToJson(), but writes "<secret>" for each field with $Troupe.secret. Use it for all readers
// but those to whom the message was sent: for traces, dead letters and views of states.
std::string ToJsonWithoutSecrets(capnp::DynamicStruct::Reader message, const ClusterState& map,
                                 const JsonPlans& plans = {});
// Like ToJsonWithoutSecrets(), but passes the value of each field by itself, with the index of the
// field in its schema.
using TakeJsonField = absl::FunctionRef<void(unsigned index, std::string_view json)>;
void ForEachFieldWithoutSecrets(capnp::DynamicStruct::Reader message, const ClusterState& map,
                                const JsonPlans& plans, TakeJsonField take);

// Reads a JSON object into `out`. Fields that are missing keep their default values. If the message
// contains refs, `refs` sends the calls that are made by these refs. Throws FAILED, naming the
// field and what was expected, if the text is not valid or does not fit the schema. Types for which
// `hides` returns true seem not to exist.
void FromJson(std::string_view json, capnp::DynamicStruct::Builder out,
              const kj::Own<CallOrigin>& refs, const ClusterState& map,
              const std::function<bool(uint64_t)>& hides = nullptr, const JsonPlans& plans = {});

}  // namespace troupe
