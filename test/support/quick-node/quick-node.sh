#!/bin/sh
# See quick-node.ts.
here=${0%/*}
# Node parses this file at each start, and the tests bring their own CAs.
unset NODE_EXTRA_CA_CERTS
[ "$1" -ef "$here/../../../dist/main.js" ] || exec "${LIFEBOAT_TEST_NODE:-node}" "$@"
exec "${LIFEBOAT_TEST_NODE:-node}" "$here/quick-start.cjs" "$@"
