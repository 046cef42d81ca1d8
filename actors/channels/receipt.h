// What a receipt (ReplyNote in notes.h) says about its call.
#pragma once

namespace troupe {

// Its metadata has this key if the called actor lacks the method, or the caller the right.
inline constexpr char kReceiptOfRefusal[] = "troupe-refused";

}  // namespace troupe
