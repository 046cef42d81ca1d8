// LoginActor: checks the password of one user, and signs and revokes the tokens for the public
// port.
//
// Anybody may call it, so it is built such that one stranger cannot keep others from signing in:
//
// - The rule in node.cc limits the attempts of each address. That is what stops guessing.
// - A wrong guess has no effect on the name. If it locked the name or made it wait, a stranger
//   could lock its owner out.
// - An address gets only one of the node's few slots for hashing, so the others stay free.
#pragma once

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <memory>
#include <mutex>
#include <set>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "chat.troupe.h"
#include "troupe/actors/who_calls.h"
#include "troupe/public_port/bans.h"
#include "troupe/public_port/users.h"

// The right to compute one hash, which takes a core for a fifth of a second, and 16 MiB.
class HashSlot {
 public:
  // Returns null if all slots of this process are taken, or if `address` has one already.
  static std::shared_ptr<HashSlot> Take(const std::string& address) {
    const std::lock_guard lock(mutex_);
    if (holders_.size() >= kSlots || !holders_.insert(address).second) return nullptr;
    return std::shared_ptr<HashSlot>(new HashSlot(address));
  }
  ~HashSlot() {
    const std::lock_guard lock(mutex_);
    holders_.erase(address_);
  }

 private:
  static constexpr size_t kSlots = 3;
  explicit HashSlot(std::string address) : address_(std::move(address)) {}

  const std::string address_;
  static inline std::mutex mutex_;  // Actors run on several threads.
  static inline std::set<std::string> holders_;
};

class LoginActor final : public Login::Actor {
 public:
  static void Declare(troupe::Declarations& declare) { declare.Uses<troupe::JwtOptions>(); }

 private:
  static constexpr absl::Duration kTokenLife = absl::Hours(24);

  Task<std::string> SignIn(std::string password) override {
    const std::string name(context().key());
    if (!IsName(name)) throw Refused::Error({"A name has 1 to 20 small letters or digits."});
    if (password.size() < 8) throw Refused::Error({"A password has at least 8 characters."});

    if (state_.salt.empty()) state_.salt = NewSalt();
    const std::string hash = co_await HashInTurn(password);
    if (state_.hash.empty()) state_.hash = hash;
    if (CRYPTO_memcmp(hash.data(), state_.hash.data(), hash.size()) != 0)
      throw Refused::Error({"This name has another password."});

    const troupe::User user{.name = name,
                            .claims = {{"jti", context().RandomId()}},
                            .expires = context().Now() + kTokenLife};
    co_return troupe::SignToken(user, context().Use<troupe::JwtOptions>());
  }

  Task<void> SignOut() override {
    const troupe::CallerInfo caller = troupe::WhoCalls(context());
    const auto id = caller.claims.find("jti");
    if (id == caller.claims.end()) throw troupe::Error("the caller's token has no id");
    const absl::Duration valid = kTokenLife + context().Use<troupe::JwtOptions>().leeway;
    co_await troupe::Bans(context()).Revoke(caller.user, id->second, valid);
  }

  // The hash is slow on purpose, so it runs on another thread. The wait for a slot is short,
  // because this actor serves nobody else meanwhile, not even the owner of the name.
  Task<std::string> HashInTurn(std::string password) {
    const std::string address = troupe::WhoCalls(context()).address;
    std::shared_ptr<HashSlot> slot = HashSlot::Take(address);
    for (int tries = 0; slot == nullptr; ++tries) {
      if (tries == 30) throw Refused::Error({"Too many are signing in. Try again."});
      co_await context().Sleep(absl::Milliseconds(100));
      slot = HashSlot::Take(address);
    }
    // The work owns the slot, because it goes on even if the caller has given up.
    auto hash = context().Offload([slot = std::move(slot), password, salt = state_.salt]() mutable {
      const auto held = std::move(slot);
      return Hash(password, salt);
    });
    co_return co_await hash;
  }

  static bool IsName(const std::string& name) {
    return !name.empty() && name.size() <= 20 &&
           name.find_first_not_of("abcdefghijklmnopqrstuvwxyz0123456789") == name.npos;
  }
  static std::string NewSalt() {
    std::string salt(16, '\0');
    if (RAND_bytes(Bytes(salt), 16) != 1) throw troupe::Error("no random bytes for a salt");
    return absl::BytesToHexString(salt);
  }
  // scrypt, with costs that OWASP recommends.
  static std::string Hash(const std::string& password, std::string salt) {
    std::string hash(32, '\0');
    if (EVP_PBE_scrypt(password.data(), password.size(), Bytes(salt), salt.size(),
                       /*N=*/1 << 14, /*r=*/8, /*p=*/5, /*maxmem=*/0, Bytes(hash),
                       hash.size()) != 1) {
      throw troupe::Error("the password cannot be hashed");
    }
    return absl::BytesToHexString(hash);
  }
  static unsigned char* Bytes(std::string& text) {
    return reinterpret_cast<unsigned char*>(text.data());
  }
};
