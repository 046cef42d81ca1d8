find_library(CSV_LIBRARY csv REQUIRED)
find_path(CSV_INCLUDE_DIR csv.h REQUIRED)
troupe_module(import MODULES http DEPENDS ${CSV_LIBRARY} MODULE_HEADERS row_file.h)
target_include_directories(troupe_import SYSTEM PRIVATE ${CSV_INCLUDE_DIR})
