// The node of the wordcount sample: hosts the Word actors. demo.cc is the client.
#include "troupe/actors/main.h"
#include "wordcount.troupe.h"

class WordActor final : public Word::Actor {
  Task<uint64_t> Add(uint64_t occurrences) override { co_return state_.count += occurrences; }
  Task<uint64_t> Count() const override { co_return state_.count; }
  Task<void> Crash() override {
    uint64_t* volatile nowhere = nullptr;
    state_.count = *nowhere;
    co_return;
  }
};

int main(int argc, char** argv) { return troupe::Main(argc, argv).Host<WordActor>().Run(); }
