#!/bin/sh
# Starts the nodes of this folder in the background, and waits until they serve. Each logs to weir.log in its folder.
# Arguments, such as --restore, go to `weir serve`, for this start only. So serverless mode belongs in the files: add
# serverless.enable=true to each server.properties, and with several nodes the same serverless.process.dir.
cd "$(dirname "$0")" || exit 1
weir=@WEIR@
[ -x "$weir" ] || weir=weir

# This script waits for a line of weir::serve, which no filter may hide.
if [ -n "$WEIR_LOG" ]; then WEIR_LOG=$WEIR_LOG,weir::serve=info; else unset WEIR_LOG; fi

# macOS has no /proc, and a container may have no ps.
command_of() { cat "/proc/$1/cmdline" || ps -ww -o args= -p "$1"; }
runs() { command_of "$(cat "$1/pid" 2>/dev/null)" 2>/dev/null | grep -qF "$1/server.properties"; }

for node in node-*; do
    runs "$node" && continue
    [ ! -e "$node/weir.log" ] || mv "$node/weir.log" "$node/weir.log.1"
    nohup "$weir" serve --config "$node/server.properties" "$@" >"$node/weir.log" 2>&1 </dev/null &
    echo $! >"$node/pid"
done

for tenth in $(seq 600); do
    sleep 0.1
    waiting=
    for node in node-*; do
        grep -qs 'weir is up' "$node/weir.log" && continue
        waiting=$node
        if [ "$tenth" -gt 10 ] && ! runs "$node"; then
            echo "$node has ended; $PWD/stop stops the others" >&2
            tail -n 5 "$node/weir.log" >&2
            exit 1
        fi
    done
    [ -z "$waiting" ] && echo "all nodes serve; $PWD/stop stops them" && exit 0
done
echo "$waiting does not serve yet: see $PWD/$waiting/weir.log" >&2
exit 1
