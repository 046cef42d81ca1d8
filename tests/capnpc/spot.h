// Classes for the structs of edit.capnp that have $Troupe.cppClass.
#pragma once

#include <cstdint>
#include <string>

namespace edits {

struct Spot {
  static Spot Read(auto in) { return {in.getX(), in.getY()}; }
  void Write(auto out) const {
    out.setX(x);
    out.setY(y);
  }
  friend bool operator==(const Spot&, const Spot&) = default;

  int32_t x = 0;
  double y = 0;
};

struct Words {
  static Words Read(auto in) { return {in.getText()}; }
  void Write(auto out) const { out.setText(text); }
  friend bool operator==(const Words&, const Words&) = default;

  std::string text;
};

}  // namespace edits
