// OpenAPI: describes all actor types and their methods in the OpenAPI 3.1 format, for programs that
// generate clients, documentation or tests from it.
//
// Pure functions.
#pragma once

#include <memory>
#include <string>
#include <vector>

#include "troupe/http/json/type_schema.h"

namespace troupe {

using TypeSchemas = std::vector<std::shared_ptr<const TypeSchema>>;

// Returns the document, as JSON. `cluster` is the cluster's name. `types` are the actor types, and
// `languages` the interfaces in which messages can be published to topics. Both must not contain
// null.
std::string OpenApiOf(const std::string& cluster, const TypeSchemas& types,
                      const TypeSchemas& languages);

}  // namespace troupe
