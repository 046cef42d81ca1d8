# shellcheck shell=bash
# The part of ./dev that installs and runs the linters. It uses the functions and variables of ./dev.
: "${root:?}" "${clang:?}" "${build_packages:?}"

# Installs what lint.py and its test run.
need_linters() {
  local out=$root/build/lint lock=$root/tools/lint/package-lock.json
  need git python3 flake8 mypy shellcheck "clang-$clang" "clang-tidy-$clang"
  command -v npm >/dev/null || need nodejs npm
  ! cmp -s "$lock" "$out/node_modules/.installed" || return 0
  say "installing eslint and tsc into build/lint"
  mkdir -p "$out"
  cp "$root/tools/lint/package.json" "$lock" "$out"
  quietly npm ci --prefix "$out" --ignore-scripts --no-audit --no-fund ||
    die "could not install eslint and tsc"
  cp "$lock" "$out/node_modules/.installed"
}

# lint [ARGUMENT...]: takes the arguments of lint.py.
lint() {
  # shellcheck disable=SC2086
  need $build_packages
  need_linters
  (cd "$root" && python3 -B tools/lint/lint.py --clang "$clang" "$@")
}
