# shellcheck shell=bash
# The stages of the test suite, for test/run.sh. Each stage is a function that returns 0, $skipped, or another code if it failed.

# The stages of each tier, in the order in which they start. Long ones come first, so that none runs alone at the end.
declare -A tiers=(
	[check]="format vet rootless"
	[changed]="changed"
	[test]="smoke kernel system unit format"
	[rest]="race storm upgrade fleet slow_fleet slow_parallel browser slow_browser networks qemu slow_kernel rigs"
	[long]="long_fleet package slow_platforms slow_qemu long_others"
	[release]="release_race release_fleet release_soak platforms release_build release_demo release_upgrade release_qemu fuzz"
	[platforms]="platforms"
	[soak]="soak"
	[storms]="moves"
)
tiers[rest]+=" lint promises slow web next_format generated workflow vuln"
tiers[release]+=" oldest_go"
# The tests of these stages wait for slots in the machine's pool (internal/testutil/testenv), so the stages themselves start at once.
pooled="fleet qemu browser kernel slow_fleet slow_parallel slow_browser networks package slow_qemu slow_kernel release_upgrade moves"
pooled+=" slow_platforms smoke rigs release_qemu long_fleet long_others upgrade"
# These stages have the machine for themselves, and come first in their tiers. Clusters and agents with the race detector would starve beside
# other fleets, and so would a fleet of 32 agents beside the compiler.
alone="emulated race storm release_race release_fleet release_soak platforms soak"
skipped=75

# The timeout is only for tests that hang. It is long, because it includes the wait for slots.
isolated() {
	if [ -n "${PALISADE_TEST_STRICT:-}" ]; then
		gotest -exec "$PWD/internal/testutil/testenv/isolate.sh" -count=1 -timeout=2h "$@"
	else # the programs with fleets isolate themselves if they can. Their tests need a -run; a later one replaces this one
		gotest -run=. -count=1 -timeout=2h "$@"
	fi
}
tagged() { # 'FILTER' 'PACKAGES' FLAG...: runs the tests that have the filter's tags, such as 'slow -long'. test/README.md lists the tags
	local selection
	selection=$("$selecttests" -half="${half:-0}" -- "$1" $2) || return
	[ -n "$selection" ] || { echo "no test in $2 has the tags '$1'"; return 1; }
	if [ -n "${PALISADE_TEST_DEADLINE:-}" ]; then
		"$selecttests" -half="${half:-0}" -list -- "$1" $2 >> "$results/selected" # see not_started
		[ "$EPOCHSECONDS" -lt "$PALISADE_TEST_DEADLINE" ] || return $skipped
	fi
	mapfile -t selection <<< "$selection"
	isolated "${@:3}" "${selection[@]}"
}
by_pool=-parallel=100 # the pool limits how many tests run, not go test

fleet="./test ./test/soak/..."
kernel="./enforce/nft/... ./enforce/page/... ./feature/sense/count ./deploy/demo/... ./deploy/fleet"
rigs="./test/matrix ./test/bench/... ./test/isolation ./test/readme ./test/platforms"
qemu=./test/qemu
networks=./test/networks
browser="./test/chromium ./test/browser"
debian=./test/debian
platforms=./test/platforms/...
without_fleet() { # only packages with tests
	go list -f '{{if or .TestGoFiles .XTestGoFiles}}{{.ImportPath}}{{end}}' ./... |
		grep -vxF "$(go list $fleet $kernel $rigs $qemu $networks $browser $debian $platforms)"
}
# Of the packages without a fleet, those whose tests use internal/testutil/testenv need root or other programs. The others are pure.
impure() {
	go list -test -f '{{.ImportPath}} {{join .Deps " "}} ' $(without_fleet) | sed -n 's|^\([^ ]*\)\.test .*/internal/testutil/testenv .*|\1|p'
}
pure() { without_fleet | grep -vxF "$(impure)"; }

