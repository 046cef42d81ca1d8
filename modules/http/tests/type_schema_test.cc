// Tests of the text that `troupe schema` prints.
#include "troupe/http/json/type_schema.h"

#include <gmock/gmock.h>

#include "neighbor.troupe.h"
#include "troupe/actors/schemas/encode_schema.h"

namespace troupe {
namespace {

TEST(TypeSchemaText, ShowsTheWordsThatChangeTheGuaranteesOfAMethod) {
  const TypeSchema schema(EncodeTypeSchema(capnp::Schema::from<Neighbor>(), std::nullopt));
  EXPECT_THAT(schema.ToText(), ::testing::HasSubstr(" $Troupe.readOnly;"));
}

}  // namespace
}  // namespace troupe
