// OpenAPI: describes all actor types and their methods in the OpenAPI 3.1 format, for programs that
// generate clients, documentation or tests from it.
#pragma once

#include <functional>
#include <string>

#include "troupe/http/json/json_calls.h"
#include "troupe/http/server/http_message.h"

namespace troupe {

// Says whether the document has a method of an actor type, or of the language of topics. An empty
// method stands for reading such topics, or for all indexes of the type.
enum class Described : uint8_t { kActor, kTopic, kIndexes };
using Describes = std::function<bool(Described, const TypeSchema& type, const std::string& method)>;

// Answers GET /openapi.json. `calls` must outlive the promise.
kj::Promise<HttpReply> ShowOpenApi(
    JsonCalls& calls, std::string title, Describes describes = [](auto&&...) { return true; });

}  // namespace troupe
