// Shows all that one actor has as JSON, without its secrets, for HTTP and the command `troupe`.
//
// For one event loop only. `calls` must outlive the tasks, which reject as calls do.
#pragma once

#include <optional>
#include <string>
#include <utility>
#include <vector>

#include "troupe/actors/shows_rows.h"
#include "troupe/http/json/json_calls.h"

namespace troupe {

struct ShownActor {
  bool exists = false;  // It has a state, or rows such as those of a map.
  std::string version;
  Payload snapshot;  // The state with its secrets, or an empty message.
  std::string state = "null";
  // Such as "maps", "reminders" and "patches", with an object for each item.
  std::vector<std::pair<std::string, std::vector<Json>>> lists;

  Json& AddTo(Json& object) const;
};

struct ShownMapPage {
  bool actor_exists = false;
  std::vector<Json> entries;        // Each has a "key" and a "value".
  std::optional<std::string> next;  // A text that fits into a URL.
};

std::string WhyNoActor(const std::string& name);

Task<ShownActor> ShowActor(JsonCalls& calls, JsonCalls::SharedSchema schema, ActorId actor,
                           SendOptions options);
// `request.after` is the `next` of the page before.
Task<ShownMapPage> ShowMap(JsonCalls& calls, JsonCalls::SharedSchema schema, ActorId actor,
                           ShowsRows::EntryRequest request, SendOptions options);

// Returns some fields of a snapshot of the state. Nothing stands for all.
std::string ShowFields(JsonCalls& calls, const TypeSchema& type, capnp::StructSchema schema,
                       const Payload& snapshot, const std::optional<std::vector<uint16_t>>& fields);

}  // namespace troupe
