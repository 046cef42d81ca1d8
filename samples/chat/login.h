// LoginActor: checks the password of one user, and signs the token that the public port asks for.
#pragma once

#include <openssl/crypto.h>
#include <openssl/evp.h>
#include <openssl/rand.h>

#include <atomic>
#include <string>
#include <utility>

#include "absl/strings/escaping.h"
#include "chat.troupe.h"
#include "troupe/public_port/users.h"

class LoginActor final : public Login::Actor {
 public:
  static void Declare(troupe::Declarations& declare) { declare.Uses<troupe::JwtOptions>(); }

 private:
  Task<std::string> SignIn(std::string password) override {
    const std::string name(context().key());
    if (!IsName(name)) throw Refused::Error({"A name has 1 to 20 small letters or digits."});
    if (password.size() < 8) throw Refused::Error({"A password has at least 8 characters."});

    if (state_.salt.empty()) state_.salt = NewSalt();
    const std::string hash = co_await HashInTurn(password);
    if (state_.hash.empty()) state_.hash = hash;
    if (CRYPTO_memcmp(hash.data(), state_.hash.data(), hash.size()) != 0) {
      co_await context().Sleep(absl::Seconds(2));  // The next guess at this name waits, too.
      throw Refused::Error({"This name has another password."});
    }

    const troupe::User user{.name = name, .expires = context().Now() + absl::Hours(24)};
    co_return troupe::SignToken(user, context().Use<troupe::JwtOptions>());
  }

  struct Hashing {
    ~Hashing() { --hashing_; }
  };
  // The hash is slow on purpose, so it runs on another thread, and a node makes two at a time.
  Task<std::string> HashInTurn(std::string password) {
    for (int tries = 0; ++hashing_ > 2; ++tries) {
      --hashing_;
      if (tries == 20) throw Refused::Error({"Too many are signing in. Try again."});
      co_await context().Sleep(absl::Milliseconds(250));
    }
    const Hashing counted;
    auto hash = context().Offload([password, salt = state_.salt] { return Hash(password, salt); });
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

  static inline std::atomic<int> hashing_ = 0;
};
