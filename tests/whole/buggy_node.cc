// A node whose actors really crash and block (tests/whole/buggy.h).
#include <sys/mman.h>
#include <unistd.h>

#include <array>
#include <csignal>
#include <cstdio>
#include <cstdlib>
#include <cstring>
#include <stdexcept>
#include <thread>

#include "buggy.h"
#include "troupe/actors/main.h"

namespace {

volatile int zero = 0;

[[gnu::noinline]] int Recurse(int depth) {
  volatile char frame[512];
  frame[0] = static_cast<char>(depth);
  return zero != 0 ? 0 : Recurse(depth + 1) + frame[0];
}
[[gnu::noinline]] void Throw() {
  if (zero == 0) throw std::runtime_error("nobody may catch this");
}
troupe::Task<void> Nothing() { co_return; }
troupe::Task<void> AwaitForEver() {
  while (zero == 0) co_await Nothing();
}

void* volatile hoard = nullptr;

// Overwrites the links of the allocator's lists of free blocks. The next uses of malloc() crash.
[[gnu::noinline]] void WriteIntoFreedBlocks() {
  std::array<void* volatile, 24> blocks;
  for (size_t i = 0; i < blocks.size(); ++i) blocks[i] = std::malloc(24 + i / 2 * 16);
  for (void* block : blocks) std::free(block);
  for (void* block : blocks) *static_cast<volatile uint64_t*>(block) = 0x4141414141414141;
}

[[gnu::noinline]] kj::Promise<void> CommitRealBug(const std::string& bug) {
  if (bug == "heap") WriteIntoFreedBlocks();
  if (bug == "null") *reinterpret_cast<volatile int*>(static_cast<uintptr_t>(zero)) = 1;
  if (bug == "raise") std::raise(SIGFPE);  // Not every processor traps a division by zero.
  if (bug == "abort") std::abort();
  if (bug == "terminate") []() noexcept { Throw(); }();
  if (bug == "overflow") zero = Recurse(0);
  if (bug == "exit") std::exit(0);
  if (bug == "_exit") ::_exit(3);
  if (bug == "bus") {
    void* beyond_the_end = ::mmap(nullptr, 4096, PROT_READ, MAP_SHARED, fileno(std::tmpfile()), 0);
    zero = *static_cast<volatile int*>(beyond_the_end);
  }
  while (bug == "hog") hoard = std::memset(new char[1 << 16], 1, 1 << 16);
  if (bug == "alarm") std::raise(SIGALRM);
  if (bug == "wild") reinterpret_cast<void (*)()>(static_cast<uintptr_t>(zero) + 4096)();
  if (bug == "thread") std::thread([] { std::abort(); }).join();
  if (bug == "sleep") ::sleep(3);
  while (bug == "spin" && zero == 0) {
  }
  if (bug == "fail") return KJ_EXCEPTION(FAILED, "a bad build");
  if (bug == "await") return AwaitForEver();
  return kj::READY_NOW;
}

}  // namespace

int main(int argc, char** argv) {
  troupe::Registry registry;
  // The limit is low, so that the test need not wait 30 s for the end of a node that is stuck.
  troupe::BuggyActor::Register(registry, CommitRealBug, {.block_limit = absl::Milliseconds(300)});
  return troupe::Main(argc, argv, registry.OnDisk()).Run();
}
