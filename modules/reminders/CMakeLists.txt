troupe_module(reminders ROOMS . table)