# A whole tier compiles what its tests need before the first one starts, so that no fleet competes with the compiler.
compile() {
	case $tier in
	test) compile_tests "the tests" ./test $kernel $(without_fleet) ;;
	long) compile_tests "the tests" ./test $qemu $debian $platforms && previous ;;
	rest)
		local installer
		deploy/install-deps.sh test &
		installer=$!
		compile_tests "the tests" ./... && previous && wait $installer && # the race detector needs gcc
			race_agent && CGO_ENABLED=1 compile_tests "the tests with the race detector" -race $("$selecttests" race ./... | tail -n +2)
		;;
	release) previous && deploy/compile.sh "the next format" go list -v -export -tags nextformat ./cmd/palisade ;;
	soak | storms) race_agent ;;
	esac
}
compile_tests() { deploy/compile.sh "$1" go list -v -export -test "${@:2}"; } # WHAT PACKAGE...
race_agent() { make -s --no-print-directory build-race; }

format() {
	local files
	files=$("$(go env GOROOT)/bin/gofmt" -l $(git ls-files '*.go')) || return
	[ -z "$files" ] || { printf 'gofmt would change:\n%s\n' "$files"; return 1; }
}
vet() { go vet ./...; } # only for make check: the linter has all checks of vet
short() { hide=skipped gotest -short -skip='^Test(Slow|Release)' -timeout=20m "$@"; }
rootless() { short ./...; }
changed() { # those of rootless that a change since BASE can affect
	local base=${BASE:-$(git merge-base HEAD '@{upstream}' 2> /dev/null || echo HEAD)} packages
	packages=$(test/changed-packages.sh "$base") || return
	[ -n "$packages" ] || { echo "no package has changed since $base"; return; }
	short $packages
}
unit() { gotest -skip='^Test(Slow|Release)' -timeout=20m $(pure); } # Go's cache has the results of packages that did not change
next_format() { gotest -tags nextformat -run 'Format|Readable|FinishedUpgrade' ./fsm; } # in a build that knows one more format
system() { # their results depend on the kernel and on other programs, so they are never taken from the cache
	tagged quick "$(impure)" -p 3 || return # many of these tests wait, so more packages run than there are cores
	[ "$(nproc)" -gt 1 ] || { echo "this machine has one core: how packets are spread over cores was not tested"; return $skipped; }
}
in_copy() { # NAME COMMAND...: runs a command in a copy of the checkout, which other stages compile meanwhile. It fails if it changes a file
	local copy=$results/$1
	shift
	mkdir "$copy" && git ls-files -z --cached --others --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -x -C "$copy" &&
		(cd "$copy" && git init -q && git add -A && "$@" && git add -N . && git diff --exit-code --stat) && rm -rf "$copy"
}
generated() { in_copy generated go generate ./...; } # checks that the committed generated files match their sources

smoke() { tagged smoke ./test $by_pool; }
emulated() { # make test adds this stage where it can't have namespaces: real packets against a block, on Debian's kernel
	local tree
	command -v qemu-system-x86_64 > /dev/null ||
		{ echo "no real packets were tested; after sudo deploy/install-deps.sh emulator, one test sends them in a VM"; return $skipped; }
	tree=$(deploy/demo/kernel.sh) || return $skipped
	make -s --no-print-directory build-emulate &&
		gotest -exec "'$PWD/.cache/emulate' test '$tree'" -count=1 -timeout=20m -run '^TestEveryPath$' ./enforce/nft
}
fleet() { tagged 'quick -smoke -upgrade' "$fleet" $by_pool; }
upgrade() { previous && PALISADE_TEST_DEADLINE= tagged upgrade ./test $by_pool; }
rigs() { tagged quick "$rigs" -p 1; }
kernel() { tagged quick "$kernel" -p 1; }
qemu() { tagged quick $qemu; }
browser() { tagged quick "$browser" -p 1; }

previous() { # builds the last release, which test/previous names, for the tests of upgrades
	local commit source
	commit=$(cat test/previous)
	export PALISADE_PREVIOUS=$PWD/.cache/palisade-$commit
	[ -x "$PALISADE_PREVIOUS" ] || { source=$(test/source-of.sh "$commit") &&
		deploy/compile.sh "the release ${commit:0:7}" \
			go -C "$source" build -v -ldflags "-s -w -X main.version=${commit:0:7}" -o "$PALISADE_PREVIOUS" ./cmd/palisade; }
}

