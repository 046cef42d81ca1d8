#include "troupe/public_port/bans.h"

#include "troupe/actors/calls/generated.h"
#include "troupe/actors/client.h"
#include "troupe/actors/client_access.h"
#include "troupe/actors/module_context.h"
#include "troupe/public_port/ban_list.h"

namespace troupe {
namespace {

// A call of a method of BanList whose parameters name a user. OutCall is what generated refs use,
// so its task can also be waited for on a thread without an event loop.
template <typename Params>
struct BanListCall {
  BanListCall(const AnyRef& list, const char* method, const std::string& user)
      : call(list, capnp::typeId<schema::BanList>(),
             capnp::Schema::from<schema::BanList>().getMethodByName(method).getOrdinal(), {},
             /*is_read=*/std::is_same_v<Params, schema::BanList::BannedUntilParams>) {
    params.setUser({user.c_str(), user.size()});
  }

  OutCall call;
  typename Params::Builder params = call.Params<Params>();
};

}  // namespace

Bans::Bans(const ActorContext& context)
    : list_(ModuleContext::Of(context).Origin(), capnp::typeId<schema::BanList>(), kBanListKey) {}

Bans::Bans(Client& client)
    : list_(ClientAccess(client).Origin(), capnp::typeId<schema::BanList>(), kBanListKey) {}

Task<void> Bans::Ban(const std::string& user, absl::Duration duration) const {
  BanListCall<schema::BanList::BanParams> ban(list_, "ban", user);
  plain::Duration::Write(duration, ban.params.initDuration().initSome());
  return ban.call.Send();
}

Task<void> Bans::Unban(const std::string& user) const {
  return BanListCall<schema::BanList::UnbanParams>(list_, "unban", user).call.Send();
}

Task<std::optional<absl::Time>> Bans::BannedUntil(const std::string& user) const {
  BanListCall<schema::BanList::BannedUntilParams> ask(list_, "bannedUntil", user);
  return ask.call.Send<std::optional<absl::Time>>([](capnp::AnyStruct::Reader results) {
    auto until = results.as<schema::BanList::BannedUntilResults>().getUntil();
    return until.isSome() ? std::optional(plain::Time::Read(until.getSome())) : std::nullopt;
  });
}

Task<void> Bans::Revoke(const std::string& user, const std::string& token_id,
                        absl::Duration duration) const {
  BanListCall<schema::BanList::RevokeParams> revoke(list_, "revoke", user);
  revoke.params.setTokenId({token_id.c_str(), token_id.size()});
  plain::Duration::Write(duration, revoke.params.initDuration());
  return revoke.call.Send();
}

Task<void> Bans::Kick(const std::string& user, const std::vector<ActorId>& places) const {
  BanListCall<schema::BanList::KickParams> kick(list_, "kick", user);
  auto out = kick.params.initPlaces(static_cast<unsigned>(places.size()));
  for (unsigned i = 0; i < out.size(); ++i) WriteActor(places[i], out[i]);
  return kick.call.Send();
}

Task<void> Bans::Disconnect(const std::string& user) const {
  return BanListCall<schema::BanList::DisconnectParams>(list_, "disconnect", user).call.Send();
}

}  // namespace troupe
