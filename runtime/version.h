// kVersion: the version of troupe, as in Semantic Versioning. CMakeLists.txt reads it from here.
#pragma once

namespace troupe {

inline constexpr char kVersion[] = "1.0.0-rc.2";

}  // namespace troupe