lint() { nice test/lint.sh; }
node_modules() { # installs what builds and tests the page, once for all stages of this run
	flock "$results/npm.lock" sh -c '[ -e "$0" ] || { cd web/ui && npm ci --no-audit --no-fund && touch "$0"; }' "$results/npm.done"
}
web() { # checks the source of the page, and that the committed types and build match it
	node_modules && in_copy web sh -c 'cp -al "$0/web/ui/node_modules" web/ui && cd web/ui && nice npm run check && nice npm run build' "$PWD"
}
race() { CGO_ENABLED=1 tagged race ./... -race -p 3; }
slow() { tagged 'slow -long -race' "$(without_fleet) ./test/isolation" -p 3; }
fuzz() { nice test/fuzz.sh 2000x; }
workflow() { unoptimized go run github.com/rhysd/actionlint/cmd/actionlint@v1.7.12; }
vuln() { test/vuln.sh; }
promises() { nice test/promises.sh; }
package() { previous && tagged slow $debian; }
slow_platforms() { tagged slow $platforms -p 1; }
platforms() { isolated -p 1 $platforms; }
# go test starts parallel tests only when all others have ended. So the slow ones have a stage of their own.
slow_fleet() { tagged 'slow -long -upgrade -parallel' ./test; }
slow_parallel() { tagged 'slow -long -upgrade parallel' ./test $by_pool; }
storm() { race_agent && PALISADE_BINARY=$PWD/bin/palisade-race tagged slow ./test/soak; }
slow_kernel() { tagged 'slow -long' "$kernel ./test/matrix" -p 1; }
networks() { tagged '-release -long' $networks $by_pool; }
slow_qemu() { tagged slow $qemu; }
slow_browser() { # two tests at a time. Each half has its own fleet, and always the same tests in the same order
	local other code
	node_modules || return
	half=1 tagged 'slow -long' ./test/browser &
	other=$!
	half=2 tagged 'slow -long' ./test/browser
	code=$?
	tagged slow ./test/chromium || code=$?
	wait $other && return $code
}

long_fleet() { previous && tagged long ./test $by_pool; }
long_others() { # the other stages of this tier run all slow tests of their packages
	node_modules && tagged long "$(go list ./... | grep -vxF "$(go list ./test $qemu $debian $platforms)")" -p 1
}

for_release() { isolated -run=^TestRelease "$@"; }
release_race() { # the quick tests that CI runs only without the race detector
	local others="./test/... ./deploy/... ./cmd/..." # they mostly drive other programs. The storm's agents have the detector
	others+=" ./enforce/nft"                         # minutes of packets through the kernel. agent/enforcing runs its code
	others+=" ./internal/testutil/probe"             # it sends floods for other tests
	CGO_ENABLED=1 tagged 'quick -race -norace' "$(go list ./... | grep -vxF "$(go list $others)")" -race -p 3
}
oldest_go() { GOTOOLCHAIN=go$(sed -n 's/^go //p' go.mod) nice go build ./...; }
release_build() { tagged release "$(without_fleet) $debian"; }
release_qemu() { previous && for_release -p 1 $qemu $networks ./test/matrix; } # emulated guests and kernels
release_demo() { for_release ./test/readme; }
release_upgrade() { previous && for_release ./test -skip='^TestRelease(ALargeFleet|Soak|PartialFaults)'; }
release_fleet() { isolated -run=^TestReleaseALargeFleet ./test; }
release_soak() { previous && isolated -run='^TestRelease(Soak|PartialFaults)' ./test; }

with_race_agents() { race_agent && PALISADE_BINARY=$PWD/bin/palisade-race isolated "$@"; }
moves() { with_race_agents -timeout=3h -run='^TestSlowAStormOfMovesBetweenSubnets$' ./test -args -moves=100; }
soak() {
	previous && with_race_agents -timeout=0 -run=^TestReleaseSoak ./test \
		-args -soak-for="${FOR:-20m}" -soak-seed="${SEED:-0}" -soak-journal="$PWD/.cache/soak.jsonl" || return
	sed -nE 's/.*soak_\w+\.go:[0-9]+: (.*)\\n".*/\1/p' "$results"/*.json # the seed, the bill and the use of resources
}
