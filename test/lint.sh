#!/usr/bin/env bash
# Runs golangci-lint with the configuration of this checkout. The Go module proxy has no binaries, so the linter is built once
# for a version of Go, which takes minutes, and kept in the user's cache for all checkouts.
set -euo pipefail
cd "$(dirname "$0")/.."
. test/goenv.sh
version=v2.15.0
export GOBIN=${XDG_CACHE_HOME:-$HOME/.cache}/palisade/golangci-lint-$version-$(go env GOVERSION)
if [ ! -x "$GOBIN/golangci-lint" ]; then
	echo "lint: building golangci-lint $version (a few minutes, once)"
	go install -ldflags='-s -w' "github.com/golangci/golangci-lint/v2/cmd/golangci-lint@$version"
fi
GOGC=400 GOMEMLIMIT=6GiB exec "$GOBIN/golangci-lint" run ./...
