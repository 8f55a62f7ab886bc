#!/usr/bin/env bash
# Runs the test suite. CONTRIBUTING.md says what belongs to which tier.
#
#   test/run.sh check            no root: format, vet, the packages without kernel or cluster
#   test/run.sh test             as root: what a change is likely to break, on real fleets
#   test/run.sh rest             as root: what `make test-all` adds to it
#   test/run.sh test fleet qemu  only these stages, one after the other, with their output as it comes
#
# Two stages run at the same time: one that computes, and one that mostly waits for fleets. A stage that fails does not stop the others.
# If a stage can't test everything, because a program or a server is missing, it is counted as skipped and names what was not tested.
set -uo pipefail
cd "$(dirname "$0")/.."

tier=${1:-}
case $tier in
check) lanes=("format vet unit") ;;
test) lanes=("format vet generated unit" "fleet kernel qemu browser") ;;
# The browser's tests use what the stage web installs.
rest) lanes=("lint race slow fuzz vuln slow_kernel" "package slow_fleet slow_qemu web slow_browser") ;;
*) sed -n '2,10p' "$0" | sed 's/^# \{0,1\}//' >&2; exit 2 ;;
esac
shift
[ $# = 0 ] || lanes=("$*")

if [ "$tier" != check ]; then
	[ "$(id -u)" = 0 ] || { echo "test: run as root: the suite makes network namespaces and nftables rules (make check needs no root)" >&2; exit 2; }
	# A test on a full disk fails with an error that does not name the disk.
	for dir in . "${TMPDIR:-/tmp}" /var/tmp "$(go env GOCACHE)"; do
		free=$(df --output=avail -BG "$dir" | tail -n 1 | tr -dc 0-9)
		[ "$free" -ge 8 ] || { echo "test: $dir has $free GB free, the suite needs 8 (go clean -cache removes what earlier builds left)" >&2; exit 2; }
	done
fi

# With -trimpath, the tests use the packages that `make build` has compiled, and those of other checkouts.
export GOFLAGS="-trimpath ${GOFLAGS:-}" CGO_ENABLED=0
export PALISADE_BINARY=$PWD/bin/palisade
results=$PWD/.cache/test-$tier # also has the whole output of each stage
rm -rf "$results" && mkdir -p "$results" || exit
trap 'trap - TERM; kill 0' INT TERM

# Tests whose names begin with TestSlow are left to `make test-all`. The timeouts are only for tests that hang. They are long, because a
# busy machine may need several times as long as a quiet one.
quick="-count=1 -vet=off -timeout=30m -skip=^TestSlow"
slow="-count=1 -vet=off -timeout=60m -run=^TestSlow"

fleet="./test ./test/soak/..."
kernel="./enforce/nft/... ./enforce/page/... ./feature/sense/count ./deploy/... ./test/matrix"
qemu=./test/qemu
browser="./test/chromium ./test/browser"
debian=./test/debian
# All other packages need no fleet. The following ones need root all the same, because their tests make a namespace, start a database, run
# PHP, or act as another user.
root="./agent ./agent/guests ./agent/links ./billing ./cluster/... ./cmd/palisade ./enforce/canary ./feature/answer ./feature/antispoof ./feature/apps/... ./feature/gate ./feature/move ./feature/notify/gateway/postfixtest ./feature/record ./feature/spread ./httpapi ./httpapi/client ./internal/links ./internal/mariadb ./internal/probe/... ./inventory/libvirt"
pure() { go list ./... | grep -vxF "$(go list $fleet $kernel $qemu $browser $debian)"; }

format() {
	local files
	files=$(gofmt -l $(git ls-files '*.go')) || return
	[ -z "$files" ] || { printf 'gofmt would change:\n%s\n' "$files"; return 1; }
}
vet() { go vet ./...; }
unit() {
	if [ "$tier" = check ]; then # results of packages that did not change are taken from the cache
		go test -vet=off -skip='^TestSlow' -timeout 5m $(pure | grep -vxF "$(go list $root)")
		return
	fi
	go test $quick $(pure) &&
		go test $quick -tags nextformat -run 'Format|Readable|FinishedUpgrade' ./fsm || return # the tests of formats, in a build that knows one more
	local skipped=0
	command -v python3 > /dev/null || { echo "python3 is not installed: the manual's example of a webhook's receiver was not run"; skipped=75; }
	[ "$(nproc)" -gt 1 ] || { echo "this machine has one core: how packets are spread over cores was not tested"; skipped=75; }
	return $skipped
}
generated() { # checks that the committed generated files match their sources
	go generate ./... && git diff --exit-code -- '*.pb.go' docs/openapi.json '*/bpf/*.o' || return 1
	command -v clang-14 > /dev/null && command -v llvm-strip-14 > /dev/null && return
	echo "clang-14 or llvm-14 is not installed: the committed BPF objects were not compared with their source, all other generated files were"
	return 75
}

fleet() { previous 1 && go test $quick -p 1 $fleet; }
kernel() { go test $quick -p 1 $kernel; }
qemu() { go test $quick $qemu; }
browser() { go test $quick -p 1 $browser; }

previous() { # [COUNT]: builds earlier releases for the tests of upgrades: the newest COUNT, or all, of the commits in test/previous
	local commit binary source=.cache/previous
	PALISADE_PREVIOUS=
	for commit in $(head -n "${1:--0}" test/previous); do
		binary=$PWD/.cache/palisade-$commit
		[ -x "$binary" ] || { rm -rf "$source" && mkdir -p "$source" && git archive "$commit" | tar -x -C "$source" &&
			(cd "$source" && go build -ldflags "-s -w -X main.version=${commit:0:7}" -o "$binary" ./cmd/palisade); } || return
		PALISADE_PREVIOUS+=${PALISADE_PREVIOUS:+:}$binary
	done
	export PALISADE_PREVIOUS
}

lint() { test/lint.sh; }
web() { # checks the source of the page, and that the committed types and build match it
	(cd web/ui && npm ci --no-audit --no-fund && npm run check && npm run build) && git diff --exit-code --stat -- web/dist web/ui/src/lib/openapi.ts &&
		test -z "$(git ls-files --others -- web/dist)"
}
race() { # without tests that have only one goroutine but would take minutes, and without floods, which the detector slows down
	CGO_ENABLED=1 go test -race -count=1 -vet=off -timeout 30m -p 1 -skip '^TestSlow|ManyPeers|DamagedStore|^TestPlan|ThousandGuests|TooManyElements|EveryRouteWithEveryCredential' \
		./cluster ./agent ./agent/enforcing ./agent/guests ./httpapi # cluster first: later, the agents of slow_fleet would starve its raft
}
slow() { go test $slow $(pure); }
fuzz() { test/fuzz.sh 2000x; }
vuln() { test/vuln.sh; }
package() { go test $slow $debian; }
slow_fleet() { # parallel tests have separate fleets and mostly wait, so more of them run than there are processors
	previous && go test $slow -p 1 -parallel 4 $fleet
}
slow_kernel() { go test $slow -p 1 $kernel; }
slow_qemu() { go test $slow $qemu; }
slow_browser() { go test $slow -p 1 $browser; }

stage() { # NAME: runs the stage, prints its result and time, and writes the result to $results
	local begin=$SECONDS code
	if [ ${#lanes[@]} = 1 ]; then
		printf '== %s\n' "$1"
		"$1"
	else
		"$1" > "$results/$1.log" 2>&1 < /dev/null
	fi
	code=$?
	case $code in
	0) word=passed ;;
	75) word=SKIPPED ;;
	*) word=FAILED ;;
	esac
	echo "$word" > "$results/$1.result"
	printf '%-8s %-13s %4d s\n' "$word" "$1" $((SECONDS - begin))
	[ "$code" = 0 ] || [ ! -e "$results/$1.log" ] || reasons "$results/$1.log" | sed 's/^/    /'
}

reasons() { # LOG: prints the failed tests with their messages, or the end of the log if no test failed
	if grep -q '^ *--- FAIL' "$1"; then
		grep -E '^ *--- FAIL|^panic:|^FAIL|_test\.go:[0-9]+: ' "$1" | cut -c1-500 | head -n 100
	else
		grep -v '^ok \|no test files\|^go: downloading' "$1" | tail -n 100
	fi
	echo "(all of it: $1)"
}

for lane in "${lanes[@]}"; do
	(for name in $lane; do stage "$name"; done) &
done
wait
count() { cat "$results"/*.result | grep -c "^$1"; }
echo "$(count passed) passed, $(count FAILED) failed, $(count SKIPPED) skipped"
[ "$(count FAILED)" = 0 ] && [ "$(cat "$results"/*.result | wc -l)" = "$(wc -w <<< "${lanes[*]}")" ]
