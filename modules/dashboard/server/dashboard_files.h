// The files of the dashboard's web page. They are compiled into the program: CMake generates a
// source file from the folder modules/dashboard/page (modules/dashboard/embed_files.cmake).
#pragma once

#include <span>
#include <string_view>

namespace troupe {

struct DashboardFile {
  std::string_view name;  // Such as "dashboard.js".
  std::string_view text;
};

std::span<const DashboardFile> DashboardFiles();

}  // namespace troupe
