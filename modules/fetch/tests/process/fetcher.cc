// fetcher [NAME=VALUE]... URL...: sends a request to each URL in turn, and prints a line for each
// answer or error. For real_services_test.py.
#include <iostream>
#include <map>
#include <string>

#include "absl/strings/escaping.h"
#include "troupe/fetch/partner_gate.h"
#include "troupe/fetch/web_client.h"
#include "troupe/runtime/fail.h"
#include "troupe/runtime/uv_machine.h"

int main(int argc, char** argv) {
  auto machine = troupe::UvMachine::Create({.node = "fetcher"}).value();
  troupe::WebClient& web = troupe::WebClient::Of(machine->control());
  std::map<std::string, std::string> options;
  for (int i = 1; i < argc; ++i) {
    const std::string word = argv[i];
    if (!word.starts_with("http")) {
      options[word.substr(0, word.find('='))] = word.substr(word.find('=') + 1);
      continue;
    }
    troupe::WebPartner partner{.url = word, .certificate_file = options["certificate"]};
    if (options.contains("proxy")) partner.proxy = options["proxy"];
    const auto gates = std::make_shared<troupe::PartnerGates>();
    gates->try_emplace(troupe::WithoutSecrets(word), partner);
    web.SetPartners(gates);
    troupe::WebRequest request{.url = word,
                               .body = options["body"],
                               .method = options["method"],
                               .may_retry = options.contains("retry")};
    if (options.contains("header"))
      request.headers.emplace_back(options["header"], options["value"]);
    try {
      const troupe::WebAnswer answer = web.Send(request).wait(machine->wait_scope());
      std::cout << answer.status << ' ' << absl::CEscape(answer.body)
                << troupe::FindHeader(answer.headers, "Content-Encoding") << '\n';
    } catch (const kj::Exception& error) {
      std::cout << troupe::Words(error) << '\n';
    }
  }
}
