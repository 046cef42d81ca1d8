// Tests of MapReduce in a simulated cluster. The output must equal the result computed without
// MapReduce. After a node has died, only tasks whose output is missing may run again.
#include "troupe/compute/map_reduce.h"

#include <zlib.h>

#include <algorithm>
#include <filesystem>
#include <fstream>
#include <map>
#include <random>
#include <set>
#include <sstream>
#include <stdexcept>

#include "gmock/gmock.h"
#include "gtest/gtest.h"
#include "seeds.h"
#include "troupe/actors/client_access.h"
#include "troupe/compute/bag.h"
#include "troupe/compute/map_file.h"
#include "troupe/compute/map_reduce/messages.h"
#include "troupe/compute/program.h"
#include "troupe/membership/service/operator_call.h"
#include "troupe/runtime/fail.h"
#include "troupe/sim/cluster.h"

namespace troupe::map_reduce::cluster_test {

using testing::HasSubstr;
using Phase = MapReduceProgress::Phase;

struct CountLines final : FoldingJob<std::string, uint64_t> {
  void Map(std::string_view text, Out& out) const override {
    for (std::string_view line : Lines(text)) {
      if (line == "poison") throw std::runtime_error("bad line");
      out.Add(line, 1);
    }
  }
  void Fold(uint64_t& sum, uint64_t more) const override { sum += more; }
};

using Record = std::pair<int32_t, uint32_t>;  // A key, and the place in the input.
struct SortNumbers final : GroupingJob<int32_t, uint32_t> {
  void Map(std::string_view input, Out& out) const override {
    const auto* numbers = reinterpret_cast<const int32_t*>(input.data());
    for (size_t i = 0; i < input.size() / 4; i += 2) out.Add(numbers[i], numbers[i + 1]);
  }
};

// For each line that begins with the argument: the inputs in which the line occurs.
struct FindLines final : troupe::GroupingJob<std::string, std::string> {
  explicit FindLines(std::string_view argument) : start(argument) {}
  void Map(std::string_view text, Out& out) const override {
    for (std::string_view line : troupe::Lines(text)) {
      if (line.starts_with(start)) out.Add(line, out.source());
    }
  }
  void Reduce(std::string_view line, Values sources, Results& results) const override {
    std::string all;
    for (std::string_view source : sources) all.append(all.empty() ? "" : ", ").append(source);
    results.Add(line, all);
  }
  std::optional<size_t> PartOf(std::string_view line, size_t parts) const override {
    return line.size() % parts;
  }
  std::string start;
};

// Joins the lines with the same first letter. The result shows in which order Fold() gets them.
struct JoinLines final : FoldingJob<char, std::string> {
  void Map(std::string_view text, Out& out) const override {
    for (std::string_view line : Lines(text)) out.Add(line[0], line);
  }
  void Fold(std::string& all, std::string_view more) const override { all += more; }
};

struct CountLengths final : GroupingJob<uint64_t, NoValue, std::string, size_t> {
  void Map(std::string_view text, Out& out) const override {
    for (std::string_view line : Lines(text)) out.Add(line.size(), {});
  }
  void Reduce(uint64_t length, Values values, Results& results) const override {
    results.Add(std::to_string(length), values.size());
  }
};

class World {
 public:
  explicit World(uint64_t seed, std::vector<std::string> nodes = {"a", "b", "c"})
      : World({.seed = seed, .nodes = std::move(nodes)}) {}
  explicit World(const sim::ClusterOptions& options)
      : random(options.seed), cluster(options, Register(program)) {
    StartDriver();
    EXPECT_TRUE(cluster.AwaitStable()) << cluster.Describe();
  }
  void StartDriver() { cluster.AddClient(driver += "+"); }  // Each needs a new name.
  Client& client() { return cluster.client(driver); }
  Blob Put(SharedBytes bytes) { return cluster.Await(Blobs(client()).Put(bytes, {.replicas = 3})); }

