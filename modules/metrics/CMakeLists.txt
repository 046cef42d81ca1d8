troupe_module(metrics
  HEADERS metrics.h
  MODULE_HEADERS metrics_text.h)
