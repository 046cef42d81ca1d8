// troupe-kafka: feeds a partition of Kafka to an inlet, or copies an outlet to a topic. See
// README.md.
#include <cstdlib>
#include <functional>
#include <iostream>
#include <string>
#include <vector>

#include "absl/strings/numbers.h"
#include "absl/strings/str_split.h"
#include "absl/time/clock.h"
#include "kafka.h"
#include "patterns/outlet.h"

namespace {

constexpr char kUsage[] =
    "usage: troupe-kafka in NODES BROKERS TOPIC PARTITION TOPIC_ID [SETTING=VALUE...]\n"
    "       troupe-kafka out NODES BROKERS TOPIC OUTLET [SETTING=VALUE...]\n"
    "NODES and BROKERS are lists of HOST:PORT, with commas. The settings go to librdkafka.\n";

// Starts `work` again after each error that needs no operator. Both directions begin by asking
// their actor where it is, so it does not matter whether the failed call has run.
void KeepRunning(const std::function<void()>& work) {
  for (;;) {
    try {
      work();
    } catch (const troupe::Error& error) {
      const bool may_go_on = error.kind() == troupe::ErrorKind::kOverloaded ||
                             error.kind() == troupe::ErrorKind::kDisconnected ||
                             InletBehind::Error::In(error) || UnknownPlace::Error::In(error);
      if (!may_go_on) throw;
      std::cerr << "troupe-kafka: starts again after: " << error.what() << "\n";
      absl::SleepFor(absl::Seconds(1));
    }
  }
}

}  // namespace

int main(int argc, char** argv) try {
  const std::vector<std::string> words(argv + 1, argv + argc);
  int partition = 0;
  const bool is_in = words.size() >= 6 && words[0] == "in" &&
                     absl::SimpleAtoi(words[4], &partition) && partition >= 0 && !words[5].empty();
  if (!is_in && !(words.size() >= 5 && words[0] == "out")) {
    std::cerr << kUsage;
    return 2;
  }
  const std::string& topic = words[3];
  KafkaSettings settings{{"bootstrap.servers", words[2]}};
  for (size_t i = is_in ? 6 : 5; i < words.size(); ++i) {
    const std::pair<std::string, std::string> setting =
        absl::StrSplit(words[i], absl::MaxSplits('=', 1));
    settings[setting.first] = setting.second;
  }
  const char* const certs = std::getenv("TROUPE_CERTS");
  troupe::Client client(
      {.nodes = absl::StrSplit(words[1], ','), .name = "kafka", .certs = certs ? certs : ""});

  if (is_in) {
    const Inlet::Ref inlet = client.Get<Inlet>(words[5] + "-" + std::to_string(partition));
    KeepRunning([&] {
      KafkaSource source(client, settings, topic, partition);
      client.Run([&] { return FeedInlet(client, inlet, source); }).Wait();
    });
  } else {
    KafkaSink sink(settings, topic);
    const Outlet::Ref outlet = client.Get<Outlet>(words[4]);
    const Sink write = [&](const std::vector<Event::Value>& events) {
      return client.Offload([&] { sink.Write(events); });
    };
    KeepRunning([&] {
      // The bridge stores no place of its own, so an event gets to Kafka at least once.
      const Place::Value place = outlet.Confirmed().Wait();
      client.Run([&] { return DrainOutlet(client, outlet, place, write); }).Wait();
    });
  }
} catch (const troupe::Error& error) {
  std::cerr << "troupe-kafka: " << error.what() << "\n";
  return 1;
}
