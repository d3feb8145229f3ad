# shellcheck shell=bash
# The builds of tests/run.

# cargo, for a build that is made once: what makes a second build quick only slows the first.
cargo_once() {
  CARGO_INCREMENTAL="${CARGO_INCREMENTAL:-0}" RUSTC_WRAPPER="${RUSTC_WRAPPER:-$PWD/tests/rustc-wrapper}" cargo "$@"
}

# cargo_for TARGET COMMAND [OPTION...] : cargo for another platform, with the Rust of `rust_for`. It builds in target/cross.
cargo_for() {
  local bin="${cache:?}/rust-$1/bin"
  RUSTC="$bin/rustc" RUSTC_WRAPPER="$PWD/tests/runner/cross-rustc" \
    "$bin/cargo" "$2" --locked --ignore-rust-version --target "$1" --target-dir target/cross "${@:3}"
}

# build_targets OPTION... : builds these targets with the features of the whole workspace, so that no suite builds a crate again.
# With the examples, dependencies get the features that they have in tests.
build_targets() { cargo_once build --workspace --examples "$@" || { fail "the build"; return 1; }; }

# build SUITE... : builds the broker, and the programs that these suites start with.
build() {
  local targets=(--bin weir --bin suites)
  [[ " $* " != *" sim "* ]] || targets+=(--bin sim)
  say "build"
  has cargo make c++ || { fail "the build needs cargo, make and a C++ compiler"; return; }
  build_targets "${targets[@]}"
}

# at_priority NICENESS COMMAND... : runs it in the background, where it gets the processor time that the suites leave.
at_priority() {
  (
    trap - INT
    renice -n "$1" -p "$BASHPID"
    # At this niceness it also yields to the other build.
    [ "$1" -lt 19 ] || chrt --idle --pid 0 "$BASHPID"
    "${@:2}"
  ) >/dev/null 2>&1 &
}

# build_meanwhile SUITE... : starts the longer builds of those that do not come first. Each suite waits for its own, by cargo's lock,
# and reports a failure.
build_meanwhile() {
  shift
  [[ " $* " != *" unit "* ]] || at_priority 15 cargo_once build --workspace --all-targets
  [[ " $* " != *" release "* || -n "${WEIR_BINARY:-}" ]] || at_priority 19 cargo build --release
}

# build_optimised release|dist : sets WEIR_BINARY to the binary of this profile, unless it names one already.
build_optimised() {
  [ -z "${WEIR_BINARY:-}" ] || return 0
  cargo build --profile "$1" || { fail "the build with the profile $1"; return 1; }
  WEIR_BINARY="$PWD/target/$1/weir"
}

# build_released COMMIT FOLDER : builds a commit of the history, once. The binary is FOLDER/target/debug/weir.
build_released() {
  [ ! -x "$2/target/debug/weir" ] || return 0
  mkdir -p "$2" && git archive "$1" | tar -x -C "$2" &&
    cargo build --locked --manifest-path "$2/Cargo.toml" --target-dir "$2/target" --bin weir
}
