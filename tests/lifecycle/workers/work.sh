#!/bin/sh
# The command of `task run` for ../table_test.py.    usage: work.sh PROGRAM

await() {
    for _ in $(seq 3000); do
        [ -e "$1" ] && return
        sleep 0.02
    done
}

succeed() {
    await go
    touch finished
    echo 7
}

text_after() {
    echo "$input" | sed 's/.*'"$1"'"\([^"]*\)".*/\1/'
}

input=$(cat)
title=$(text_after '"title":')
if [ "$title" = hang ]; then
    trap 'touch stopping; await go; exit 1' INT TERM
else
    trap '' INT
fi
touch started
case $title in
succeed) succeed ;;
hang) await never ;;
report) "$1" task "done" t --result 1 >&2 && succeed ;;
fail) echo broken >&2 && exit 1 ;;
"give up") "$1" task fail "$WAGGLE_TASK" --no-retry --why hopeless >&2 ;;
large) seq 42000 ;; # too large only as JSON
huge) seq 100000 ;;
garbled) printf '\377' ;;
exit) kill -KILL $$ ;;
ramble) printf %03000d 0 >&2 && exit 1 ;;
child) sh child.sh || exit 1 ;;
ignore) trap '' TERM && await go ;;
return) echo >>runs && "$1" claim release "$WAGGLE_CLAIM" >&2 ;;
look) echo "$WAGGLE_ATTEMPT $(text_after '"before":{"state":') $(text_after '"results_omitted":.')" ;;
esac
