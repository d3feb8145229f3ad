#!/bin/sh
# Stops the nodes that the script start has started, and waits until they have ended.
cd "$(dirname "$0")" || exit 1

# macOS has no /proc, and a container may have no ps.
command_of() { cat "/proc/$1/cmdline" || ps -ww -o args= -p "$1"; }
runs() { command_of "$(cat "$1/pid" 2>/dev/null)" 2>/dev/null | grep -qF "$1/server.properties"; }

for node in node-*; do
    if runs "$node"; then kill "$(cat "$node/pid")" || exit 1; fi
done
for node in node-*; do
    while runs "$node"; do sleep 0.1; done
    rm -f "$node/pid"
done
echo "all nodes have stopped"
