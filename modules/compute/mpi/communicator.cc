#include "troupe/compute/mpi/communicator.h"

#include "troupe/compute/mpi/request.h"

namespace troupe::mpi {
namespace {

static_assert(kAnyRank == MPI_ANY_SOURCE && kAnyTag == MPI_ANY_TAG);

int Tag(int tag) { return Index(tag, 1u << 31, MPI_ERR_TAG, "tag"); }

// Contexts are never used again, because a freed communicator may still have messages.
RankGroup::Member NewMember() {
  static uint32_t next = 0;
  if (next == kFirstContextAside) Refuse(MPI_ERR_INTERN, "has run out of communicators");
  return {messenger->index(), std::exchange(next, next + kLanes)};
}

Communicator& NewChild(const Communicator& parent, RankGroup group) {
  const auto child = std::make_shared<Communicator>(std::move(group));
  child->on_error = parent.on_error;
  child->handle = comms.Add(child);
  return *child;
}

// Plans that each rank tells the others its own element.
template <typename T>
void Share(Operation& operation, std::vector<T>& all) {
  operation.AllGather({MPI_IN_PLACE, 0, MPI_BYTE}, {all.data(), sizeof(T), MPI_BYTE});
}

// The result may be used when `operation` has run.
MPI_Comm Duplicate(const Communicator& parent, Operation& operation) {
  Communicator& child = NewChild(parent, parent);
  child.topology = parent.topology;
  child.members[child.me] = NewMember();
  CopyAttributes(parent, child);
  Share(operation, child.members);
  return child.handle;
}

// Returns `ranks` with the contexts that they have in `parent`.
RankGroup Subgroup(const Communicator& parent, const Group& ranks) {
  RankGroup group = {{}, IndexIn(ranks, messenger->index())};
  for (const int rank : ranks) {
    if (parent.index_of[rank] < 0) Refuse(MPI_ERR_GROUP, "needs a group within the communicator");
    group.members.push_back(parent.members[parent.index_of[rank]]);
  }
  return group;
}

MPI_Comm Create(const Communicator& parent, const Group& ranks, Lane lane, int tag) {
  const RankGroup old = Subgroup(parent, ranks);
  if (old.me == MPI_UNDEFINED) return MPI_COMM_NULL;
  Communicator& child = NewChild(parent, old);
  child.members[child.me] = NewMember();
  Operation operation(old, lane, tag);
  Share(operation, child.members);
  operation.Run();
  return child.handle;
}

}  // namespace

Communicator::Communicator(RankGroup group)
    : RankGroup(std::move(group)), index_of(messenger->size(), MPI_UNDEFINED) {
  for (int i = 0; i < size(); ++i) index_of[members[i].rank] = i;
}

Group Communicator::ranks() const {
  Group group;
  for (const Member& member : members) group.push_back(member.rank);
  return group;
}

Envelope Communicator::To(int rank, int tag) const {
  if (rank == MPI_PROC_NULL) return {rank};
  const Member& member = members[Index(rank, size())];
  return {member.rank, Tag(tag), member.context};
}

Envelope Communicator::From(int rank, int tag) const {
  if (rank != MPI_PROC_NULL && rank != MPI_ANY_SOURCE) rank = members[Index(rank, size())].rank;
  return {rank, tag == MPI_ANY_TAG ? tag : Tag(tag), members[me].context};
}

void PredefineCommunicators() {
  const auto predefine = [](MPI_Comm handle, const char* name, RankGroup group) {
    comms.Predefine(handle, std::make_shared<Communicator>(std::move(group)));
    comms[handle]->handle = handle;
    comms[handle]->name = name;
  };
  predefine(MPI_COMM_WORLD, "MPI_COMM_WORLD", RankGroup::OfAll(*messenger, NewMember().context));
  predefine(MPI_COMM_SELF, "MPI_COMM_SELF", {{NewMember()}});
  groups.Predefine(MPI_GROUP_EMPTY, std::make_shared<Group>());
}

MPI_Comm Split(MPI_Comm comm, int color, int key) {
  if (color != MPI_UNDEFINED) Index(color, 1u << 31, MPI_ERR_ARG, "color");
  struct Wish {
    int color, key;
    RankGroup::Member member;
  };
  Communicator& parent = *comms[comm];
  std::vector<Wish> wishes(parent.size(), {color, key, NewMember()});
  Share(parent.Blocking(), wishes);
  parent.blocking.Run();
  if (color == MPI_UNDEFINED) return MPI_COMM_NULL;
  std::ranges::stable_sort(wishes, {}, &Wish::key);
  RankGroup group;
  for (const Wish& wish : wishes) {
    if (wish.member.rank == messenger->index()) group.me = group.members.size();
    if (wish.color == color) group.members.push_back(wish.member);
  }
  return NewChild(parent, std::move(group)).handle;
}

extern "C" {

int MPI_Comm_rank(MPI_Comm comm, int* rank) {
  return Call(comm, [&] { At(rank) = comms[comm]->me; });
}
int MPI_Comm_size(MPI_Comm comm, int* size) {
  return Call(comm, [&] { At(size) = comms[comm]->size(); });
}
int MPI_Comm_group(MPI_Comm comm, MPI_Group* group) {
  return Call(comm, [&] { At(group) = groups.Add(comms[comm]->ranks()); });
}
int MPI_Comm_compare(MPI_Comm a, MPI_Comm b, int* result) {
  return Call(a, [&] {
    At(result) = Compare(comms[a]->ranks(), comms[b]->ranks());
    if (*result == MPI_IDENT && a != b) *result = MPI_CONGRUENT;
  });
}
int MPI_Comm_set_name(MPI_Comm comm, const char* name) {
  return Call(comm, [&] { comms[comm]->name = &At(name); });
}
int MPI_Comm_get_name(MPI_Comm comm, char* name, int* size) {
  return Call(comm,
              [&] { At(size) = CopyText(comms[comm]->name, &At(name), MPI_MAX_OBJECT_NAME); });
}

// Libraries ask these, to handle intercommunicators too.
int MPI_Comm_test_inter(MPI_Comm comm, int* is_inter) {
  return Call(comm, [&] { At(is_inter) = !comms[comm]; });
}
int MPI_Comm_remote_size(MPI_Comm comm, int*) {
  return Call(comm, [] { Refuse(MPI_ERR_COMM, "needs an intercommunicator"); });
}
int MPI_Comm_get_parent(MPI_Comm* parent) {
  return Call([&] { At(parent) = MPI_COMM_NULL; });
}

int MPI_Comm_dup(MPI_Comm comm, MPI_Comm* result) {
  return RunCollective(comm, [&](Operation& it) { At(result) = Duplicate(*comms[comm], it); });
}
int MPI_Comm_dup_with_info(MPI_Comm comm, MPI_Info, MPI_Comm* result) {
  return MPI_Comm_dup(comm, result);
}
int MPI_Comm_idup(MPI_Comm comm, MPI_Comm* result, MPI_Request* request) {
  return StartCollective(comm, request,
                         [&](Operation& it) { At(result) = Duplicate(*comms[comm], it); });
}
int MPI_Comm_split(MPI_Comm comm, int color, int key, MPI_Comm* result) {
  return Call(comm, [&] { At(result) = Split(comm, color, key); });
}
int MPI_Comm_split_type(MPI_Comm comm, int type, int key, MPI_Info, MPI_Comm* result) {
  return Call(comm, [&] {
    const int machine = host->machines[host->rank];
    At(result) = Split(comm, type == MPI_COMM_TYPE_SHARED ? machine : MPI_UNDEFINED, key);
  });
}
int MPI_Comm_create(MPI_Comm comm, MPI_Group group, MPI_Comm* result) {
  return Call(comm, [&] { At(result) = Create(*comms[comm], *groups[group], kBlocking, kAnyTag); });
}
int MPI_Comm_create_group(MPI_Comm comm, MPI_Group group, int tag, MPI_Comm* result) {
  return Call(comm,
              [&] { At(result) = Create(*comms[comm], *groups[group], kSubgroups, Tag(tag)); });
}
int MPI_Comm_free(MPI_Comm* comm) {
  return Call(comm ? *comm : MPI_COMM_NULL, [&] {
    if (!comms.IsPredefined(At(comm))) DeleteAttributes(*comms[*comm]);
    comms.Remove(*comm)->handle = MPI_COMM_NULL;
  });
}

}  // extern "C"
}  // namespace troupe::mpi
