# shellcheck shell=bash
# The output of tests/run, and its sum of passed, failed and skipped tests.

: "${cache:?}"
passed=0 failed=0 skipped=0
# The files of this run alone.
state=$(mktemp -d)
trap 'rm -rf "$state"' EXIT
# The end of the run repeats these.
failures="$state/failures"

say() { printf '\n== %s (%d:%02d)\n' "$*" $((SECONDS / 60)) $((SECONDS % 60)); }

# Counts a failure that no suite has counted.
fail() { echo "FAILED: $*" | tee -a "$failures"; failed=$((failed + 1)); }

# Counts a part that cannot run here, and that no install step could make run.
leave_out() { echo "skipped: $*"; skipped=$((skipped + 1)); }

# Counts a part that lacks a tool. In CI that is a failure.
skip() { if [ "${CI:-}" = true ]; then fail "$*"; else leave_out "$*"; fi; }

# sum_of WORD LOG : the sum of the numbers before this word in the totals lines: cargo test's own, and `NAME: N passed, N failed`.
sum_of() {
  grep -aE '^(test result: |[a-z-]+: [0-9]+ passed)' "$2" | grep -aoE "[0-9]+ $1" | awk '{ sum += $1 } END { print sum + 0 }'
}

# counted NAME COMMAND... : runs it, shows its output and adds its totals. A failing exit status counts as one failure if no other
# was counted. The status 77 says that it cannot run on this machine.
counted() {
  # `start_suite` sets the variant, such as `:relay`.
  local name=$1${variant:-} status bad
  local log="$cache/${name/:/-}.log"
  shift
  "$@" 2>&1 | tee "$log"
  status=${PIPESTATUS[0]}
  bad=$(sum_of failed "$log")
  passed=$((passed + $(sum_of passed "$log"))) failed=$((failed + bad))
  [ "$status" -ne 0 ] || return 0
  { grep -aE '^test .* FAILED$' "$log"; grep -aE -A10 'BROKEN|^FAILED|^DIFFERENT|^STALE|^Error: |panicked at' "$log"; } |
    cut -c1-300 | head -n 60 | sed "s/^/$name | /" >>"$failures"
  if [[ "$status" -eq 77 && "$name" =~ ^(powercut|disks|network|package) ]]; then
    leave_out "$name cannot run here: it says why above"
  elif [ "$status" -eq 77 ]; then
    skip "$name cannot run here: it says why above"
  elif [ "$bad" -eq 0 ]; then
    fail "$name ended with status $status"
  fi
}

# begin NAME COMMAND... : runs it in the background. `finish NAME` waits for it, shows its output and adds its totals.
declare -A begun
# shellcheck disable=SC2030 # The subshell has sums of its own.
begin() {
  local name=$1 file="$state/${1//\//-}"
  shift
  (
    # Ctrl-C ends this part as well.
    trap - INT
    passed=0 failed=0 skipped=0
    "$@"
    echo "$passed $failed $skipped" >"$file.sums"
  ) >"$file.output" 2>&1 &
  begun[$name]=$!
}

# shellcheck disable=SC2031
finish() {
  local file="$state/${1//\//-}" good=0 bad=0 left_out=0
  wait "${begun[$1]}"
  cat "$file.output"
  read -r good bad left_out <"$file.sums" || fail "$1 did not run to its end"
  passed=$((passed + good)) failed=$((failed + bad)) skipped=$((skipped + left_out))
}

report() {
  if [ "$failed" -gt 0 ]; then
    say "failures"
    cat "$failures"
  fi
  say "all suites"
  echo "$passed passed, $failed failed, $skipped skipped"
  [ "$failed" -eq 0 ]
}
