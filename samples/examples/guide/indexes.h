// The example of docs/guide/indexes.md and inspect.md: a restaurant lists its open meals.
#pragma once

#include "guide.troupe.h"

class MealActor final : public Meal::Actor {
  Task<void> Order(std::string restaurant, uint32_t cents) override {
    state_ = {restaurant, MealStatus::OPEN, context().Now(), cents};
    co_return;
  }
  Task<void> Deliver() override {
    state_.status = MealStatus::DELIVERED;
    co_return;
  }
};

class RestaurantActor final : public Restaurant::Actor {
  Task<Restaurant::OpenMealsReply> OpenMeals(std::string after) const override {
    const troupe::IndexRange<absl::Time> newest{.descending = true, .limit = 20, .after = after};
    const troupe::IndexPage page = co_await troupe::Find<Meal>(context()).ByRestaurantAndStatus(
        context().key(), MealStatus::OPEN, newest);
    co_return {page.keys, page.next};
  }
};
