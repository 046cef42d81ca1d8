#include "troupe/compute/mpi/operation.h"

#include "troupe/compute/mpi/communicator.h"

namespace troupe::mpi {

Buffer Parts::operator[](size_t i) const {
  if (!counts)
    return {Shifted(memory, i && count ? i * count * types[type]->extent() : 0), count, type};
  const int length = (&At(*counts))[i];
  if (length == 0) return {};
  const MPI_Aint offset = wide_offsets ? wide_offsets[i] : (&At(offsets))[i];
  if (own_types) return {Shifted(memory, offset), length, own_types[i]};
  return {Shifted(memory, offset * types[type]->extent()), length, type};
}

void Operation::Broadcast(const Parts& data, int root) {
  plan_.Broadcast(IsRoot(root) ? In(data[0]) : Out(data[0]), root);
}

void Operation::Scatter(const Parts& in, const Parts& out, int root) {
  if (IsRoot(root)) In(in, size_);
  const bool stays = IsRoot(root) && out.in_place();
  if (stays) inputs_[me_] = {};
  plan_.Scatter(inputs_, stays ? MutableBytes() : Out(out[0]), root);
}

void Operation::Gather(const Parts& in, const Parts& out, int root) {
  if (IsRoot(root)) Out(out, size_);
  plan_.Gather(In(IsRoot(root) && in.in_place() ? out[me_] : in[0]), outputs_, root);
}

void Operation::AllGather(const Parts& in, const Parts& out) {
  plan_.AllGather(In(in.in_place() ? out[me_] : in[0]), Out(out, size_));
}

void Operation::AllToAll(const Parts& in, const Parts& out) {
  for (int i = 0; i < size_; ++i) inputs_.push_back(In(in.in_place() ? out[i].Snapshot() : in[i]));
  plan_.AllToAll(inputs_, Out(out, size_));
}

void Operation::NeighborGather(const Topology& topology, const Parts& in, const Parts& out) {
  inputs_.assign(topology.to.size(), In(in[0]));
  plan_.Neighbors(topology.to, inputs_, topology.from, Out(out, topology));
}

void Operation::NeighborToAll(const Topology& topology, const Parts& in, const Parts& out) {
  const std::vector<int>& to = topology.to;
  In(in, to.size());
  // A rank that is the neighbour on both sides expects first what was sent upwards.
  for (size_t i = 0; topology.kind == MPI_CART && i < to.size(); i += 2) {
    if (to[i] == to[i + 1]) std::swap(inputs_[i], inputs_[i + 1]);
  }
  plan_.Neighbors(to, inputs_, topology.from, Out(out, topology));
}

void Operation::Reduce(const void* in, const Parts& out, MPI_Op op, int root) {
  plan_.Reduce(Operand(in, out, op), IsRoot(root) ? Out(out[0]) : MutableBytes(), reduction_, root);
}

void Operation::AllReduce(const void* in, const Parts& out, MPI_Op op) {
  plan_.AllReduce(Operand(in, out, op), Out(out[0]), reduction_);
}

void Operation::ReduceScatter(const void* in, const Parts& out, MPI_Op op) {
  reduction_ = ReductionOf(op, out.type);
  const auto count = [&](int i) { return out.counts ? Array(*out.counts, size_)[i] : out.count; };
  if (in == MPI_IN_PLACE) in = out.memory;
  for (int i = 0; i < size_; ++i) {
    inputs_.push_back(In({in, count(i), out.type}));
    in = Shifted(in, count(i) * types[out.type]->extent());
  }
  plan_.ReduceScatter(inputs_, Out({out.memory, count(me_), out.type}), reduction_);
}

void Operation::Scan(const void* in, const Parts& out, MPI_Op op) {
  plan_.Scan(Operand(in, out, op), Out(out[0]), reduction_);
}

void Operation::ExclusiveScan(const void* in, const Parts& out, MPI_Op op) {
  plan_.ExclusiveScan(Operand(in, out, op), me_ > 0 ? Out(out[0]) : MutableBytes(), reduction_);
}

const Transfer* Operation::Advance() {
  // The standard forbids shorter messages, but other libraries allow them, and programs rely on it.
  if (packed_outputs_.empty()) plan_.AllowShorterMessages();
  if (const Transfer* awaited = plan_.Advance()) return awaited;
  for (const Buffer& buffer : packed_outputs_) buffer.Unpack(buffer.bytes().size());
  Clear();
  return nullptr;
}

void Operation::Clear() {
  packed_inputs_.clear();
  packed_outputs_.clear();
  inputs_.clear();
  outputs_.clear();
}

MutableBytes Operation::In(Buffer buffer) {
  return (buffer.is_copy() ? packed_inputs_.emplace_back(std::move(buffer)) : buffer).Pack();
}

MutableBytes Operation::Out(Buffer buffer) {
  return (buffer.is_copy() ? packed_outputs_.emplace_back(std::move(buffer)) : buffer).bytes();
}

Collective::Inputs Operation::In(const Parts& parts, size_t count) {
  for (size_t i = 0; i < count; ++i) inputs_.push_back(In(parts[i]));
  return inputs_;
}

Collective::Outputs Operation::Out(const Parts& parts, size_t count) {
  for (size_t i = 0; i < count; ++i) outputs_.push_back(Out(parts[i]));
  return outputs_;
}

// The part of a neighbour beyond the edge must stay as it is.
Collective::Outputs Operation::Out(const Parts& parts, const Topology& topology) {
  for (size_t i = 0; i < topology.from.size(); ++i) {
    outputs_.push_back(topology.from[i] < 0 ? MutableBytes() : Out(parts[i]));
  }
  return outputs_;
}

ConstBytes Operation::Operand(const void* in, const Parts& out, MPI_Op op) {
  reduction_ = ReductionOf(op, out.type);
  return In({in == MPI_IN_PLACE ? out.memory : in, out.count, out.type});
}

}  // namespace troupe::mpi
