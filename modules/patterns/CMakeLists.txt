troupe_module(patterns MODULES reminders ROOMS . objects children topics)
