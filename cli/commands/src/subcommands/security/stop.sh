#!/bin/sh
# Stops the nodes that the script start has started, and waits until they have ended.
cd "$(dirname "$0")" || exit 1

runs() { grep -qsF "$1/server.properties" "/proc/$(cat "$1/pid" 2>/dev/null)/cmdline"; }

for node in node-*; do
    if runs "$node"; then kill "$(cat "$node/pid")" || exit 1; fi
done
for node in node-*; do
    while runs "$node"; do sleep 0.1; done
    rm -f "$node/pid"
done
echo "all nodes have stopped"
