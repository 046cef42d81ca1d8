// Converts the values of bags to the messages of bag.capnp, and back.
//
// Errors: the functions that read throw a kj::Exception if the message is damaged or too large.
#pragma once

#include <string>
#include <string_view>
#include <vector>

#include "bags/bag.capnp.h"
#include "troupe/compute/bags/bag_ends.h"

namespace troupe {

// The error text with which a bag refuses a request if it was never opened, or was erased.
inline constexpr char kBagNotOpen[] = "the bag is not open: call Open() first";

inline std::string_view ViewOfData(capnp::Data::Reader data) {
  return {data.asChars().begin(), data.size()};
}
inline capnp::Data::Reader DataOfView(std::string_view bytes) {
  return {reinterpret_cast<const kj::byte*>(bytes.data()), bytes.size()};
}

// ---- Calls
void ToWire(const WorkerReport& report, compute::BagReport::Builder out);
void ToWire(const WorkerOrders& orders, compute::BagOrders::Builder out);
void ToWire(const EndBatch& batch, compute::BagEnds::Builder out);
void ToWire(const BagStatus& status, compute::BagFigures::Builder out);
void ToWire(const BagHead& head, compute::TaskBagState::Builder out);
WorkerReport FromWire(compute::BagReport::Reader in);  // Does not set WorkerId::volunteer.
WorkerOrders FromWire(compute::BagOrders::Reader in);
EndBatch FromWire(compute::BagEnds::Reader in);
BagStatus FromWire(compute::BagFigures::Reader in);
BagHead FromWire(compute::TaskBagState::Reader in);

// ---- The values of the tables
std::string PackValue(const BagOptions& options);
std::string PackValue(const TaskRecord& record);
std::string PackValue(const WorkerRecord& record);
std::string PackValue(const std::vector<uint64_t>& numbers);
void UnpackValue(std::string_view bytes, BagOptions& out);
void UnpackValue(std::string_view bytes, TaskRecord& out);
void UnpackValue(std::string_view bytes, WorkerRecord& out);
void UnpackValue(std::string_view bytes, std::vector<uint64_t>& out);

}  // namespace troupe
