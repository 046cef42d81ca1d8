// Checks the code generated for schemas with names that C++ uses already, and for schemas with type
// parameters. The code must compile, classes must be able to derive from it and call it, and it
// must have the defaults of the schema.
#include <gtest/gtest.h>

#include <cerrno>
#include <cmath>

#include "generic.troupe.h"
#include "taken.troupe.h"

namespace {

namespace names = ::taken::std;
using generic::Money;
using generic::Shop;

class MethodsActor final : public names::Methods::Actor {
  using Methods = names::Methods;
  Task<Methods::AssertReply> Assert(names::Value::Value_ value, bool not_eq_) override {
    co_return {value, not_eq_ ? "not" : ""};
  }
  Task<int32_t> Errno(std::string) override { co_return 0; }
  Task<void> Operator(std::string) override { co_return; }
  Task<void> Requires() override { co_return; }
  Task<void> Co_await() override { co_return; }
  Task<void> EOF_() override { co_return; }
  Task<names::Words::Value> Stdin(names::Words::Value words) override { co_return words; }
  Task<names::Holder::Value_> Save_(std::vector<names::Value::Value_>) override { co_return {}; }
  Task<void> Load_() override { co_return; }
  Task<names::Self::Value> Self_(names::Self::Value self) override { co_return self; }
  Task<void> OnActivate_() override { co_return; }
  Task<void> Context() override {
    context().Deactivate();
    co_return;
  }
  Task<Methods::ServerReply> Server() override { co_return {Self(), ""}; }
  Task<names::Defaults::Value> Ref_(names::Defaults::Value value) override { co_return value; }
  Task<void> Done_(names::Errors::Value) override { co_return; }
  Task<void> Stream_(names::Point::Value) override { co_return; }
  Task<void> WithDeadline_() override { co_return; }
  Task<names::Point::Value> Point(names::Point::Value point) override { co_return point; }
  Task<Methods::SeveralReply_> Several(std::string a, std::string b) override { co_return {a, b}; }
  Task<void> Take(Methods::Ref_::Value, Methods::SeveralReply::Value,
                  Methods::SaveParams_::Value) override {
    co_return;
  }
  void Save(names::Words::Builder) const override {}
  void Load(names::Words::Reader) override {}
};

class HeirActor final : public names::Heir::Actor {
  Task<void> Parent() override { co_return; }
  Task<void> Heir() override { co_return; }
};

class ShopActor final : public Shop::Actor {
  Task<Money::Value> Put(Money::Value value) override { co_return value; }
  Task<void> Swap(generic::Option<Money>::Reader in,
                  generic::Map<capnp::Text, Money>::Builder out) override {
    if (in.isSome()) out.initEntries(1)[0].setValue(in.getSome());
    co_return;
  }
  Task<void> Find(std::string, Shop::FindResults::Builder out) override {
    out.initPrice().initSome().setUnits(3);
    co_return;
  }
  Task<uint32_t> Prices(generic::Map<capnp::Text, Money>::Reader of) override {
    co_return of.getEntries().size();
  }
  Task<void> Entry(generic::Map<capnp::Text, capnp::Data>::Entry::Reader,
                   generic::Option<Shop>::Builder out) override {
    out.setSome(Self());
    co_return;
  }
  Task<void> Chain(generic::Chain<capnp::Text>::Reader, generic::Option<>::Reader) override {
    co_return;
  }
  Task<void> Same(capnp::AnyPointer::Reader value, Shop::SameResults<>::Builder out) override {
    out.getValue().set(value);
    co_return;
  }
  Task<Shop::WhoReply> Who(troupe::AnyRef anybody, troupe::AnyRef cell) override {
    co_return {anybody, cell};
  }
  void Save(generic::ShopState::Builder) const override {}
  void Load(generic::ShopState::Reader) override {}
};

TEST(TakenNames, CanBeHostedAndCalled) {
  kj::heap<MethodsActor>();
  kj::heap<HeirActor>();
  kj::EventLoop loop;
  kj::WaitScope scope(loop);
  const names::Methods::Ref ref;
  EXPECT_ANY_THROW(ref.Assert({}).Wait(scope));
  EXPECT_ANY_THROW(ref.Operator().Wait(scope));
  EXPECT_ANY_THROW(ref.Stdin({}).Wait(scope));
  EXPECT_ANY_THROW(ref.Ref_({}).Wait(scope));
  EXPECT_ANY_THROW(names::Ref_::Ref().Actor_({}, {}).Wait(scope));
  names::Writer_::Writer writer{names::Writer_::Ref()};
  EXPECT_NO_THROW(writer.Write("").Wait(scope));
  EXPECT_ANY_THROW(writer.Done().Wait(scope));
  EXPECT_EQ(static_cast<uint16_t>(names::Kind::ENOENT_), 3);
  EXPECT_EQ(names::FIRST->getAt(), 3);
}

TEST(GenericTypes, CanBeHostedAndCalled) {
  kj::heap<ShopActor>();
  kj::EventLoop loop;
  kj::WaitScope scope(loop);
  const Shop::Ref ref;
  EXPECT_ANY_THROW(ref.Put({}).Wait(scope));
  EXPECT_ANY_THROW(ref.Find("").Wait(scope));
  EXPECT_ANY_THROW(ref.Prices({}).Wait(scope));
  EXPECT_ANY_THROW(ref.Who(ref, ref).Wait(scope));
  EXPECT_ANY_THROW(ref.SameWith([](auto params) { params.getValue().clear(); }).Wait(scope));
}

// A value made in C++ must equal one that is read from an empty message.
TEST(Defaults, AreThoseOfTheSchema) {
  names::Defaults::Value made;
  auto read = names::Defaults::Value::Read(names::Defaults::Reader());
  EXPECT_EQ(made.data, std::string("\0\xff", 2));
  EXPECT_EQ(made.text, std::string("a\0b", 3));
  EXPECT_EQ(made.point.value, 7);
  EXPECT_EQ(made.point.errno_, "set");
  EXPECT_TRUE(std::isnan(made.no) && std::isnan(read.no));
  made.no = read.no = 0;
  EXPECT_EQ(made, read);
  EXPECT_EQ(names::Words::Value(), names::Words::Value::Read(names::Words::Reader()));
  EXPECT_EQ(names::Unions::Value(), names::Unions::Value::Read(names::Unions::Reader()));
  EXPECT_EQ(names::Unions::Value().read(), "first");
}

}  // namespace
