#!/usr/bin/env bash
# Runs the test suite. test/stages.sh has the stages, and test/README.md says what belongs to which tier.
#
#   test/run.sh check            no root: format, vet, the tests that need no root
#   test/run.sh changed          no root: of these tests, those of changed packages and their importers
#   test/run.sh test             the packages' quick tests, and a real fleet for each part of the product, as far as this machine allows
#   test/run.sh rest             as root: what CI adds to it
#   test/run.sh long             as root: the longest of the slow tests, which `make test-all` adds to these two
#   test/run.sh release          as root: what only a release needs
#   test/run.sh platforms        as root: the conformance suite on every platform
#   test/run.sh soak             as root: a hoster's fleet under faults
#   test/run.sh storms           as root: the long forms of tests that are short in the other tiers
#   test/run.sh rest fleet qemu  only these stages, one after the other, with their output as it comes
#
# A tier compiles first. Then tests with a fleet, a browser or QEMU share the machine through one pool. Beside them, JOBS of the other stages
# run at a time (default: one for each core); JOBS=1 runs all stages in turn. A stage that fails does not stop the others.
# If a stage can't test everything, because a program or a server is missing, it is counted as skipped and names what was not tested.
set -uo pipefail
cd "$(dirname "$0")/.."
. test/stages.sh
. test/report.sh

tier=${1:-}
[ -n "$tier" ] && [ -n "${tiers[$tier]:-}" ] || { sed -n '2,17p' "$0" | sed 's/^# \{0,1\}//' >&2; exit 2; }
shift
privileged=yes
internal/testutil/testenv/namespaces.sh --real-root || { privileged= && tiers[test]="emulated ${tiers[test]}"; }
read -ra queue <<< "${*:-${tiers[$tier]}}"
for name in "${queue[@]}"; do
	[[ " ${tiers[$tier]} " = *" $name "* ]] || { echo "test: the tier $tier has no stage $name; it has: ${tiers[$tier]}" >&2; exit 2; }
done
jobs=${JOBS:-$(nproc)}
[[ $jobs =~ ^[1-9][0-9]*$ ]] || { echo "test: JOBS is '$jobs'; give the number of stages that run at the same time, such as 2" >&2; exit 2; }
uses_root() { [ "$tier" != check ] && [ "$tier" != changed ]; }
[ $# = 0 ] && uses_root || jobs=1

if uses_root; then
	# Only make test may leave tests out, and only on a machine that lacks something.
	if [ "$tier" != test ] || { [ -n "$privileged" ] && deploy/install-deps.sh quick &> /dev/null; }; then
		export PALISADE_TEST_STRICT=1 # a test that lacks root or a program fails instead of being skipped
	fi
	if [ -z "${PALISADE_TEST_STRICT:-}" ]; then
		echo "this machine lacks privileges or programs for some tests; they are counted at the end"
		hide=skipped
	elif [ -z "$privileged" ]; then
		echo "test: these tests need network namespaces: run them as root, and in a container with --privileged" >&2
		exit 2
	fi
	# A test on a full disk fails with an error that does not name the disk.
	for dir in . "${TMPDIR:-/tmp}" /var/tmp "$(go env GOCACHE)"; do
		free=$(df --output=avail -BG "$dir" | tail -n 1 | tr -dc 0-9)
		[ "$free" -ge 8 ] || { echo "test: $dir has $free GB free, the suite needs 8 (go clean -cache removes what earlier builds left)" >&2; exit 2; }
	done
fi

. test/goenv.sh
case $tier in
test | rest) export PALISADE_BINARY=$PWD/bin/dev/palisade ;;
*) export PALISADE_BINARY=$PWD/bin/palisade ;; # optimized, as users get it
esac
echo "compiling the test runner"
begin_report "$tier" || exit
trap 'trap - TERM; kill 0' INT TERM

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

[ $# != 0 ] || ! uses_root || jobs=1 stage compile # with its output as it comes
if [ "$jobs" != 1 ]; then
	show_progress &
	progress=$!
	disown
fi
for name in "${queue[@]}"; do
	if [[ " $alone " = *" $name "* ]]; then
		stage "$name"
	elif [ "$jobs" != 1 ] && [[ " $pooled " = *" $name "* ]]; then
		stage "$name" &
	else
		others+=("$name")
	fi
done
(
	running=0
	for name in "${others[@]}"; do
		[ "$running" -lt "$jobs" ] || { wait -n; running=$((running - 1)); }
		stage "$name" &
		running=$((running + 1))
	done
	wait
)
wait
[ -z "${progress:-}" ] || kill "$progress"
slowest
end_report
count() { cat "$results"/*.result | grep -c "^$1"; }
echo "the tier $tier took $SECONDS s"
echo "$(count passed) passed, $(count FAILED) failed, $(count SKIPPED) skipped"
[ "$tier" != test ] || left_out
not_started > "$results/not-started"
for name in "${queue[@]}"; do
	[ -e "$results/$name.result" ] || { echo "test: the stage $name was killed" >&2; exit 1; }
done
[ "$(count FAILED)" = 0 ]
