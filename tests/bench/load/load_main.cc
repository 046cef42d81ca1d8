// bench load: the load generator of the comparisons, for all systems. The scripts in ../compare
// start it, and compute the figures from what it writes to standard output.
#include <cstdio>
#include <exception>
#include <fstream>
#include <iostream>
#include <map>
#include <memory>
#include <sstream>
#include <string>

#include "client_load.h"
#include "socket_load.h"
#include "troupe/runtime/flags.h"
#include "workload.h"

namespace {

// Adds a flag that names a file. The file's bytes go into the string that `target` returns.
void AddFile(troupe::Flags& flags, const char* name, const char* help,
             const std::function<std::string&()>& target) {
  flags.Add({name, "FILE", "", "a file", help}, [target](const std::string& path) {
    const std::ifstream file(path, std::ios::binary);
    target() = (std::ostringstream() << file.rdbuf()).str();
    return file.is_open();
  });
}

void AddSocketFlags(troupe::Flags& flags, SocketLoadOptions& options) {
  flags.Add({"protocol", "NAME", "http", "http, websocket, redis, postgres or nats", "To speak."},
            [&options](const std::string& name) {
              const std::map<std::string, Protocol> known = {{"http", Protocol::kHttp},
                                                             {"websocket", Protocol::kWebSocket},
                                                             {"redis", Protocol::kRedis},
                                                             {"postgres", Protocol::kPostgres},
                                                             {"nats", Protocol::kNats}};
              if (known.contains(name)) options.protocol = known.at(name);
              return known.contains(name);
            });
  AddFile(
      flags, "request", "The bytes of a call.", [&]() -> auto& { return options.request; });
  AddFile(
      flags, "poll", "What each call then repeats.", [&]() -> auto& { return options.poll; });
  AddFile(
      flags, "greeting", "What a caller sends first. May be repeated.", [&]() -> auto& {
        return options.greetings.emplace_back();
      });
  AddFile(
      flags, "reader-greeting", "What a reader sends first. May be repeated.", [&]() -> auto& {
        return options.reader_greetings.emplace_back();
      });
  flags.Number("answers", options.answers, {1}, "How many answers end a call.");
  flags.Number("readers", options.readers, {0}, "How many connections only read.");
  flags.Text("until", "TEXT", options.until, "The text in an answer that ends the polling.");
  flags.Text("value-after", "TEXT", options.value_after, "The text before an answer's value.");
  flags.Switch("retry", options.retry, "Retries failed attempts.");
  flags.Number("attempt-seconds", options.attempt_seconds, {0}, "When an attempt times out.");
}

void AnswerRounds(const std::function<void()>& run, Workload& workload) {
  std::cout << "ready\n" << std::flush;
  for (double seconds = 0; std::cin >> seconds;) {
    workload.Restart(seconds);
    run();
    std::cout << workload.Summary() << "\n" << std::flush;
  }
}

}  // namespace

int main(int argc, char** argv) {
  WorkloadOptions workload_options;
  SocketLoadOptions options;
  ClientLoadOptions client;
  bool rounds = false;
  troupe::Flags flags;
  flags.Number("callers", workload_options.callers, {1}, "How many calls are open at a time.");
  flags.Number("keys", workload_options.keys, {1}, "How many keys there are.");
  flags.Number("picks", workload_options.picks, {1}, "How many things a call can pick from.");
  flags.Number("seconds", workload_options.seconds, {0}, "For how long random keys are called.");
  flags.Switch("each-key", workload_options.each_key, "Calls each key once instead.");
  flags.Switch("rounds", rounds,
               "Prints \"ready\", and then a summary for each number of seconds that it reads.");
  AddSocketFlags(flags, options);
  flags.Text("work", "NAME", client.work, "Does this through the C++ client instead.");
  flags.Number("size", client.size, {1}, "How many items, counters or effects a work has.");
  flags.Text("text", "TEXT", client.text, "The URL or topic of a work.");
  flags.Text("certs", "DIR", client.certs, "The certificates of the C++ client.");
  flags.Switch("threads", client.threads, "Gives each caller of the C++ client a thread.");
  flags.Words("expected an address", [&options](const std::string& word) {
    options.servers.push_back(word);
    return word.find(':') != std::string::npos;
  });
  const std::string help = "usage: troupe-bench-load [FLAG]... IP:PORT...\n\n" + flags.Help();
  if (const auto code = troupe::ReadCommandLine("load", help, flags, argc, argv)) return *code;
  if (options.servers.empty()) {
    std::fputs(help.c_str(), stderr);
    return 2;
  }
  client.nodes = options.servers;

  Workload workload(workload_options);
  try {
    const std::function<void()> run =
        client.work.empty()
            ? [load = std::make_shared<SocketLoad>(options, workload)] { load->Run(); }
            : ConnectClientLoad(client, workload);
    if (rounds) {
      AnswerRounds(run, workload);
    } else {
      run();
      workload.Write(stdout);
    }
  } catch (const std::exception& error) {
    std::fprintf(stderr, "load: %s\n", error.what());
    return 1;
  }
  return 0;
}