  MapReduceOptions RandomText() {
    MapReduceOptions options{.function = "count", .parts = 12, .split_bytes = 700};
    for (int blob = 0; blob < 3; ++blob) {
      std::string text;
      for (int i = 0; i < 1000; ++i) {
        const std::string line = "w" + std::to_string(random() % (1 + random() % 900));
        ++counts[line];
        text += line + "\n";
      }
      options.blobs.push_back(Put(text));
    }
    return options;
  }
  MapReduceOptions RandomRecords(uint32_t count = 4000, uint32_t keys = 3000) {
    std::vector<int32_t> numbers;
    for (uint32_t i = 0; i < count; ++i) {
      records.emplace_back(int32_t(random() % keys) - 1500, i);
      numbers.insert(numbers.end(), {records.back().first, int32_t(i)});
    }
    std::ranges::sort(records);
    return {.function = "sort",
            .blobs = {Put(numbers)},
            .record_bytes = 8,
            .sorted = true,
            .parts = 12,
            .split_bytes = 3000,
            .task_bytes_max = 64 << 10};
  }

  // Starts the job named "job", or continues it if it exists already. The driver, the client that
  // runs the job, reports its progress to the member `progress`.
  template <typename Job>
  void Start(MapReduceOptions options) {
    options.on_progress = [this](const MapReduceProgress& now) { progress = now; };
    running = MapReduce<Job>(client(), "job").Run(options).AsPromise().eagerlyEvaluate(nullptr);
  }
  void RunUntil(Phase phase, uint32_t done) {
    ASSERT_TRUE(cluster.RunUntil(
        [&] {
          return progress && std::pair(progress->phase, progress->done) >= std::pair(phase, done);
        },
        absl::Minutes(3)));
  }
  MapReduceResult Finish() { return cluster.Await(kj::mv(*running), absl::Minutes(3)); }
  template <typename Job>
  std::string ErrorOf(MapReduceOptions options) {
    try {
      Start<Job>(options);
      Finish();
    } catch (const kj::Exception& error) {
      return Words(error);
    }
    return "no error";
  }

  void ExpectCounts(const MapReduceResult& result) {
    std::map<std::string, uint64_t> found;
    cluster.Await(
        MapReduce<CountLines>(client(), "job").ForEach(result, [&](auto line, auto count) {
          EXPECT_TRUE(found.emplace(line, count).second) << line << " is in two parts";
        }));
    EXPECT_TRUE(found == counts);
    EXPECT_EQ(result.pairs, counts.size());
  }
  void ExpectSorted(const MapReduceResult& result) {
    std::vector<Record> found;
    cluster.Await(
        MapReduce<SortNumbers>(client(), "job").ForEach(result, [&](auto key, auto place) {
          found.emplace_back(key, place);
        }));
    EXPECT_TRUE(found == records);
  }

  struct Ended {
    TaskName name;
    Report report;
    std::string worker;
  };
  std::vector<Ended> EndedTasks() {
    std::vector<Ended> all;
    while (true) {
      const auto ends = cluster.Await(Bag(client(), BagNameOf("job")).Next(all.size()));
      if (ends.empty()) return all;
      for (const TaskEnd& end : ends) {
        all.push_back({TaskName::Of(end.number), HeadOf<Report>(end.result), end.workers.at(0)});
      }
    }
  }
  bool IsGone(const Blob& blob) {
    return cluster.Await(Blobs(client()).Get(blob).AsPromise().then(
        [](SharedBytes) { return false; },
        [](kj::Exception&& e) { return IsBlobLost(Error(kj::mv(e))); }));
  }

  std::mt19937_64 random;
  Program program;
  sim::Cluster cluster;
  std::string driver = "driver";
  std::map<std::string, uint64_t> counts;
  std::vector<Record> records;
  std::optional<MapReduceProgress> progress;
  std::optional<kj::Promise<MapReduceResult>> running;

