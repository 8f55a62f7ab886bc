#!/usr/bin/env bash
# Runs every fuzz target for a time (10s) or a number of inputs (20000x). Stops at the first crash and leaves the input in testdata/fuzz,
# where it becomes a test. make release-check limits the number of inputs and not the time, because before Go 1.27 a run that is limited by time
# can fail without a bad input, if a worker is busy at its end (go.dev/issue/75804).
set -euo pipefail
cd "$(dirname "$0")/.."
. test/goenv.sh
time=$1
found=$(go env GOCACHE)/fuzz # inputs that reached new code, where `go test -fuzz` keeps them too
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
dirs=$(git grep -l '^func Fuzz' -- '*_test.go' | xargs -n1 dirname | sort -u)
for dir in $dirs; do
	# `go test -fuzz` takes one target at a time, and links the package again for each: that takes longer than the fuzzing.
	# Only our own packages get the counters that guide the fuzzer. With -fuzz, all dependencies would be compiled again for them.
	go test -c -vet=off -ldflags='-s -w' -gcflags="$(go list -m)/...=-dwarf=false -d=libfuzzer" -o "$work/fuzz" "./$dir"
	for target in $(sed -nE 's/^func (Fuzz[A-Za-z0-9_]*).*/\1/p' "$dir"/*_test.go | sort); do
		echo "fuzz: ./$dir $target for $time"
		(cd "$dir" && "$work/fuzz" -test.run '^$' -test.fuzz "^$target\$" -test.fuzztime "$time" -test.parallel "$(nproc)" -test.fuzzcachedir "$found/$(go list .)")
	done
done
