// Fuzzes the log of letters that a new primary finds in its shard. Each piece of the input is a
// segment. Whatever this primary makes of them, the next one must find the same letters.
#include "fuzz.h"
#include "troupe/actors/channels/channel_log.h"
#include "troupe/actors/names/row_id.h"

extern "C" int LLVMFuzzerTestOneInput(const uint8_t* data, size_t size) {
  using namespace troupe;
  std::map<ActorId, std::string> rows;
  for (auto input = fuzz::AsBytes(data, size); !input.empty();) {
    const auto piece = fuzz::TakePiece(input);
    rows.try_emplace(RowId{{0, "channels"}, rows.size() + 1}.Encode(),
                     reinterpret_cast<const char*>(piece.data()), piece.size());
  }
  ChannelLog first(0, 1), second(0, 2);
  const auto found = first.Load({rows.begin(), rows.end()}).letters;
  first.Write([&rows](const ActorId& row, ActorChange&& change) {
    change.removed ? (void)rows.erase(row) : (void)(rows[row] += change.appended);
  });
  const auto again = second.Load({rows.begin(), rows.end()}).letters;
  const auto name = [](const Letter* one) { return one->timed() ? one->lane() : one->bytes(); };
  fuzz::Require(std::ranges::equal(found, again, {}, name, name),
                "the next primary finds the same letters");
  return 0;
}