 private:
  static Registry& Register(Program& program) {
    program.MapReduce<CountLines>("count").MapReduce<SortNumbers>("sort");
    program.MapReduce<JoinLines>("join").MapReduce<CountLengths>("lengths");
    return program.MapReduce<FindLines>("find").registry();
  }
};

TEST(MapReduceJob, CountsAndLeavesOnlyItsOutput) {
  World world(1);
  const MapReduceOptions options = world.RandomText();
  world.Start<CountLines>(options);
  const MapReduceResult result = world.Finish();
  world.ExpectCounts(result);
  EXPECT_EQ(result.maps_rerun, 0);
  for (const auto& task : world.EndedTasks()) {
    EXPECT_EQ(world.IsGone(task.report.made), task.name.step != Step::kReduce);
    if (task.report.list) {
      EXPECT_TRUE(world.IsGone(task.report.list));
    }
  }
  world.Start<CountLines>(options);
  EXPECT_EQ(world.Finish().parts, result.parts);

  const MapReduce<CountLines> job(world.client(), "job");
  world.cluster.Await(job.Erase());
  world.cluster.Await(job.Erase());
  for (const auto& part : result.parts) EXPECT_TRUE(world.IsGone(part[0]));
  world.Start<SortNumbers>(world.RandomRecords());
  world.ExpectSorted(world.Finish());
}

TEST(MapReduceJob, SortsIntoPartsOfAboutEqualSize) {
  World world(2);
  world.Start<SortNumbers>(world.RandomRecords());
  const MapReduceResult result = world.Finish();
  world.ExpectSorted(result);
  for (const auto& part : result.parts)
    EXPECT_NEAR(part[0].size + part.at(1).size, 4000 * 10 / 12, 400);
}

TEST(MapReduceJob, ReducesWithAnArgumentAndOwnParts) {
  World world(3);
  const Blob first = world.Put(std::string("ab\nx\nabc\n")),
             second = world.Put(std::string("aa\nab"));
  world.Start<FindLines>(
      {.function = "find", .blobs = {first, second}, .parts = 2, .argument = "a"});
  std::vector<std::string> parts;
  for (const auto& part : world.Finish().parts) {
    std::string& text = parts.emplace_back();
    for (auto [line, sources] :
         world.cluster.Await(MapReduce<FindLines>(world.client(), "job").Read(part[0]))) {
      text.append(line).append(": ").append(sources).append(";");
    }
  }
  EXPECT_THAT(parts, testing::ElementsAre("aa: blob 1;ab: blob 0, blob 1;", "abc: blob 0;"));
}

template <typename Job>
std::string OutputOf(const std::string& function, std::string text) {
  World world(6);
  world.Start<Job>({.function = function,
                    .blobs = {world.Put(text)},
                    .sorted = true,
                    .parts = 3,
                    .split_bytes = text.size() / 4 + 1,
                    .task_bytes_max = 64 << 10});
  std::ostringstream output;
  const MapReduce<Job> job(world.client(), "job");
  world.cluster.Await(job.ForEach(
      world.Finish(), [&](auto key, auto value) { output << key << "=" << value << " "; }));
  return output.str();
}

TEST(MapReduceJob, FoldsInTheOrderOfTheInput) {
  EXPECT_EQ(OutputOf<JoinLines>("join", "b1\na1\nb2\nb3\na2\nb4\nc1\nb5\n"),
            "a=a1a2 b=b1b2b3b4b5 c=c1 ");
}

TEST(MapReduceMemory, MergesValuesThatAreLargerThanItsReads) {
  std::string text, expected;
  for (char letter = 'a'; letter <= 'z'; ++letter) {
    const std::string line(7000, letter);
    text.insert(0, line + "\n");
    expected += letter + ("=" + line) + " ";
  }
  EXPECT_TRUE(OutputOf<JoinLines>("join", text) == expected);
}

TEST(MapReduceJob, TheOutputMayHaveOtherTypes) {
  EXPECT_EQ(OutputOf<CountLengths>("lengths", "0123456789\nab\n\ncd\n"), "0=1 2=2 10=1 ");
}

TEST(MapReduceJob, AnEmptyInputGivesAnEmptyOutput) {
  World world(4);
  world.Start<CountLines>(
      {.function = "count", .blobs = {world.Put(std::string())}, .sorted = true, .parts = 2});
  world.ExpectCounts(world.Finish());
}

TEST(MapReduceJob, ErrorsSayWhatIsWrongAndFreeTheName) {
  World world(5);
  const Blob poison = world.Put(std::string("poison\n"));
  EXPECT_THAT(world.ErrorOf<CountLines>({}), HasSubstr("MapReduce job \"job\": it has no input"));
  EXPECT_THAT(world.ErrorOf<CountLines>({.blobs = {poison}, .parts = 5000}),
              HasSubstr("parts must be at most 4096, got 5000"));
  EXPECT_THAT(world.ErrorOf<CountLines>({.function = "count", .blobs = {poison}}),
              testing::ContainsRegex("map task 0 failed on .*blob 0: bad line"));
  EXPECT_THAT(world.ErrorOf<CountLines>({.function = "sort", .blobs = {poison}}),
              HasSubstr("has other types"));
  EXPECT_THAT(world.ErrorOf<CountLines>({.function = "typo", .blobs = {poison}}),
              HasSubstr("typo"));
  SetSharedDirs({{"/no/such"}});
  EXPECT_THAT(world.ErrorOf<CountLines>({.function = "count", .files = {"/no/such/file"}}),
              HasSubstr("cannot read the input /no/such/file"));
  MapReduceOptions options = world.RandomText();
  EXPECT_EQ(world.ErrorOf<CountLines>(options), "no error");
  options.blobs.pop_back();
  EXPECT_THAT(world.ErrorOf<CountLines>(options), HasSubstr("other options"));
}

TEST(MapReduceJob, ReadsOnlySharedFiles) {
  namespace fs = std::filesystem;
  const std::string top = testing::TempDir() + "troupe-shared-" + std::to_string(getpid());
  KJ_DEFER(fs::remove_all(top));
  for (const char* file : {"/in/text", "/in/keys/key", "/inner/key"}) {
    fs::create_directories(fs::path(top + file).parent_path());
    std::ofstream(top + file) << file << "\n";
  }
  fs::create_symlink(top + "/inner", top + "/in/door");
  fs::create_symlink(top + "/inner/new", top + "/in/dangling");
  fs::create_symlink("text", top + "/in/alias");
  World world(6);
  const auto error_of = [&](const std::string& path) {
    return world.ErrorOf<CountLines>({.function = "count", .files = {top + path}});
  };
  SetSharedDirs({});
  EXPECT_THAT(error_of("/in/text"), HasSubstr("/in/text is not shared: a node uses only files"));
  SetSharedDirs({{top + "/in/"}, {top + "/in/keys"}});
  for (const std::string path :
       {"", "/inner/key", "/inner/none", "/in/../inner/key", "/in/door", "/in/door/key",
        "/in/none/../door/key", "/in/door/../inner/key", "/in/dangling", "/in/keys/key"}) {
    EXPECT_THAT(error_of(path), HasSubstr("is not shared")) << path;
    // A driver can also write the input of a map task itself.
    EXPECT_THAT([&] { MapFile(top + path); },
                ::testing::ThrowsMessage<Error>(HasSubstr("is not shared")))
        << path;
  }
  for (const std::string link : {"/in/dangling", "/in/door"}) {
    EXPECT_THAT(error_of("/in"), HasSubstr(link + " is not shared"));
    fs::remove(top + link);
  }
  world.counts = {{"/in/text", 2}};
  world.Start<CountLines>({.function = "count", .files = {top + "/in", top + "/in/alias"}});
  world.ExpectCounts(world.Finish());
}

std::string Gzip(std::string text) {
  std::string packed(text.size() + 100, 0);
  z_stream stream = {};
  deflateInit2(&stream, 1, Z_DEFLATED, 16 + MAX_WBITS, 8, Z_DEFAULT_STRATEGY);
  stream.next_in = reinterpret_cast<Bytef*>(text.data());
  stream.avail_in = text.size();
  stream.next_out = reinterpret_cast<Bytef*>(packed.data());
  stream.avail_out = packed.size();
  deflate(&stream, Z_FINISH);
  deflateEnd(&stream);
  return packed.substr(0, stream.total_out);
}

TEST(MapReduceInput, DirtyFilesGiveTheirLines) {
  const std::string top = testing::TempDir() + "troupe-dirty-" + std::to_string(getpid());
  KJ_DEFER(std::filesystem::remove_all(top));
  std::filesystem::create_directories(top + "/_temporary");
  for (const char* name : {"/_SUCCESS", "/.a.crc", "/a.sha256", "/_temporary/a", "/_linked"}) {
    std::ofstream(top + name) << name;
  }
  std::filesystem::create_symlink("_linked", top + "/link");
  std::filesystem::create_symlink(".", top + "/circle");
  std::ofstream(top + "/windows") << "\uFEFFapple\r\npear\r\napple";
  std::ofstream(top + "/members") << Gzip("\uFEFFapple\npe") << Gzip("") << Gzip("ar") << '\0';
  SetSharedDirs({{top, "/proc/loadavg"}});
  World world(1);
  EXPECT_THAT(world.ErrorOf<CountLines>({.function = "count", .files = {"/proc/loadavg"}}),
              HasSubstr("/proc/loadavg has no fixed size"));
  world.counts = {{"apple", 3}, {"pear", 2}, {"/_linked", 1}};
  world.Start<CountLines>(
      {.function = "count", .files = {top}, .sorted = true, .parts = 2, .split_bytes = 2});
  world.ExpectCounts(world.Finish());
}

TEST(MapReduceInput, DamagedAndForeignInputIsRefusedByName) {
  World world(1);
  const auto error_of = [&](std::string bytes) {
    return world.ErrorOf<CountLines>({.function = "count", .blobs = {world.Put(bytes)}});
  };
  for (const std::string& bytes : {Gzip("pear\n").substr(0, 20), Gzip("pear\n") + "more"}) {
    EXPECT_THAT(error_of(bytes), HasSubstr("blob 0: its gzip data is damaged"));
  }
  EXPECT_THAT(error_of("BZh91AY&SY"), HasSubstr("blob 0: it has the format bzip2"));
  EXPECT_THAT(error_of(Gzip("\xff\xfep")), HasSubstr("it has the format UTF-16"));
}

TEST(MapReduceMemory, OneGzipFileAndOneKeyMayExceedTheLimit) {
  World world(1);
  std::string text;
  for (int i = 0; i < 20000; ++i) {
    const std::string line = i % 4 ? "frequent" : "frequent" + std::to_string(i % 9000);
    ++world.counts[line];
    text += line + "\n";
  }
  MapReduceOptions options{
      .function = "lengths", .blobs = {world.Put(Gzip(text))}, .task_bytes_max = 64 << 10};
  EXPECT_THAT(world.ErrorOf<CountLengths>(options), HasSubstr("bytes for the values of one key"));
  options.function = "count";
  world.Start<CountLines>(options);
  world.ExpectCounts(world.Finish());
}

TEST(MapReduceMemory, EqualKeysBeyondTheLimitKeepTheirOrder) {
  World world(1);
  world.Start<SortNumbers>(world.RandomRecords(20000, 2));
  world.ExpectSorted(world.Finish());
}

// The error of a failed map task says which input the task had. The driver (the client that runs
// the job) adds this text, so the text is there even if the task has crashed.
TEST(MapReduceJob, TheErrorOfAMapTaskNamesItsInput) {
  World world(5);
  const Blob good = world.Put(std::string("a\n")),
             bad = world.Put(std::string("1234\n6789\npoison\n"));
  EXPECT_THAT(world.ErrorOf<CountLines>({.function = "count", .blobs = {bad}, .split_bytes = 9}),
              testing::EndsWith("bad line (the task's input: blob 0 from offset 9 to 17)"));
  EXPECT_THAT(world.ErrorOf<CountLines>({.function = "count", .blobs = {good, good, bad}}),
              HasSubstr("3 pieces, first blob 0 from offset 0 to 2, last blob 2 from offset 0 to"));
}

TEST(MapReduceFaults, AfterARestartOfAllNodesAJobFailsAtOnceUntilAnOperatorHasRecovered) {
  World world(1);
  sim::Cluster& cluster = world.cluster;
  for (const auto& name : cluster.names()) cluster.PowerOff(name, SimDiskAfter::kKeep);
  for (const auto& name : cluster.names()) cluster.Restart(name);
  cluster.Run(absl::Seconds(20));
  const MapReduceOptions options = world.RandomText();
  const absl::Time start = cluster.world().Now();
  EXPECT_THAT(world.ErrorOf<CountLines>(options), HasSubstr("StateLost"));
  EXPECT_LT(cluster.world().Now() - start, absl::Seconds(5));
  cluster.Await(AskNode(ClientAccess(world.client()).host(), cluster.AddressOf("a"), "troupe",
                        {OperatorRequest::Kind::kRecoverShards, {}}, absl::Seconds(20)));
  cluster.Run(absl::Seconds(1));
  world.Start<CountLines>(options);
  world.ExpectCounts(world.Finish());
}

// The job's bag is on disk, but its input and the outputs of its maps were only in memory.
TEST(MapReduceFaults, AfterAPowerFailureOfNodesWithDisksAJobSaysThatItsInputIsLost) {
  World world({.seed = 1, .on_disk = true});
  sim::Cluster& cluster = world.cluster;
  world.Start<SortNumbers>(world.RandomRecords());
  world.RunUntil(Phase::kReduce, 1);
  for (const auto& name : cluster.names()) cluster.PowerOff(name, SimDiskAfter::kKeep);
  for (const auto& name : cluster.names()) cluster.Restart(name);
  const auto error = kj::runCatchingExceptions([&] { world.Finish(); });
  EXPECT_THAT(Words(KJ_ASSERT_NONNULL(error)), HasSubstr("lost"));
  world.Start<CountLines>(world.RandomText());
  world.ExpectCounts(world.Finish());
}

TEST(MapReduceFaults, ADeathInTheShuffleRerunsOnlyTheMapsOfTheDeadNode) {
  uint32_t all_repeated = 0;
  for (uint64_t seed : SeedsOr(1, 6)) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    World world(seed);
    MapReduceOptions options = world.RandomRecords();
    options.parts = 40;
    world.Start<SortNumbers>(options);
    world.RunUntil(Phase::kReduce, seed % 3);
    const std::string dead = world.cluster.names()[world.random() % 3];
    seed % 2 ? world.cluster.Kill(dead) : world.cluster.PowerOff(dead);
    const MapReduceResult result = world.Finish();
    world.ExpectSorted(result);

    std::multiset<uint32_t> of_dead_node, repeated, reduced;
    for (const auto& [name, report, worker] : world.EndedTasks()) {
      if (name.step == Step::kMap && worker == dead) of_dead_node.insert(name.index);
      if (name.step == Step::kMap && name.round > 0) repeated.insert(name.index);
      if (name.step != Step::kReduce) continue;
      EXPECT_FALSE(reduced.contains(name.index)) << "a finished reduce task ran again";
      if (report.made) reduced.insert(name.index);
    }
    // Either all map tasks of the dead node ran again, or none did. None does if the reduce tasks
    // had read all map output before the node died.
    if (!repeated.empty()) {
      EXPECT_EQ(repeated, of_dead_node);
    }
    EXPECT_EQ(result.maps_rerun, repeated.size());
    all_repeated += result.maps_rerun;
  }
  EXPECT_GT(all_repeated, 0) << "no death has hit a shuffle";
}

