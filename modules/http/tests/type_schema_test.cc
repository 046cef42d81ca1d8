// Tests of the text that `troupe schema` prints.
#include "troupe/http/json/type_schema.h"

#include <gmock/gmock.h>

#include "forms.capnp.h"
#include "neighbor.troupe.h"
#include "troupe/actors/schemas/encode_schema.h"

namespace troupe {
namespace {

TEST(TypeSchemaText, ShowsTheWordsThatChangeTheGuaranteesOfAMethod) {
  const TypeSchema schema(EncodeTypeSchema(capnp::Schema::from<Neighbor>()));
  EXPECT_THAT(schema.ToText(), ::testing::HasSubstr(" $Troupe.readOnly;"));
}

TEST(TypeSchemaText, NamesMapsAndSetsWithTheirOwnArguments) {
  const TypeSchema schema(EncodeTypeSchema(capnp::Schema::from<Shelf>()));
  for (const char* part :
       {"(names :Troupe.Set(Text), forms :Troupe.Set(Troupe.Time), ",
        "every :Troupe.Duration = (seconds = 30, nanoseconds = 0), ",
        "byLabel :Troupe.Map(Text, BoxedShade))", "struct BoxedShade $Troupe.boxed {", "dark @1;"})
    EXPECT_THAT(schema.ToText(), ::testing::HasSubstr(part));
}

}  // namespace
}  // namespace troupe
