#include "run_messages.h"

namespace troupe {
namespace {

// Each byte of kSpecialBytes is sent as a backslash and the letter at the same index.
constexpr std::string_view kSpecialBytes("\\\t\n\r\0", 5);
constexpr std::string_view kSpecialLetters = "\\tnr0";

}  // namespace

KeeperMessage KeeperMessage::Decode(std::string_view line) {
  while (line.ends_with('\n') || line.ends_with('\r')) line.remove_suffix(1);
  KeeperMessage message;
  std::string* text = &message.kind;
  for (size_t i = 0; i < line.size(); ++i) {
    if (line[i] == '\t') {
      text = &message.fields.emplace_back();
    } else if (line[i] == '\\' && i + 1 < line.size()) {
      const size_t special = kSpecialLetters.find(line[++i]);
      *text += special == line.npos ? line[i] : kSpecialBytes[special];
    } else {
      *text += line[i];
    }
  }
  return message;
}

std::string KeeperMessage::Encode() const {
  std::string line = kind;
  for (const std::string& text : fields) {
    line += '\t';
    for (const char byte : text) {
      const size_t special = kSpecialBytes.find(byte);
      if (special != line.npos) line += '\\';
      line += special == line.npos ? byte : kSpecialLetters[special];
    }
  }
  line += '\n';
  return line;
}

}  // namespace troupe
