// Counts the words of files with MapReduce, and plots how their frequency falls with their rank.
//
//   troupe run -n 1 ./troupe-wordfreq /usr/include/linux
//
// Writes wordfreq.txt, with the most frequent word first, and wordfreq.svg.
#include <algorithm>
#include <fstream>
#include <iostream>

#include "../plot.h"
#include "absl/strings/str_cat.h"
#include "troupe/compute/program.h"
#include "word_count.h"

namespace troupe::samples {
namespace {

using Ranking = std::vector<std::pair<uint64_t, std::string>>;  // Count and word.

void ShowProgress(const MapReduceProgress& progress) {
  const bool mapping = progress.phase == MapReduceProgress::Phase::kMap;
  std::cerr << absl::StrCat(mapping ? "map " : "reduce ", progress.done, "/", progress.tasks, "\n");
}

void WriteCounts(const Ranking& ranking) {
  std::ofstream file("wordfreq.txt");
  for (const auto& [count, word] : ranking) file << count << ' ' << word << '\n';
  if (!file.flush()) throw troupe::Error("cannot write wordfreq.txt");
}

// By Zipf's law, the word of rank r is about 1/r times as frequent as the first word.
void DrawRanking(const Ranking& ranking) {
  Series counted{.name = "counted", .style = Series::Style::kDots};
  Series zipf{.name = "Zipf's law"};
  for (size_t rank = 1; rank <= ranking.size(); rank += 1 + rank / 20) {
    counted.points.push_back({double(rank), double(ranking[rank - 1].first)});
    zipf.points.push_back({double(rank), double(ranking[0].first) / rank});
  }
  WritePicture("wordfreq.svg", Svg(Plot{.title = "Frequency of words",
                                        .x = {"rank of the word", Scale::kLog},
                                        .y = {"times in the text", Scale::kLog},
                                        .series = {counted, zipf}}));
}

// If the node of this rank dies, the function starts again elsewhere, and the job continues.
void CountWords(troupe::Rank& me) {
  if (me.index() > 0) return;
  troupe::MapReduce<WordCount> job(me.client(), me.team());
  const troupe::MapReduceResult result = me.Wait(
      job.Run({.function = "count-words", .files = me.arguments(), .on_progress = ShowProgress}));
  Ranking ranking;
  me.Wait(job.ForEach(result, [&ranking](std::string_view word, uint64_t count) {
    ranking.emplace_back(count, word);
  }));
  me.Wait(job.Erase());

  std::ranges::sort(ranking, std::greater());
  WriteCounts(ranking);
  DrawRanking(ranking);
  me.SetResult(absl::StrCat(result.pairs, " different words in ", result.input_bytes, " bytes; ",
                            result.maps, " map tasks, ", result.maps_rerun,
                            " ran again. See wordfreq.txt and wordfreq.svg"));
}

}  // namespace
}  // namespace troupe::samples

int main(int argc, char** argv) {
  using namespace troupe::samples;
  return troupe::Program()
      .Team("wordfreq", CountWords)
      .MapReduce<WordCount>("count-words")
      .Run(argc, argv);
}
