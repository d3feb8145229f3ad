# shellcheck shell=bash
# The suites of tests/run: what each needs, and how it starts. tests/README.md tells what each proves.

: "${cache:?}"
declare -A runners needs wants

# suite NAME RUNNER [NEEDS [WANTS]] : declares a suite with the parts that it needs, and those without which it runs in part. The
# runner gets the name, and the argument if there is one. A NAME with an argument declares other parts for that argument.
# shellcheck disable=SC2034 # tests/run reads these tables.
suite() { runners[$1]=$2 needs[$1]=${3:-} wants[$1]=${4:-}; }

# The variants of fault suites, with the variable that selects each. A variant is the first word of a suite's argument.
declare -A variants
for varied in cluster network powercut disks; do variants[$varied:bucket]=WEIR_TESTS_WITH_BUCKET=on; done
for varied in cluster network crossings clients-cluster drills; do
  variants[$varied:relay]=WEIR_TESTS_RELAY=on variants[$varied:switched]=WEIR_TESTS_RELAY=random
done

# start_suite NAME[:VARIANT[,ARGUMENT] | :ARGUMENT]
start_suite() {
  local name=${1%%:*} variable=${variants[${1%%,*}]:-} argument variant=
  argument=${1#"$name"}
  if [ -n "$variable" ]; then
    local -x "$variable"
    variant=${argument%%,*}
    argument=${argument#"$variant"}
  fi
  "${runners[$name]}" "$name" ${argument:+"${argument:1}"}
}

# run_rust NAME [ARGUMENT...] : a suite of tests/src/bin/suites.
run_rust() { counted "$1" target/debug/suites "$@"; }

# run_pytest NAME FOLDER TEXT [OPTION...] : the tests of tests/FOLDER whose names contain the text.
run_pytest() {
  local packages=$2
  [[ "$2" != examples && "$2" != soak ]] || packages=deliveries
  [ "$2" != transactions ] || packages=relay
  PYTHONPATH="$cache/$packages" PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 \
    counted "$1" python3 -m pytest -qq --tb=short -p no:cacheprovider -k "$3" "${@:4}" "tests/$2"
}

suite unit run_unit "" "java"
run_unit() {
  build_targets --all-targets || return
  # Tests the same cases in every run; set another seed or PROPTEST_CASES to test more.
  PROPTEST_RNG_SEED="${PROPTEST_RNG_SEED:-1}" counted unit cargo_once test --workspace --no-fail-fast
}

suite sim run_sim
run_sim() { counted sim target/debug/sim; }

suite hostile run_rust
suite chaos run_rust
suite serverless run_rust
suite elections run_rust
suite bucket run_rust "" seaweedfs
suite powercut run_rust root
suite disks run_rust root
suite schemas run_rust schemas
suite applications run_rust applications
suite migration run_rust "applications flink python"

suite cluster run_faults "" java
suite network run_faults root
# run_faults NAME [FAULTS] : a long run has 100 plain records a second.
run_faults() { run_rust "$1" ${2:+"$2" "${WEIR_TESTS_SEED:-$RANDOM}" 100}; }

suite crossings run_crossings
# run_crossings NAME [MINUTES[:SEED] | OPERATION,...] : named operations get one round, on one node unless a variant needs three.
run_crossings() {
  local length seed options
  IFS=: read -r length seed <<<"${2:-}"
  options=(${length:+"$length"})
  [[ "$length" != [a-z]* ]] || options=(0 --only "$length" --nodes 1 --mode fixed)
  counted crossings with_backtrace target/debug/suites crossings "${options[@]}" ${seed:+--seed "$seed"}
}

# with_backtrace PROGRAM [ARGUMENT...] : after a crash, keeps the core dump and prints the stack of the faulting thread.
# The program cannot print it itself: the threads of librdkafka block all signals, so no handler runs on them.
with_backtrace() {
  local status core
  (ulimit -Sc hard && exec "$@")
  status=$?
  for core in core core.[0-9]*; do
    [[ "$status" -gt 128 && -f "$core" ]] || continue
    mv "$core" "$cache/$core"
    echo "Error: $1 has crashed, and left $cache/$core"
    gdb -batch -ex backtrace "$1" "$cache/$core" 2>&1 | grep -E '^#|^Program terminated|not found'
  done
  return "$status"
}

suite clients run_clients "java applications" "python quix node go"
suite clients:confluent-rust run_clients "java rust"
# run_clients NAME [DRIVER]
run_clients() {
  run_rust "$@"
  [ $# -eq 1 ] || return 0
  counted clients-secured target/debug/suites clients --secured matrix sasl go-logins go-iam
  run_frameworks frameworks small
}

suite clients-cluster run_clients_at java "python quix node go"
suite clients-serverless run_clients_at java "python quix node go"
suite clients-cluster:confluent-rust run_clients_at "java rust"
suite clients-serverless:confluent-rust run_clients_at "java rust"
suite clients-secured run_clients_at java "python node go iam"
run_clients_at() { counted "$1" target/debug/suites clients "--${1#clients-}" "${@:2}"; }

suite clients-record run_clients_record "java python quix node go rust"
# run_clients_record NAME [KIND_OR_DRIVER,...]
run_clients_record() {
  local words
  IFS=, read -ra words <<<"${2:-}"
  run_rust "$1" "${words[@]}"
}

suite frameworks run_frameworks "applications flink spark"
suite frameworks:flink run_frameworks "applications flink"
suite frameworks:spark run_frameworks "applications spark"
for framework in small streams connect mirror-maker; do suite "frameworks:$framework" run_frameworks applications; done
run_frameworks() { counted "$1" target/debug/suites applications --frameworks "${@:2}"; }

suite manual run_manual shell "java deliveries"
run_manual() { PATH="$cache/deliveries/duckdb_cli:$PATH" run_rust "$@"; }

suite examples run_examples "examples deliveries"
run_examples() { run_pytest examples examples "${2:-}" -m "not further"; }

suite fixtures run_fixtures "fixtures deliveries"
run_fixtures() { run_pytest fixtures examples "${2:-}" -m further; }

# The queries need the DuckDB of the deliveries.
suite console run_console "console deliveries" "chromium java"
run_console() {
  local options=()
  has chromium || options=(--ignore tests/console/test_browser.py)
  has chromium java || options+=(--ignore tests/console/test_tasks_groups.py)
  run_pytest console console "${2:-}" "${options[@]}"
}

suite glue run_glue glue
run_glue() { run_pytest glue glue "${2:-}"; }

suite deliveries run_deliveries deliveries seaweedfs
run_deliveries() { run_pytest deliveries deliveries "${2:-}"; }

suite clouds run_clouds "deliveries clouds"
run_clouds() {
  PYTHONPATH="$cache/deliveries:$cache/clouds" PYTEST_DISABLE_PLUGIN_AUTOLOAD=1 \
    counted clouds tests/clouds/offline python3 -m pytest -qq --tb=short -p no:cacheprovider -k "${2:-}" tests/clouds
}

suite engines run_engines "deliveries seaweedfs engines"
run_engines() { run_pytest engines deliveries "${2:-}" -m engines; }

suite debezium run_debezium "deliveries seaweedfs spark_sql postgres debezium"
run_debezium() { run_pytest debezium deliveries "${2:-}" -m debezium; }

suite links run_links "links java"
run_links() { run_pytest links links "${2:-}"; }

suite links-long run_long "links java old_kafka"
suite drills-long run_long drills
run_long() { run_pytest "$1" "${1%-long}" "${2:-}" -m long --capture=no; }

suite drills run_drills drills faketime
run_drills() {
  if [ -n "${WEIR_TESTS_RELAY:-}" ]; then
    run_pytest drills drills "${2:-test_drills.py}"
  else
    # The drills mostly wait, so three files run at a time.
    run_pytest drills drills "${2:-}" -p xdist.plugin -n 3 --dist loadfile
  fi
}

suite relay run_relay "relay java"
run_relay() { run_pytest relay relay "${2:-}" -p xdist.plugin -n 2 --dist loadfile; }

suite maintenance run_maintenance "maintenance relay python node"
run_maintenance() { PYTHONPATH="tests:$cache/relay" counted maintenance python3 tests/maintenance/suite.py "${@:2}"; }

suite transactions run_transactions "relay java go node"
# The tests mostly wait for the timeouts of clients.
run_transactions() { run_pytest transactions transactions "${2:-}" -p xdist.plugin -n 3; }

suite soak run_soak deliveries
# run_soak NAME [MINUTES]
run_soak() {
  local -x WEIR_BINARY="${WEIR_BINARY:-}"
  build_optimised release && SOAK_MINUTES="${2:-60}" run_pytest soak soak "" --capture=no
}

suite release run_release "java applications schemas deliveries valgrind" "python quix node go seaweedfs"
# The binary of the README's first command. Optimisation has changed a result before, and takes the assertions away.
run_release() {
  local -x WEIR_BINARY="${WEIR_BINARY:-}"
  build_optimised release || return
  say "release: instructions"
  run_rust instructions
  say "release: clients"
  run_clients clients
  say "release: schemas and deliveries"
  begin release-deliveries run_pytest deliveries deliveries "test_columns.py or test_commands.py or test_source.py" \
    -m "not debug_build and not engines and not debezium"
  run_rust schemas
  finish release-deliveries
}

suite instructions run_instructions valgrind
run_instructions() {
  local -x WEIR_BINARY="${WEIR_BINARY:-}"
  build_optimised release && run_rust "$@"
}

suite container run_container "docker testcontainers python"
# The size of the image and the time of its start are those of the binary that users get.
run_container() {
  local -x WEIR_BINARY="${WEIR_BINARY:-}"
  build_optimised dist && run_rust container
}

suite image run_image "image seaweedfs"
run_image() { counted image python3 tests/kubernetes/image.py; }

suite chart run_chart helm
run_chart() { counted chart python3 tests/kubernetes/chart.py; }

suite kubernetes run_kubernetes "helm kubernetes python seaweedfs"
run_kubernetes() { counted kubernetes "$cache/python/bin/python" tests/kubernetes/suite.py "${@:2}"; }

suite package run_package "root dpkg"
run_package() { counted package tests/package/run; }

suite artifacts run_artifacts "buildah helm"
run_artifacts() { PATH="$cache/kubernetes/bin:$PATH" counted artifacts tests/package/artifacts; }

suite arm run_arm arm
run_arm() { counted arm tests/arm/run "${@:2}"; }

suite macos run_macos macos
run_macos() { counted macos check_for_macos; }

# The binary depends on every crate of the product. Tests and examples need Linux.
check_for_macos() {
  local target=aarch64-apple-darwin without_c
  # A type check needs no C library, and building one would need Apple's SDK. A table with a package's `links` name replaces its
  # build script. The names of AWS-LC change with its version.
  mapfile -t without_c < <(cargo metadata --locked --format-version 1 |
    jq -r --arg target "$target" --arg cfg '["universal", "aws_lc_has_native_private_seed"]' \
      '.packages[].links | values | select(test("^(zstd|aws_lc)")) | "--config=target.\($target).\(.).rustc-cfg=\($cfg)"')
  PATH="$cache/rust-macos/bin:$PATH" cargo check --locked --ignore-rust-version --keep-going --target "$target" \
    --target-dir target/macos "${without_c[@]}" && echo "macos: 1 passed, 0 failed"
}

suite portable run_portable "${needs[clients]}" "${wants[clients]}"
run_portable() {
  local -x WEIR_BINARY="$PWD/target/portable/debug/weir"
  # It shares the dependencies of the usual build, but has its own folder for programs.
  CARGO_BUILD_BUILD_DIR="$PWD/target" build_targets --bin weir --features weir/portable --target-dir target/portable || return
  say "portable: clients"
  run_clients clients
  say "portable: chaos"
  run_rust chaos
}

suite bench run_bench "" applications
run_bench() { counted bench tests/bench/run; }

suite bench-long run_bench_long "" "applications seaweedfs"
run_bench_long() { counted bench tests/bench/run --release all; }

# It reads a table with the DuckDB of the deliveries.
suite released run_released "archives python deliveries"
run_released() {
  PATH="$cache/deliveries/duckdb_cli:$PATH" PYTHON="$cache/python/bin/python" \
    counted released tests/released/open.sh "${WEIR_BINARY:-target/debug/weir}"
}

suite upgrade run_upgrade
# run_upgrade NAME [BINARY] : without a binary of the previous release, builds it from the history.
run_upgrade() {
  local previous=714546a6
  local source="$cache/released-$previous"
  if [ $# -eq 1 ]; then
    git cat-file -e "$previous^{commit}" 2>/dev/null || { skip "upgrade needs commit $previous in the history"; return; }
    build_released "$previous" "$source" || { fail "building $previous"; return; }
  fi
  run_rust upgrade "$(realpath "${2:-$source/target/debug/weir}")"
}