// Causes one fault, and ends it after a while.
void Disturb(World& world) {
  sim::Cluster& cluster = world.cluster;
  const std::string node = cluster.names()[world.random() % cluster.names().size()];
  const uint64_t fault = world.random() % 5;
  if (fault == 0) cluster.Kill(node);
  if (fault == 1) cluster.PowerOff(node);
  if (fault == 2) cluster.Pause(node);
  if (fault == 3) cluster.Isolate(node);
  if (fault == 4) cluster.world().ForgetConnections(node, node == "a" ? "b" : "a");
  cluster.Run(absl::Milliseconds(1 << world.random() % 13));
  if (fault == 2) cluster.Resume(node);
  cluster.Heal();
  if (!cluster.has(node)) cluster.Restart(node);
}

// Runs a job with one fault in the map phase and one in the reduce phase. With half of the faults,
// the driver (the client that runs the job) dies too, and a new driver continues the job.
template <typename Job>
MapReduceResult RunWithFaults(World& world, const MapReduceOptions& options) {
  world.Start<Job>(options);
  for (Phase phase : {Phase::kMap, Phase::kReduce}) {
    world.RunUntil(phase, world.random() % 8);
    world.cluster.Run(absl::Microseconds(world.random() % 3000));
    const bool driver_dies = world.random() % 2;
    if (driver_dies) {
      world.running.reset();
      world.cluster.RemoveClient(world.driver);
    }
    Disturb(world);
    EXPECT_TRUE(world.cluster.AwaitStable(absl::Minutes(2))) << world.cluster.Describe();
    if (driver_dies) {
      world.StartDriver();
      world.Start<Job>(options);
    }
  }
  return world.Finish();
}

TEST(MapReduceFaults, TheOutputEqualsThePlainResult) {
  for (uint64_t seed : SeedsOr(1, 8)) {
    SCOPED_TRACE(testing::Message() << "seed " << seed);
    World world(seed, {"a", "b", "c", "d"});
    if (seed % 2) {
      world.ExpectCounts(RunWithFaults<CountLines>(world, world.RandomText()));
    } else {
      world.ExpectSorted(RunWithFaults<SortNumbers>(world, world.RandomRecords()));
    }
  }
}

}  // namespace troupe::map_reduce::cluster_test
