# Writes the C++ source OUT, whose function DashboardFiles() returns the files FILES with their
# contents (server/dashboard_files.h).
#
#   cmake -D OUT=x.cc -D "FILES=a.html b.js" -P embed_files.cmake
separate_arguments(FILES)
set(code "#include \"troupe/dashboard/server/dashboard_files.h\"\n\nnamespace troupe {\nnamespace {\n\n")
string(APPEND code "constexpr DashboardFile kFiles[] = {\n")
foreach(file ${FILES})
  get_filename_component(name ${file} NAME)
  file(READ ${file} text)
  string(APPEND code "{\"${name}\", R\"~embedded~(${text})~embedded~\"},\n")
endforeach()
string(APPEND code "};\n\n}  // namespace\n\n")
string(APPEND code "std::span<const DashboardFile> DashboardFiles() { return kFiles; }\n\n}  // namespace troupe\n")
file(WRITE ${OUT} "${code}")
