# shellcheck shell=bash
# The stages of the test suite, for test/run.sh. Each stage is a function that returns 0, $skipped, or another code if it failed.

# The stages of each tier, in the order in which they start. Long ones come first, so that none runs alone at the end.
declare -A tiers=(
	[check]="format vet unit"
	[test]="unit fleet kernel qemu browser generated format"
	[rest]="slow_fleet slow_browser networks lint slow slow_kernel race package slow_qemu fuzz web promises vuln"
	[release]="release_build release_upgrade"
	[soak]="moves bystanders"
)
skipped=75

# The beginning of a test's name says its tier. The timeouts are only for tests that hang. They are long, because a busy machine may need
# several times as long as a quiet one.
quick() { gotest -count=1 -timeout=30m -skip='^Test(Slow|Release)' "$@"; }
slower() { gotest -count=1 -timeout=60m -run=^TestSlow "$@"; }
for_release() { gotest -count=1 -timeout=60m -run=^TestRelease "$@"; }

fleet="./test ./test/soak/..."
kernel="./enforce/nft/... ./enforce/page/... ./feature/sense/count ./deploy/... ./test/matrix"
qemu=./test/qemu
networks=./test/networks
browser="./test/chromium ./test/browser"
debian=./test/debian
# All other packages need no fleet. The following ones need root all the same, because their tests make a namespace, start a database, run
# PHP or BIRD, or act as another user.
root="./agent ./agent/guests ./agent/links ./billing ./cluster/... ./cmd/palisade ./enforce/canary ./feature/allvms ./feature/answer ./feature/antispoof ./feature/apps/... ./feature/gate ./feature/move ./feature/notify/gateway/postfixtest ./feature/quota ./feature/record ./feature/spread ./feature/upstream/... ./httpapi ./httpapi/client ./internal/links ./internal/mariadb ./internal/probe/... ./internal/testenv ./inventory/libvirt"
pure() { go list ./... | grep -vxF "$(go list $fleet $kernel $qemu $networks $browser $debian)"; }

