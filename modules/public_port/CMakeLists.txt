troupe_module(public_port MODULES fetch http permissions
  ROOMS . limits users worker presence socket server)
