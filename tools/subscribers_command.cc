#include "subscribers_command.h"

#include <iostream>

#include "absl/strings/str_cat.h"
#include "connection.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/names/actor_name.h"
#include "troupe/patterns/topic.capnp.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/patterns/topics/subscriber_list.h"
#include "troupe/rpc/status.h"
#include "troupe/runtime/json_text.h"
#include "troupe/runtime/printable.h"

namespace troupe {
namespace {

ActorId ActorOrThrow(const std::string& name, const ClusterState& map) {
  auto actor = ActorNamed(name, map);
  if (!actor.ok()) throw Failed(std::string(actor.status().message()));
  return *std::move(actor);
}

// Any key names a topic, so a mistake would look like a topic without subscribers.
ActorId TopicOrThrow(const std::string& name, const ClusterState& map) {
  auto topic = ActorNamed(name, map);
  if (topic.ok() && topic->type == capnp::typeId<schema::Topic>() && LanguageInKey(topic->key) != 0)
    return *std::move(topic);
  throw Failed(absl::StrCat("expected a topic as `troupe actors ls Topic` shows it, got ", name));
}

std::string SubscribersAsJson(const std::vector<ListedSubscriber>& all, const ClusterState& map) {
  std::vector<Json> rows;
  for (const auto& [actor, behind, missed] : all) {
    rows.push_back(
        Json::Object({{"actor", NameOf(actor, &map)}, {"behind", behind}, {"missed", missed}}));
  }
  return Json::Object({{"subscribers", rows}}).text() + "\n";
}

std::string SubscribersAsText(const std::vector<ListedSubscriber>& all, const ClusterState& map,
                              const char* prefix) {
  std::string out;
  for (const auto& [actor, behind, missed] : all) {
    absl::StrAppend(&out, prefix, Printable(NameOf(actor, &map)), ", ", behind,
                    behind == 1 ? " message" : " messages", " behind");
    if (missed > 0) absl::StrAppend(&out, ", has missed ", missed);
    out += '\n';
  }
  return out;
}

}  // namespace

int RunSubscribersCommand(const std::string& name, const std::vector<std::string>& arguments) {
  const bool removes = name == "unsubscribe";
  ClusterAccess cluster;
  std::vector<std::string> words;
  bool confirmed = false;
  Flags flags;
  AddClusterFlags(flags, cluster);
  flags.Switch("yes", confirmed, "Confirms `unsubscribe`.");
  flags.Words("", [&words](const std::string& word) {
    words.push_back(word);
    return true;
  });
  absl::Status read = flags.Read(arguments);
  if (words.size() != (removes ? 2 : 1)) {
    read.Update(absl::InvalidArgumentError(absl::StrCat(
        name, ": expected Topic/KEY", removes ? " and the subscriber's TYPE/KEY" : "")));
  }
  if (removes && !confirmed) {
    read.Update(absl::InvalidArgumentError(
        "the subscriber never gets the messages that wait for it; add --yes to confirm this"));
  }
  if (!read.ok()) return RefuseArguments(read);

  Connection connection(cluster);
  const SharedMap map = ClientAccess(connection.client).map();
  const ActorId topic = TopicOrThrow(words[0], *map);
  std::vector<ListedSubscriber> listed;
  if (removes) {
    const auto removed = RemoveSubscriber(connection.client, topic, ActorOrThrow(words[1], *map))
                             .wait(connection.wait_scope());
    if (!removed) throw Failed(absl::StrCat(words[1], " is not subscribed to ", words[0]));
    listed = {*removed};
  } else {
    listed = ListSubscribers(connection.client, topic).wait(connection.wait_scope());
  }
  std::cout << (cluster.json ? SubscribersAsJson(listed, *map)
                             : SubscribersAsText(listed, *map, removes ? "removed: " : ""))
            << std::flush;
  return 0;
}

}  // namespace troupe
