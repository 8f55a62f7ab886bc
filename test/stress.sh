#!/usr/bin/env bash
# Looks for tests that fail only sometimes: runs tests again and again, beside a busy loop for each core, and with the race detector.
#
#   make stress                     the tests that are new or changed since BASE
#   make stress TESTS=Quota RUNS=50 the tests whose "PACKAGE NAME" matches this regular expression, such as '^./test ' or 'Quota'
#
#   BASE  default: the commit where this branch left its upstream; if nothing differs from that, the last release
#   RUNS  how often each test runs (default 20). All tests run once before any runs twice. A test that has failed does not run again
#   FOR   the time after which it ends in any case, such as 90s, 10m or 2h (default 30m). It names the tests that never ran to their end
#   JOBS  how many tests run at the same time, as far as the pool allows (default: two for each core)
#
# The agents of fleets have no race detector, unless PALISADE_BINARY names bin/palisade-race, which `make build-race` builds.
set -uo pipefail
cd "$(dirname "$0")/.."
. test/goenv.sh
. test/stages.sh
. test/report.sh

refuse() { echo "stress: $1" >&2; exit 2; }
runs=${RUNS:-20} limit=${FOR:-30m} jobs=${JOBS:-$((2 * $(nproc)))}
[[ $runs =~ ^[1-9][0-9]*$ ]] || refuse "RUNS is '$runs'; give a number, such as 20"
[[ $jobs =~ ^[1-9][0-9]*$ ]] || refuse "JOBS is '$jobs'; give a number, such as 4"
[[ $limit =~ ^([1-9][0-9]*)([smh])$ ]] || refuse "FOR is '$limit'; give a time, such as 90s, 10m or 2h"
declare -A seconds=([s]=1 [m]=60 [h]=3600)
end=$((BASH_REMATCH[1] * ${seconds[${BASH_REMATCH[2]}]}))
[ "$(id -u)" = 0 ] || refuse "run as root: the tests make network namespaces"

default_base() {
	local fork
	fork=$(git merge-base HEAD '@{upstream}' 2> /dev/null) && [ -n "$(git diff --name-only "$fork"; git status --porcelain)" ] ||
		fork=$(cat test/previous)
	echo "$fork"
}

if [ -n "${TESTS:-}" ]; then
	tests=$(git grep --untracked -E '^func Test\w+\(t ' -- '*_test.go' | sed -E 's|^(.*)/[^/]*:func (\w+).*|./\1 \2|' | grep -E -- "$TESTS") ||
		refuse "no test matches TESTS='$TESTS'; give a regular expression for lines such as './fsm TestListsAgainstModel'"
else
	tests=$(test/changed-tests.sh "${BASE:-$(default_base)}" | sed '/ TestRelease/d') || exit
	[ -n "$tests" ] || { echo "stress: no test is new or changed"; exit 0; }
fi

export PALISADE_TEST_STRICT=1 PALISADE_BINARY=${PALISADE_BINARY:-$PWD/bin/dev/palisade}
begin_report stress && mkdir "$results/programs" && touch "$results/passed" || exit
without_race=$("$selecttests" -list norace ./...) || exit
trap 'trap - TERM; kill 0' INT TERM
! grep -q '^./test ' <<< "$tests" || previous 1p || exit
! grep -q '^./test/browser ' <<< "$tests" || node_modules > /dev/null || exit

timed_out=124
in_time() { # COMMAND...: runs the command until the time is over
	local left=$((end - SECONDS))
	[ "$left" -gt 0 ] || return $timed_out
	timeout "$left" "$@" &
	trap "kill $!; exit" TERM # timeout has a process group of its own
	wait $!
}

run_once() { # PACKAGE TEST ROUND
	local race=-race cgo=1 isolate=$PWD/internal/testutil/testenv/isolate.sh log=$results/${1//[.\/]/}-$2-$3.txt program
	! grep -qxF "$1 $2" <<< "$without_race" || race='' cgo=0
	program=$results/programs/${1//\//-}$race
	{
		CGO_ENABLED=$cgo in_time flock "$program.lock" sh -c '[ -e "$0" ] || go test -c -vet=off -ldflags="-s -w" -o "$0" "$@"' "$program" $race "$1" &&
			touch "$results/begun" && (cd "$1" && in_time "$isolate" "$program" -test.v -test.timeout=20m -test.run "^$2\$")
	} > "$log" 2>&1 < /dev/null
	local code=$?
	! grep -qE -- '^ *--- FAIL|WARNING: DATA RACE' "$log" || code=1 # also if the time was over before the test had ended
	case $code in
	0)
		! grep -q -- "^--- PASS: $2 " "$log" || echo "$1 $2" >> "$results/passed"
		rm "$log"
		;;
	"$timed_out") rm "$log" ;;
	*)
		echo "FAILED: $1 $2 in run $3" | tee -a "$results/failures"
		shorten_messages < "$log" >> "$results/failures"
		echo "to repeat it: make stress TESTS='^$1 $2\\b'" >> "$results/failures"
		;;
	esac
}

# A busy loop begins with the first test, and ends with this script. It has a session of its own, or it would take the CPU only from the
# compiler (see isolate.sh).
for _ in $(seq "$(nproc)"); do
	(setsid sh -c 'while kill -0 $0; do [ -e "$1" ] || sleep 1; done' $$ "$results/begun" > /dev/null 2>&1 &)
done
echo "stress: $(wc -l <<< "$tests") tests, $runs runs of each, for at most $limit"
running=0
for round in $(seq "$runs"); do
	while read -r package name; do
		! grep -qF "FAILED: $package $name " "$results/failures" || continue
		[ "$running" -lt "$jobs" ] || { wait -n; running=$((running - 1)); }
		[ "$SECONDS" -lt "$end" ] || break 2
		run_once "$package" "$name" "$round" &
		running=$((running + 1))
	done <<< "$tests"
done
wait
rm -rf "$results/programs"

left=$(grep -vxFf <(cat "$results/passed"; sed -nE 's/^FAILED: (.*) in run.*/\1/p' "$results/failures") <<< "$tests")
if [ -n "$left" ]; then
	echo "$left" > "$results/skipped"
	echo "SKIPPED, because the time was over or the test does not run in this build: $(wc -l <<< "$left") tests (all: $results/skipped)"
	sed -n '1,10s/^/    /p' <<< "$left"
fi
end_report
echo "stress: $(wc -l < "$results/passed") runs of $(sort -u "$results/passed" | wc -l) tests passed in $SECONDS s," \
	"$(grep -c ^FAILED "$results/failures") failed"
[ ! -s "$results/failures" ]
