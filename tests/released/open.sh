#!/bin/bash
# open.sh WEIR [ARCHIVE...] : starts the binary WEIR on a copy of each archive, and checks that all its data are there.
# Prints a line for each archive, and the totals. README.md describes the archives. PYTHON names a Python with confluent-kafka.
# The kind `services` needs duckdb on the PATH.
here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
weir=$(realpath "$1"); shift
[ $# -gt 0 ] || set -- "$here"/format-*/*.tar.xz
bad=0
# shellcheck disable=SC2054 # The commas are within a value.
settings=(-o http.listener= -o log.retention.ms=-1 -o offsets.retention.minutes=52560000 -o group.initial.rebalance.delay.ms=0
  -o listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT,SASL_PLAINTEXT:SASL_PLAINTEXT
  -o sasl.enabled.mechanisms=SCRAM-SHA-512 -o authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
  -o allow.everyone.if.no.acl.found=true -o super.users=User:ANONYMOUS)
listeners() { echo "listeners=PLAINTEXT://127.0.0.1:$((27091 + $1)),SASL_PLAINTEXT://127.0.0.1:$((27291 + $1))"; }
node() { # node N DIRECTORY: one of the three
  "$weir" serve -o process.roles=broker,controller -o node.id="$1" -o broker.rack="z$1" \
    -o controller.quorum.voters=1@127.0.0.1:27192,2@127.0.0.1:27193,3@127.0.0.1:27194 -o controller.listener.names=CONTROLLER \
    -o "$(listeners "$1"),CONTROLLER://127.0.0.1:$((27191 + $1))" -o log.dirs="$2/data$1" "${settings[@]}" >"$2/log$1" 2>&1 &
  pids+=($!)
}
nodes() { # nodes KIND DIRECTORY: starts what the archive is of
  local mode=()
  pids=()
  [ "$1" != serverless ] || mode=(--mode serverless -o serverless.brokers.min=2 -o default.replication.factor=1)
  if [ "$1" = cluster ]; then for n in 1 2 3; do node $n "$2"; done
  else "$weir" serve "${mode[@]}" -o "$(listeners 1)" -o log.dirs="$2/data" "${settings[@]}" >"$2/log" 2>&1 & pids+=($!); fi
}
# A script that writes new archives sources this one for `nodes`.
[ "${BASH_SOURCE[0]}" = "$0" ] || return 0
for archive in "$@"; do
  name=$(basename "$archive" .tar.xz)
  if [[ $name == *-services || $name == *-history ]]; then
    # Tables name their files by absolute paths.
    work=/tmp/weir-released; rm -rf $work; mkdir $work; tar -C $work -xJf "$archive"
    said=$("$here/${name##*-}.sh" check "$weir" $work "${archive%.tar.xz}.txt" 2>&1) || bad=$((bad + 1))
    echo "$name: $said" | tail -5; rm -rf $work; continue
  fi
  work=$(mktemp -d)
  tar -C "$work" -xJf "$archive"
  nodes "${name##*-}" "$work"
  for _ in $(seq 60); do "$weir" health --bootstrap 127.0.0.1:27092 >/dev/null 2>&1 && break; sleep .25; done
  if ! said=$("${PYTHON:-python3}" "$here/data.py" check 127.0.0.1:27092 "${archive%.tar.xz}.json" 2>&1); then
    bad=$((bad + 1)); grep -h -m3 -E 'ERROR|WARN' "$work"/log*
  elif [[ $archive != *format-1/* ]] && ! "$weir" quota list --bootstrap 127.0.0.1:27092 -o json | grep -q 7654321; then
    bad=$((bad + 1)); said="the quota of alice is gone"
  fi
  echo "$name: $(grep -v "^%[0-9]|" <<<"$said" | tail -5)"
  kill "${pids[@]}" 2>/dev/null; wait "${pids[@]}" 2>/dev/null
  rm -rf "$work"
done
echo "released: $(($# - bad)) passed, $bad failed"
[ "$bad" -eq 0 ]
