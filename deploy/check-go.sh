#!/bin/sh
# check-go.sh [GO]: says in one line what to do if this Go can't build Palisade.
set -eu
cd "$(dirname "$0")/.."
go=${1:-go}
needed=$(sed -n 's/^go //p' go.mod)
refuse() {
	echo "Palisade needs Go $needed or later, but $1: install it as \"Build\" in README.md says, or from https://go.dev/dl/" >&2
	exit 1
}
command -v "$go" > /dev/null || refuse "there is no $go in PATH"
version() { "$@" version 2> /dev/null | sed -n 's/^go version [a-z ]*go\([0-9.]*\).*/\1/p'; }
case ${GOTOOLCHAIN:-} in
go*) "$go" version > /dev/null || { echo "This build needs $GOTOOLCHAIN: install it from https://go.dev/dl/" >&2; exit 1; } ;;
esac
# In the module, a Go from 1.21 on downloads the needed version, unless that is turned off or fails.
printf '%s\n' "$needed" "$(version "$go")" | sort -C -V ||
	refuse "this is Go $(version env GOTOOLCHAIN=local "$go"), and it has not downloaded a newer one"
