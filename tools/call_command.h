// The commands `troupe call`, `troupe schema` and `troupe state`, which work for all actor types.
#pragma once

#include <string>
#include <vector>

#include "absl/status/statusor.h"
#include "absl/time/time.h"
#include "operator_command.h"
#include "troupe/actors/call_origin.h"
#include "troupe/runtime/flags.h"

namespace troupe {

struct CallCommand {
  ClusterAccess cluster;
  std::string token;    // Sent with the call. See modules/permissions/authorization.h.
  std::string timeout;  // Such as "5s". Empty: the deadline in the schema, or 30 s.
  // The arguments that are not flags. For `call`: TYPE/KEY, the method, and the parameters as JSON.
  // For `state`: TYPE/KEY. For `schema`: a type, or nothing.
  std::vector<std::string> words;
};

// Adds the flags that the commands have which call actors: --token and --timeout.
void AddCallOnlyFlags(Flags& flags, CallCommand& command);
absl::Status CheckTimeout(const CallCommand& command);
CallOptions OptionsOf(const CallCommand& command);  // What these two flags say.

// Runs the command `name` with these arguments, and prints the result. Returns 2 if the command
// line is not valid, else 0. Throws kj::Exception if the call fails.
int RunCallCommand(const std::string& name, const std::vector<std::string>& arguments);

}  // namespace troupe
