#!/bin/sh
# A child process of the work. Writes its id to the file `child`, waits for `go`, and fails.

echo $$ >child.new
mv child.new child
for _ in $(seq 3000); do
    [ -e go ] && break
    sleep 0.02
done
exit 1
