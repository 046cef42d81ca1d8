// bench load: the load generator of `./dev bench restate`, for all systems. measure.py starts it,
// and computes the figures from the calls that it writes to standard output.
#include <cstdio>
#include <exception>
#include <string>

#include "client_load.h"
#include "socket_load.h"
#include "troupe/runtime/flags.h"
#include "workload.h"

int main(int argc, char** argv) {
  WorkloadOptions workload_options;
  SocketLoadOptions options;
  bool redis = false, client = false;
  troupe::Flags flags;
  flags.Number("callers", workload_options.callers, {1}, "How many calls are open at a time.");
  flags.Number("keys", workload_options.keys, {1}, "How many keys there are.");
  flags.Number("seconds", workload_options.seconds, {0}, "For how long random keys are called.");
  flags.Switch("each-key", workload_options.each_key, "Calls each key once instead.");
  flags.Switch("redis", redis, "Speaks the protocol of Redis instead of HTTP.");
  flags.Switch("client", client, "Calls through the C++ client. The request names a method.");
  flags.Text("request", "TEXT", options.request, "The request, with {key} and {id}.");
  flags.Text("poll", "TEXT", options.poll, "A request that each call then repeats.");
  flags.Text("until", "TEXT", options.until, "The text in an answer that ends the polling.");
  flags.Text("value-after", "TEXT", options.value_after, "The text before an answer's value.");
  flags.Switch("idempotency-key", options.idempotency_key, "Sends an Idempotency-Key.");
  flags.Number("attempt-seconds", options.attempt_seconds, {0}, "When an attempt times out.");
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
  if (redis) options.protocol = Protocol::kRedis;

  Workload workload(workload_options);
  try {
    if (client) {
      RunClientLoad(options.servers, options.request, workload);
    } else {
      SocketLoad(options, workload).Run();
    }
  } catch (const std::exception& error) {
    std::fprintf(stderr, "load: %s\n", error.what());
    return 1;
  }
  workload.Write(stdout);
  return 0;
}