having() { # PREFIX PACKAGE...: prints the packages that have a test with this prefix. To link the tests of the others would take minutes
	local prefix=$1 dir
	shift
	for dir in $(go list -f '{{.Dir}}' "$@"); do
		! grep -qs "^func $prefix" "$dir"/*_test.go || echo "$dir"
	done
}

format() {
	local files
	files=$(gofmt -l $(git ls-files '*.go')) || return
	[ -z "$files" ] || { printf 'gofmt would change:\n%s\n' "$files"; return 1; }
}
vet() { go vet ./...; } # only for make check: the linter has all checks of vet
unit() {
	if [ "$tier" = check ]; then # results of packages that did not change are taken from the cache
		gotest -skip='^Test(Slow|Release)' -timeout 5m $(pure | grep -vxF "$(go list $root)")
		return
	fi
	quick -p 3 $(pure) && # many of these tests wait, so more packages run than there are cores
		quick -tags nextformat -run 'Format|Readable|FinishedUpgrade' ./fsm || return # the tests of formats, in a build that knows one more
	local code=0
	command -v python3 > /dev/null || { echo "python3 is not installed: the manual's example of a webhook's receiver was not run"; code=$skipped; }
	[ "$(nproc)" -gt 1 ] || { echo "this machine has one core: how packets are spread over cores was not tested"; code=$skipped; }
	return $code
}
in_copy() { # NAME COMMAND...: runs a command in a copy of the checkout, which other stages compile meanwhile. It fails if it changes a file
	local copy=$results/$1
	shift
	mkdir "$copy" && git ls-files -z --cached --others --exclude-standard | tar -c --null -T - --ignore-failed-read | tar -x -C "$copy" &&
		(cd "$copy" && git init -q && git add -A && "$@" && git add -N . && git diff --exit-code --stat) && rm -rf "$copy"
}
generated() { # checks that the committed generated files match their sources
	in_copy generated go generate ./... || return 1
	command -v clang-14 > /dev/null && command -v llvm-strip-14 > /dev/null && return
	echo "clang-14 or llvm-14 is not installed: the committed BPF objects were not compared with their source, all other generated files were"
	return $skipped
}

fleet() { previous 1p && quick -p 1 $fleet; }
kernel() { quick -p 1 $kernel; }
qemu() { quick $qemu; }
browser() { quick -p 1 $browser; }

previous() { # LINES: builds the releases in these lines of test/previous, given as for sed -n, for the tests of upgrades
	local commit binary source
	PALISADE_PREVIOUS=
	for commit in $(sed -n "$1" test/previous); do
		binary=$PWD/.cache/palisade-$commit
		[ -x "$binary" ] || { source=$(test/source-of.sh "$commit") &&
			go -C "$source" build -ldflags "-s -w -X main.version=${commit:0:7}" -o "$binary" ./cmd/palisade; } || return
		PALISADE_PREVIOUS+=${PALISADE_PREVIOUS:+:}$binary
	done
	export PALISADE_PREVIOUS
}

lint() { nice test/lint.sh; }
node_modules() { # installs what builds and tests the page, once for all stages of this run
	flock "$results/npm.lock" sh -c '[ -e "$0" ] || { cd web/ui && npm ci --no-audit --no-fund && touch "$0"; }' "$results/npm.done"
}
web() { # checks the source of the page, and that the committed types and build match it
	node_modules && in_copy web sh -c 'cp -al "$0/web/ui/node_modules" web/ui && cd web/ui && nice npm run check && nice npm run build' "$PWD"
}
race() { # without tests that have only one goroutine but would take minutes, and without floods, which the detector slows down
	local -x CGO_ENABLED=1
	local packages="./cluster ./agent ./agent/enforcing ./agent/guests ./httpapi"
	# The packages are compiled on all cores first. Their tests run one package after the other, or they would starve each other's raft.
	go list -race -export -test $packages > /dev/null &&
		gotest -race -count=1 -timeout 30m -p 1 $packages \
			-skip '^TestSlow|ManyPeers|DamagedStore|^TestPlan|ThousandGuests|TooManyElements|EveryRouteWithEveryCredential'
}
slow() { slower $(having TestSlow $(pure)); }
fuzz() { nice test/fuzz.sh 2000x; }
vuln() { test/vuln.sh; }
promises() { # against all releases but the oldest
	local commit code=0
	for commit in $(sed '$d' test/previous); do
		nice test/promises.sh "$commit" || code=1
	done
	return $code
}
package() { slower $debian; }
slow_fleet() { # parallel tests have separate fleets and mostly wait, so more of them run than there are processors
	previous '1d;$!p' && slower -p 1 -parallel 4 $fleet
}
slow_kernel() { slower -p 1 $(having TestSlow $kernel); }
networks() { gotest -count=1 -timeout=60m -parallel 4 $networks; }
slow_qemu() { slower $qemu; }
slow_browser() { # two tests at a time. Each half has its own fleet, and always the same tests in the same order
	local other code
	node_modules && slower ./test/chromium || return
	browser_half 1 &
	other=$!
	browser_half 2
	code=$?
	wait $other && return $code
}
browser_half() { # 1 or 2
	slower ./test/browser -run "^($(grep -ho '^func TestSlow\w*' test/browser/*_test.go | cut -c6- | sed -n "$1~2p" | paste -sd '|'))\$"
}

release_build() { for_release $(having TestRelease $(pure) $debian); }
release_upgrade() { previous '$p' && for_release ./test; }

moves() { gotest -count=1 -timeout=60m -run='^TestSlowAStormOfMovesBetweenSubnets$' ./test -args -moves=100; }
bystanders() { gotest -count=1 -timeout=60m -run='^TestBystanders' ./test -args -bystander-rounds=30 -bystander-seed=$RANDOM; }
