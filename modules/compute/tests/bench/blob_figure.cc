// Measures how fast Blobs::Get() fetches a blob from another node, compared with raw TCP.
#include <mpi.h>
#include <netinet/in.h>
#include <sys/mman.h>
#include <sys/socket.h>

#include <algorithm>
#include <cstring>
#include <numeric>
#include <span>
#include <stdexcept>
#include <thread>

#include "absl/strings/str_format.h"
#include "bench/rounds.h"
#include "bench/stopwatch.h"
#include "field_cluster.h"
#include "field_figures.h"
#include "kj/io.h"

namespace {

constexpr size_t kBlobBytes = 256 << 20;

std::vector<uint64_t> Numbers() {
  std::vector<uint64_t> numbers(kBlobBytes / sizeof(uint64_t));
  std::iota(numbers.begin(), numbers.end(), 0);
  return numbers;
}

void CheckNumbers(std::span<const uint64_t> numbers) {
  uint64_t next = 0;
  if (numbers.size_bytes() != kBlobBytes ||
      !std::ranges::all_of(numbers, [&next](uint64_t number) { return number == next++; })) {
    throw std::runtime_error("wrong bytes have arrived");
  }
}

// Memory whose pages the kernel provides when they are first written. Like the memory of a Get(),
// it asks for huge pages.
class FreshMemory {
 public:
  FreshMemory()
      : start_(
            mmap(nullptr, kBlobBytes, PROT_READ | PROT_WRITE, MAP_PRIVATE | MAP_ANONYMOUS, -1, 0)) {
    if (start_ == MAP_FAILED) throw std::runtime_error("no memory for the bytes of raw TCP");
    madvise(start_, kBlobBytes, MADV_HUGEPAGE);
  }
  ~FreshMemory() { munmap(start_, kBlobBytes); }
  FreshMemory(const FreshMemory&) = delete;
  FreshMemory& operator=(const FreshMemory&) = delete;

  void* start() const { return start_; }

 private:
  void* const start_;
};

// Writes to a lot of memory and frees it. Called before measuring Get() and before measuring raw
// TCP, so that both get pages that were in use a moment ago. Other free pages can be 30 times
// slower at their first write, because a virtual machine may have given them back to its host.
void UseAndFreeMemory() {
  const FreshMemory parts[2];
  for (const FreshMemory& part : parts) std::memset(part.start(), 1, kBlobBytes);
}

// Rank 1 stores the only replica of a new blob on its own node, and rank 0 reads the blob.
void FetchBlob(troupe::Rank& me) {
  troupe::Blob blob;
  if (me.index() == 1) blob = me.Wait(me.blobs().Put(Numbers(), {.replicas = 1, .here = true}));
  MPI_Bcast(&blob, sizeof blob, MPI_BYTE, 1, MPI_COMM_WORLD);
  if (me.index() == 1) return;
  UseAndFreeMemory();
  const Stopwatch watch;
  const troupe::SharedBytes bytes = me.Wait(me.blobs().Get(blob));
  me.SetResult(absl::StrFormat("%.9g", watch.seconds()));
  CheckNumbers(bytes.As<uint64_t>());
  me.Wait(me.blobs().Erase(blob));
}

// Returns the time in which another thread sends the numbers over a new TCP connection.
double RawTcpSeconds(const std::vector<uint64_t>& numbers, const FreshMemory& into) {
  const kj::AutoCloseFd listener(socket(AF_INET, SOCK_STREAM, 0));
  const kj::AutoCloseFd receiver(socket(AF_INET, SOCK_STREAM, 0));
  sockaddr_in loopback = {AF_INET, 0, {htonl(INADDR_LOOPBACK)}, {}};
  auto* const address = reinterpret_cast<sockaddr*>(&loopback);
  socklen_t size = sizeof loopback;
  const Stopwatch watch;
  if (bind(listener, address, size) != 0 || listen(listener, 1) != 0 ||
      getsockname(listener, address, &size) != 0 || connect(receiver, address, size) != 0) {
    throw std::runtime_error("no TCP connection on the loopback address");
  }
  const std::jthread sender([&] {
    kj::FdOutputStream(kj::AutoCloseFd(accept(listener, nullptr, nullptr)))
        .write(numbers.data(), kBlobBytes);
  });
  kj::FdInputStream(receiver.get()).read(into.start(), kBlobBytes);
  const double seconds = watch.seconds();
  CheckNumbers({static_cast<const uint64_t*>(into.start()), numbers.size()});
  return seconds;
}

}  // namespace

void AddBlobFetch(troupe::Program& program) { program.Team("fetch", FetchBlob); }

void MeasureBlob(const FieldSettings& settings, Report& report) {
  report.Begin("Get() of a blob of 256 MiB from another node, beside raw TCP");
  constexpr double kGigabytes = kBlobBytes / 1e9;
  const std::vector<uint64_t> numbers = Numbers();
  FieldCluster cluster;
  Rounds ours, fresh, reused;
  for (int round = 0; round < settings.rounds; ++round) {
    ours.push_back(kGigabytes / cluster.RunPair("fetch"));
    UseAndFreeMemory();
    const FreshMemory memory;
    fresh.push_back(kGigabytes / RawTcpSeconds(numbers, memory));
    reused.push_back(kGigabytes / RawTcpSeconds(numbers, memory));
  }
  report.Add(Summary("field/blob/troupe", ours, "GB/s"));
  report.Add(Summary("field/blob/tcp_into_fresh_memory", fresh, "GB/s"));
  report.Add(Summary("field/blob/tcp_into_reused_memory", reused, "GB/s"));
  report.Add(Summary("field/blob/over_tcp_into_fresh_memory", Ratios(ours, fresh), "x"));
  report.Add(Summary("field/blob/over_tcp_into_reused_memory", Ratios(ours, reused), "x"));
}
