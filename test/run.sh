#!/usr/bin/env bash
# Runs the test suite. test/stages.sh has the stages, and CONTRIBUTING.md says what belongs to which tier.
#
#   test/run.sh check            no root: format, vet, the packages without kernel or cluster
#   test/run.sh test             as root: what a change is likely to break, on real fleets
#   test/run.sh rest             as root: what `make test-all` adds to it
#   test/run.sh release          as root: what only a release needs
#   test/run.sh soak             as root: the long forms of tests that are short in the other tiers
#   test/run.sh test fleet qemu  only these stages, one after the other, with their output as it comes
#
# The stages of a tier wait in one queue, and JOBS of them run at the same time (default 3). A stage that fails does not stop the others.
# If a stage can't test everything, because a program or a server is missing, it is counted as skipped and names what was not tested.
set -uo pipefail
cd "$(dirname "$0")/.."
. test/stages.sh

tier=${1:-}
[ -n "$tier" ] && [ -n "${tiers[$tier]:-}" ] || { sed -n '2,12p' "$0" | sed 's/^# \{0,1\}//' >&2; exit 2; }
shift
read -ra queue <<< "${*:-${tiers[$tier]}}"
for name in "${queue[@]}"; do
	[[ " ${tiers[$tier]} " = *" $name "* ]] || { echo "test: the tier $tier has no stage $name; it has: ${tiers[$tier]}" >&2; exit 2; }
done
jobs=${JOBS:-3}
[[ $jobs =~ ^[1-9][0-9]*$ ]] || { echo "test: JOBS is '$jobs'; give the number of stages that run at the same time, such as 3" >&2; exit 2; }
[ $# = 0 ] && [ "$tier" != check ] || jobs=1

if [ "$tier" != check ]; then
	[ "$(id -u)" = 0 ] || { echo "test: run as root: the suite makes network namespaces and nftables rules (make check needs no root)" >&2; exit 2; }
	# A test on a full disk fails with an error that does not name the disk.
	for dir in . "${TMPDIR:-/tmp}" /var/tmp "$(go env GOCACHE)"; do
		free=$(df --output=avail -BG "$dir" | tail -n 1 | tr -dc 0-9)
		[ "$free" -ge 8 ] || { echo "test: $dir has $free GB free, the suite needs 8 (go clean -cache removes what earlier builds left)" >&2; exit 2; }
	done
fi

. test/goenv.sh
export PALISADE_BINARY=$PWD/bin/palisade
results=$PWD/.cache/test-$tier # for each stage: its result, its whole output, and the events of its tests
rm -rf "$results" && mkdir -p "$results" || exit
gotestsum=$(go -C test/tools tool -n gotestsum) || exit
trap 'trap - TERM; kill 0' INT TERM

gotest() { # ARGUMENT...: runs go test. Prints a line for each package, and then the tests that failed or were skipped, with their output
	"$gotestsum" --format pkgname --format-hide-empty-pkg --format-icons text --jsonfile "$(mktemp "$results/XXXXXX.json")" -- -vet=off "$@"
}

stage() { # NAME: runs the stage, prints its result and time, and writes the result to $results
	local begin=$SECONDS code word
	if [ "$jobs" = 1 ]; then
		printf '== %s\n' "$1"
		"$1"
	else
		"$1" > "$results/$1.log" 2>&1 < /dev/null
	fi
	code=$?
	case $code in
	0) word=passed ;;
	"$skipped") word=SKIPPED ;;
	*) word=FAILED ;;
	esac
	echo "$word" > "$results/$1.result"
	printf '%-8s %-13s %4d s\n' "$word" "$1" $((SECONDS - begin))
	[ "$code" = 0 ] || [ "$jobs" = 1 ] || reasons "$results/$1.log" | sed 's/^/    /'
}

reasons() { # LOG: prints the failed tests with their messages, or the end of the log if no test failed
	if grep -q '^=== FAIL' "$1"; then
		sed -n '/^=== Failed/,/^DONE/p' "$1" | grep -E '^=== FAIL|^panic:|_test\.go:[0-9]+: ' | cut -c1-500 | head -n 100
	else
		grep -v '^PASS \|^go: downloading' "$1" | tail -n 100
	fi
	echo "(all of it: $1)"
}

slowest() { # prints the 20 slowest tests. Subtests are left out, because their time is part of their parent's
	local events=("$results"/*.json)
	[ -e "${events[0]}" ] || return 0
	echo "the slowest tests:"
	grep -hv '"Test":"[^"]*/' "${events[@]}" | "$gotestsum" tool slowest --num 20 --threshold 0 | sed "s|^$(go list -m)/||" |
		awk '{ printf "  %9s  %s %s\n", $3, $1, $2 }'
}

running=0
for name in "${queue[@]}"; do
	[ "$running" -lt "$jobs" ] || { wait -n; running=$((running - 1)); }
	stage "$name" &
	running=$((running + 1))
done
wait
slowest
# Once more, where a shortened log still has them: each failed test with its first messages.
[ "$jobs" = 1 ] || awk '/^=== FAIL/ { left = 8; print } /^DONE/ { left = 0 }
	left && /_test\.go:[0-9]+: / { print substr($0, 1, 300); left-- }' "$results"/*.log
count() { cat "$results"/*.result | grep -c "^$1"; }
echo "the tier $tier took $SECONDS s"
echo "$(count passed) passed, $(count FAILED) failed, $(count SKIPPED) skipped"
[ "$(($(count passed) + $(count SKIPPED)))" = "${#queue[@]}" ]
