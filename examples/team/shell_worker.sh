#!/bin/sh
# A worker made of commands. $WAGGLE_AGENT is its name.
set -eu
here=$(dirname "$0")

if [ "${1:-}" = task ]; then
    if [ "$WAGGLE_TASK" = readme.1 ] && [ -z "$WAGGLE_CHECKPOINT" ]; then
        waggle claim renew "$WAGGLE_CLAIM" --checkpoint 'read the file' >/dev/null
        waggle message send lead "I hang in $WAGGLE_TASK" >/dev/null
        exec sleep 600
    fi
    file="src/${WAGGLE_TASK%.*}.txt"
    answer=$("$PYTHON" "$here/model.py" "$WAGGLE_TASK")
    waggle state incr cost 0.03 >/dev/null
    waggle claim run --path "$file" --wait 1m -- sh "$here/edit.sh" "$file" "$answer"
    waggle message send lead "finished $WAGGLE_TASK" >/dev/null
    echo "$answer"
    exit
fi

waggle agent describe --role writer --capabilities shell
until [ -n "$(waggle message receive 2>/dev/null)" ]; do # the only message is "stop"
    waggle task run --as "$WAGGLE_AGENT" --can shell --workers 2 --wait 300ms --keep-output \
        -- sh "$0" task >/dev/null || :
done
