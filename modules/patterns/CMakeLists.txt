troupe_module(patterns MODULES metrics reminders ROOMS . objects children topics)
