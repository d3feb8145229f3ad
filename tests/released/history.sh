#!/bin/bash
# history.sh write|check WEIR FOLDER [EXPECTED]: what a node stores from disk format 4 on: the stop checkpoint of many logs, a day of backups with a
# deleted topic, a mirror with delete files, and the claims of `weir apply`. Arguments and ports are those of services.sh.
mode=$1 weir=$(realpath "$2") work=$3 expected=$4
export WEIR_BOOTSTRAP=127.0.0.1:27092
trap 'kill $pid 2>/dev/null; wait' EXIT
fail() { grep -h -m3 ERROR "$work/node.log"; echo "$*"; exit 1; }
w() { timeout 60 "$weir" "$@"; }
eventually() { for _ in $(seq 120); do "$@" && return; sleep .5; done; return 1; }
answers() { w topic list >/dev/null 2>&1; }
records() { echo "$1 $(w consume "$1" --from earliest -e --format '%p %o %T %k %s\n' | sort | sha256sum)"; }
rows() { # The live rows of the mirror, by the summary of its newest snapshot.
  curl -sS --noproxy '*' -m 20 127.0.0.1:27380/iceberg/v1/namespaces/weir/tables/accounts | "${PYTHON:-python3}" -c 'import json, sys
table = json.load(sys.stdin)["metadata"]
summary = next(s["summary"] for s in table["snapshots"] if s["snapshot-id"] == table["current-snapshot-id"])
print(int(summary["total-records"]) - int(summary.get("total-position-deletes", 0)))' 2>/dev/null; }
has_rows() { [ "$(rows)" = "$1" ]; }
accounts() { for key in $(seq "$1" "$2"); do w produce accounts -k "$key" -v "{\"balance\":$3}"; done; }
is_removed() { ! compgen -G "$work/data/passing-*" >/dev/null; }
declare_topics() { { echo "set: shop"; echo "topics:"; printf '  - name: %s\n' "$@"; } >"$work/shop.yaml"; }

mkdir -p "$work"
"$weir" serve -o listeners=PLAINTEXT://$WEIR_BOOTSTRAP -o http.listener= -o web.listener=127.0.0.1:27380 -o log.dirs="$work/data" -o bucket.url="$work/bucket" \
  -o log.segment.delete.delay.ms=100 -o log.retention.ms=-1 -o bucket.backup.retention.ms=3153600000000 -o bucket.backup.all.topics=true >>"$work/node.log" 2>&1 &
pid=$!
eventually answers || fail "the node does not answer"

if [ "$mode" = write ]; then
  {
    # The feature level of the stop checkpoint needs 10,000 partitions once.
    w topic create passing --partitions 10000; sleep 20; w topic delete passing --purge --yes; eventually is_removed
    w topic create many --partitions 300; seq -f '%g:value' 3000 | w produce many --key-separator :
    w topic create gone; seq 100 | w produce gone
    declare_topics kept pruned; w apply "$work/shop.yaml"
    w topic create accounts; accounts 1 20 1; w delivery create accounts --table --upsert --interval 1s --wait 0s
    eventually has_rows 20 || fail "rows of the mirror: $(rows)"
    accounts 1 3 2; w produce accounts -k 20 --tombstone; eventually has_rows 19 || fail "rows of the mirror: $(rows)"
    w backup create
  } >&2
  records many; records gone; w topic delete gone --purge --yes >&2
  kill $pid; wait $pid; rm "$work"/{node.log,shop.yaml}; [ -e "$work/data/stop-checkpoint" ] || { echo "no stop checkpoint" >&2; exit 1; }
  exit
fi

restores() { w topic restore gone </dev/null >/dev/null 2>&1; }
eventually restores || fail "the deleted topic does not come back: $(w topic restore gone </dev/null 2>&1)"
same() { [ "$({ records many; records gone; } 2>&1)" = "$(cat "$expected")" ]; }
eventually same || fail "the records differ"
eventually has_rows 19 || fail "the mirror has $(rows) rows, not 19"
accounts 18 21 3; eventually has_rows 21 || fail "after two updates and two new keys the mirror has $(rows) rows, not 21"
declare_topics kept; w apply "$work/shop.yaml" --prune --yes >/dev/null
[ "$(w topic list | grep -oE '^(kept|pruned)\b')" = kept ] || fail "apply does not prune what its set has created"
echo OK
