// Word count by MapReduce on one, two and more cores, beside a plain loop on one thread.
//
// Source: McSherry, Isard & Murray, "Scalability! But at what COST?", 2015.
#include <fcntl.h>
#include <sys/mman.h>
#include <unistd.h>

#include <cmath>
#include <filesystem>
#include <random>
#include <stdexcept>

#include "absl/strings/str_format.h"
#include "bench/rounds.h"
#include "bench/stopwatch.h"
#include "field_cluster.h"
#include "field_figures.h"
#include "kj/io.h"
#include "troupe/compute/samples/wordfreq/word_count.h"

namespace {

using troupe::samples::WordCount;
using troupe::samples::WordCounts;

constexpr size_t kTextBytes = 256 << 20;
constexpr size_t kVocabulary = 200'000;
constexpr size_t kCoresMax = 4;  // If so many cores do not beat one thread, more are not tried.

// Writes lines of random words. As in real text, the n-th most common word appears about 1/n times
// as often as the most common one (Zipf's law), and rare words are longer.
void WriteText(int file) {
  std::mt19937_64 random(1);
  std::vector<std::string> words;
  for (size_t n = 1; n <= kVocabulary; ++n) {
    std::string& word = words.emplace_back(1 + std::bit_width(n) / 3 + random() % 5, ' ');
    for (char& letter : word) letter = static_cast<char>('a' + random() % 26);
  }
  std::uniform_real_distribution<double> exponent(0, std::log(kVocabulary));
  std::string text;
  text.reserve(kTextBytes + 100);
  for (size_t i = 1; text.size() < kTextBytes; ++i) {
    text += words[static_cast<size_t>(std::exp(exponent(random))) - 1];
    text += i % 12 == 0 ? '\n' : ' ';
  }
  kj::FdOutputStream(file).write(text.data(), text.size());
}

double PlainSeconds(const std::string& path, WordCounts& counts) {
  const Pinned pinned(Processors().front());
  const Stopwatch watch;
  const kj::AutoCloseFd file(open(path.c_str(), O_RDONLY | O_CLOEXEC));
  const size_t size = std::filesystem::file_size(path);
  void* const text = mmap(nullptr, size, PROT_READ, MAP_SHARED, file, 0);
  if (text == MAP_FAILED) throw std::runtime_error("cannot read " + path);
  troupe::samples::CountWordsPlainly({static_cast<const char*>(text), size}, counts);
  munmap(text, size);
  return watch.seconds();
}

// Returns how long MapReduce takes to count the words, until the client has the counts. All three
// nodes and the client together run on `cores` cores.
double ClusterSeconds(const std::string& path, size_t cores, const WordCounts& expected) {
  std::vector<int> processors = Processors();
  processors.resize(cores);
  const Pinned pinned(processors);
  FieldCluster cluster;
  const troupe::MapReduce<WordCount> job(cluster.client(), "words");
  const Stopwatch watch;
  std::vector<WordCount::Output> parts;
  for (const auto& part : cluster.Wait(job.Run({.files = {path}})).parts) {
    for (const troupe::Blob& blob : part) parts.push_back(cluster.Wait(job.Read(blob)));
  }
  const double seconds = watch.seconds();
  WordCounts counts;
  for (const WordCount::Output& part : parts) {
    for (const auto& [word, times] : part) counts[std::string(word)] += times;
  }
  if (counts != expected)
    throw std::runtime_error("MapReduce and the plain loop count differently");
  return seconds;
}

// Reports how many cores the cluster needs to be faster than the plain loop on one thread. `speeds`
// has the cluster's speeds on 1 core, on 2 cores, and so on.
void ReportCost(const Rounds& plain, const std::vector<Rounds>& speeds, Report& report) {
  for (size_t i = 0; i < speeds.size(); ++i) {
    if (Median(Ratios(speeds[i], plain)) <= 1) continue;
    return report.Add({"field/words/cores_to_beat_one_thread", static_cast<double>(i + 1), "cores",
                       std::nullopt, ""});
  }
  report.Add({"field/words/cores_to_beat_one_thread", static_cast<double>(speeds.size() + 1),
              "cores", std::nullopt,
              absl::StrFormat("or more: the cluster loses on all %d cores that were tried",
                              speeds.size())});
}

}  // namespace

void AddWordCount(troupe::Program& program) { program.MapReduce<WordCount>("words"); }

void MeasureWordCount(const FieldSettings& settings, Report& report) {
  // The text is a file without a name, so it disappears however this program ends.
  const kj::AutoCloseFd made(memfd_create("text", MFD_CLOEXEC));
  if (settings.text.empty()) WriteText(made);
  const std::string path = settings.text.empty()
                               ? absl::StrFormat("/proc/%d/fd/%d", getpid(), made.get())
                               : std::filesystem::absolute(settings.text).string();
  const double megabytes = static_cast<double>(std::filesystem::file_size(path)) / 1e6;
  report.Begin(
      absl::StrFormat("Word count of %.0f MB on three nodes, beside a plain loop", megabytes));
  Rounds plain;
  std::vector<Rounds> speeds(std::min(Processors().size(), kCoresMax));
  for (int round = 0; round < settings.rounds; ++round) {
    WordCounts counts;
    plain.push_back(megabytes / PlainSeconds(path, counts));
    for (size_t i = 0; i < speeds.size(); ++i) {
      speeds[i].push_back(megabytes / ClusterSeconds(path, i + 1, counts));
    }
  }
  report.Add(Summary("field/words/plain_loop", plain, "MB/s"));
  for (size_t i = 0; i < speeds.size(); ++i) {
    report.Add(Summary(absl::StrFormat("field/words/cores_%d", i + 1), speeds[i], "MB/s"));
  }
  report.Add(Summary("field/words/cores_1/over_plain_loop", Ratios(speeds[0], plain), "x"));
  if (speeds.size() > 1) {
    report.Add(Summary("field/words/cores_2/over_cores_1", Ratios(speeds[1], speeds[0]), "x"));
  }
  ReportCost(plain, speeds, report);
}
