#include "troupe/patterns/group.h"

#include <algorithm>

#include "absl/strings/str_cat.h"
#include "troupe/actors/activation/actor_parts.h"
#include "troupe/actors/any_ref.h"
#include "troupe/actors/module_context.h"
#include "troupe/patterns/topics/list_rules.h"
#include "troupe/patterns/topics/named_key.h"
#include "troupe/rpc/status.h"

namespace troupe {
namespace {

schema::Group::Client GroupAt(const kj::Own<CallOrigin>& origin, const ActorId& group) {
  return ReferTo(Share(origin), group, {}).castAs<schema::Group>();
}

}  // namespace

kj::Promise<void> Group::join(JoinContext call) {
  const ListCaller caller = ListCaller::Of(context());
  auto member = ReadActor(call.getParams().getMember());
  const ClusterState& map =
      ActorParts::Of(ModuleContext::Of(context()).Access("Group")).self.worker.map();
  if (auto why = WhyNotListed(member, map); !why.empty()) return Failed(why);
  if (const auto at = std::ranges::find(members_, member); at != members_.end()) {
    if (!caller.is_client) owners_[at - members_.begin()] = kProgramOwns;
    return kj::READY_NOW;
  }
  if (!caller.MayAdd(std::ranges::count(owners_, caller.owner),
                     kGroupMembersMax - members_.size())) {
    const auto why = absl::StrCat("group ", std::string(NameInKey(context().key())), " has ",
                                  members_.size(), " members, and no more can join",
                                  members_.size() < kGroupMembersMax ? " through this caller" : "");
    call.getResults().setRefused(kj::StringPtr(why.c_str(), why.size()));
    return kj::READY_NOW;
  }
  members_.push_back(std::move(member));
  owners_.push_back(caller.owner);
  call.getResults().setJoined(true);
  return kj::READY_NOW;
}

kj::Promise<void> Group::leave(LeaveContext call) {
  const ListCaller caller = ListCaller::Of(context());
  const auto member = std::ranges::find(members_, ReadActor(call.getParams().getMember()));
  if (member == members_.end()) return kj::READY_NOW;
  const auto owner = owners_.begin() + (member - members_.begin());
  if (!caller.MayChange(*owner)) return Failed(kEntryOfAnother, ErrorCode::kNotAllowed);
  owners_.erase(owner);
  members_.erase(member);
  call.getResults().setLeft(true);
  return kj::READY_NOW;
}

namespace {

void WriteAll(const std::vector<ActorId>& members, capnp::List<schema::ActorRef>::Builder out) {
  for (unsigned i = 0; i < out.size(); ++i) WriteActor(members[i], out[i]);
}

}  // namespace

kj::Promise<void> Group::members(MembersContext call) {
  WriteAll(members_, call.getResults().initMembers(static_cast<unsigned>(members_.size())));
  return kj::READY_NOW;
}

void Group::Save(schema::GroupState::Builder out) const {
  out.setOwners(kj::arrayPtr(owners_.data(), owners_.size()));
  WriteAll(members_, out.initMembers(static_cast<unsigned>(members_.size())));
}

void Group::Load(schema::GroupState::Reader in) {
  for (auto member : in.getMembers()) members_.push_back(ReadActor(member));
  for (const uint64_t owner : in.getOwners()) owners_.push_back(owner);
  owners_.resize(members_.size());
}

// ---- AnyGroup: what programs use to call a group

AnyGroup::AnyGroup(kj::Own<CallOrigin> origin, uint64_t language, std::string_view name)
    : origin_(kj::mv(origin)),
      id_{capnp::typeId<schema::Group>(), NamedKey("group", name, language)} {}

Task<bool> AnyGroup::Join(const ActorId& member) const {
  auto request = GroupAt(origin_, id_).joinRequest();
  WriteActor(member, request.initMember());
  return request.send().then([](auto&& results) -> kj::Promise<bool> {
    const auto refused = results.getRefused();
    if (refused.size() > 0) return Failed({refused.begin(), refused.size()});
    return results.getJoined();
  });
}

Task<bool> AnyGroup::Leave(const ActorId& member) const {
  auto request = GroupAt(origin_, id_).leaveRequest();
  WriteActor(member, request.initMember());
  return request.send().then([](auto&& results) { return results.getLeft(); });
}

Task<std::vector<AnyRef>> AnyGroup::Members() const {
  return GroupAt(origin_, id_)
      .membersRequest()
      .send()
      .then([origin = Share(origin_)](auto&& results) {
        std::vector<AnyRef> out;
        for (auto member : results.getMembers()) {
          out.emplace_back(Share(origin), ReadActor(member), SendOptions());
        }
        return out;
      });
}

}  // namespace troupe
