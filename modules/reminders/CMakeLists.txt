troupe_module(reminders ROOMS . calendar table)
