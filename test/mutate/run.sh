#!/usr/bin/env bash
# Runs make mutate in the suite's environment. test/README.md has the options.
set -euo pipefail
cd "$(dirname "$0")/../.."
. test/goenv.sh
isolate=
if internal/testutil/testenv/namespaces.sh --real-root && command -v ip > /dev/null; then
	go mod download # while there is a network
	isolate=$PWD/internal/testutil/testenv/isolate.sh
fi
exec go run -exec="$isolate" ./test/mutate
