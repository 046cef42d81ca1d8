// JsonPlans: remembers what the functions of json_message.h have learnt about schemas, so that
// they need not study a struct again for each message.
//
// It refers to the schemas, so keep it beside their capnp::SchemaLoader, and use it for no schema
// that goes away sooner. Thread-safe.
#pragma once

#include <memory>

#include "capnp/schema.h"

namespace troupe {

class JsonPlan;

class JsonPlans {
 public:
  JsonPlans();
  ~JsonPlans();
  JsonPlans(const JsonPlans&) = delete;
  JsonPlans& operator=(const JsonPlans&) = delete;

  const JsonPlan& Of(capnp::Type type) const;  // Lives as long as this object.

 private:
  struct Table;
  const std::unique_ptr<Table> table_;
};

}  // namespace troupe
