// Groups: named lists of actors.
//
//   auto regulars = GetGroup<Guest>(client, "regulars");  // An actor passes context().
//   co_await regulars.Join(ann);
//   auto members = co_await regulars.Members();
//   auto asked = CallAll(members, [](auto& guest) { return guest.Hear("hello"); });
//   auto answers = co_await asked;
//
// A group is only a list of refs. An actor does not notice that it is a member, and stays on the
// list until Leave() is called for it. Each group is stored by an actor of the type troupe::Group,
// so a program of the cluster must host this type: .Host<troupe::Group>().
//
// A GroupOf is a value, like a ref. Use it only on the event loop of the client or actor that made
// it.
#pragma once

#include <cstddef>
#include <cstdint>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

#include "capnp/schema.h"
#include "troupe/actors/actor.h"
#include "troupe/actors/call_all.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/module_context.h"
#include "troupe/patterns/group.capnp.h"
#include "troupe/runtime/task.h"

namespace troupe {

// The most members that a group can have. This many refs fit into the state of an actor, even if
// all have the longest keys.
inline constexpr size_t kGroupMembersMax = 4096;

// The type of the actors that store groups.
class Group final : public Actor<schema::Group, schema::GroupState> {
  kj::Promise<void> join(JoinContext call) override;
  kj::Promise<void> leave(LeaveContext call) override;
  kj::Promise<void> members(MembersContext call) override;
  void Save(schema::GroupState::Builder out) const override;
  void Load(schema::GroupState::Reader in) override;

  std::vector<uint64_t> owners_;  // Who has added each member.
  std::vector<ActorId> members_;
};

// The part of GroupOf that does not depend on the interface of the members.
class AnyGroup {
 public:
  const ActorId& id() const { return id_; }  // The id of the Group actor.

 protected:
  // Throws FAILED if the name is empty or too long.
  AnyGroup(kj::Own<CallOrigin> origin, uint64_t language, std::string_view name);
  Task<bool> Join(const ActorId& member) const;
  Task<bool> Leave(const ActorId& member) const;
  Task<std::vector<AnyRef>> Members() const;

 private:
  kj::Own<CallOrigin> origin_;
  ActorId id_;
};

template <typename Language>
class GroupOf : public AnyGroup {
 public:
  using Ref = typename Language::Ref;

  GroupOf(kj::Own<CallOrigin> origin, std::string_view name)
      : AnyGroup(kj::mv(origin), capnp::typeId<Language>(), name) {}

  // Adds a member. Returns false if it was a member already. Rejects with FAILED if the group
  // has kGroupMembersMax members.
  Task<bool> Join(const Ref& member) const { return AnyGroup::Join(member.id()); }
  // Removes a member. Returns false if it was not a member.
  Task<bool> Leave(const Ref& member) const { return AnyGroup::Leave(member.id()); }

  // Returns refs to the members, in the order in which they joined. Calls by these refs count as
  // calls of the client or actor that made this GroupOf.
  Task<std::vector<Ref>> Members() const {
    return AnyGroup::Members().AsPromise().then([](std::vector<AnyRef>&& members) {
      std::vector<Ref> out;
      for (auto& member : members) out.emplace_back(member);
      return out;
    });
  }
};

// Returns the group with this name. `caller` is an actor's context, or a Client, which must outlive
// the group.
template <HasRef Language>
GroupOf<Language> GetGroup(const ActorContext& caller, std::string_view name) {
  return GroupOf<Language>(ModuleContext::Of(caller).Origin(), name);
}
template <HasRef Language>
GroupOf<Language> GetGroup(Client& caller, std::string_view name) {
  return GroupOf<Language>(ClientAccess(caller).Origin(), name);
}

}  // namespace troupe
