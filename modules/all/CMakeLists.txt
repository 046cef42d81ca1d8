troupe_module(all MODULES dashboard disk fetch http json metrics ops patterns permissions
  presence public_port queries reminders state_map transactions watches workflows)
target_link_options(troupe_all INTERFACE -Wl,--undefined=troupe_all_modules)
