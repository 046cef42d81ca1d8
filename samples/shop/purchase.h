// PurchaseActor: what the customer sees of one order. Its key is the id of the payment.
#pragma once

#include <cstdint>
#include <string>
#include <utility>

#include "shop.troupe.h"

class PurchaseActor final : public Purchase::Actor {
  Task<void> Open(std::string customer, std::string id, uint64_t cents) override {
    state_ = {std::move(customer), std::move(id), cents, context().Now(), Stage::PAYING};
    co_return;
  }
  Task<void> Mark(Stage stage) override {
    state_.stage = stage;
    co_return;
  }
  // A failed order calls this after its refund, also if the provider has refused that.
  Task<void> Close() override {
    const auto order =
        co_await context().Get<Customer>(state_.customer).DescribeWorkflow(state_.id);
    if (order.getWorkflow().getFailedCompensations() > 0) {
      state_.stage = Stage::OWED;
    } else if (state_.stage != Stage::DECLINED) {
      state_.stage = state_.stage == Stage::PAYING ? Stage::FAILED : Stage::REFUNDED;
    }
  }
  Task<PurchaseState::Value> Look() const override { co_return state_; }
};

// OrderListActor: finds the purchases of one customer. Its key is the customer's name.
class OrderListActor final : public OrderList::Actor {
  Task<OrderList::PageReply> Page(std::string after) const override {
    const troupe::IndexRange<absl::Time> newest{.descending = true, .limit = 10, .after = after};
    const troupe::IndexPage page =
        co_await troupe::Find<Purchase>(context()).ByCustomer(context().key(), newest);
    OrderList::PageReply reply{.orders = {}, .next = page.next};
    for (const std::string& key : page.keys)
      reply.orders.push_back(co_await context().Get<Purchase>(key).Look());
    co_return reply;
  }
};
