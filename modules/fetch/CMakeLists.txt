troupe_module(fetch DEPENDS CapnProto::kj-http PACKAGES kj-http)
