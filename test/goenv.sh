# shellcheck shell=bash
# The environment of the go command in the test suite. Source this file in your shell, and go test uses the packages that the suite has
# compiled, and those of `make build` and of other checkouts.
#
# Tests are linked without debug information, so the compiler need not write any: that saves a quarter of its time.
case ${GOFLAGS:-} in
*toolexec*) ;; # sourced before
*) export GOFLAGS="-trimpath -gcflags=all=-dwarf=false '-toolexec=\"$(realpath "$(dirname "${BASH_SOURCE[0]}")")/toolexec.sh\"' ${GOFLAGS:-}" ;;
esac
if [ "${GOTOOLCHAIN:-auto}" = auto ]; then # tools and earlier releases have their own go.mod, but must use the checkout's Go
	GOTOOLCHAIN=$(go -C "$(dirname "${BASH_SOURCE[0]}")" env GOVERSION 2> /dev/null || echo local)
	export GOTOOLCHAIN=${GOTOOLCHAIN%% *}
fi
export CGO_ENABLED=0
export GORACE=atexit_sleep_ms=0 # or each command with the race detector takes a second longer

# Programs that run only briefly are compiled without optimization, which halves the time. The standard library is in the cache already.
unoptimized() { GOFLAGS="$GOFLAGS '-gcflags=all=-dwarf=false -N -l' -gcflags=std=-dwarf=false" "$@"; }
# The same saving for an earlier release, whose agents must keep up with the others. Most of its dependencies are in the cache already.
without_inlining() { GOFLAGS="$GOFLAGS '-gcflags=github.com/palisade/palisade/...=-dwarf=false -l'" "$@"; }
