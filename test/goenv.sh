# shellcheck shell=bash
# The environment of the go command for the demo and the test suite. Source this file in your shell, and go test uses the packages that they
# have compiled, also in other checkouts. Don't measure speed with it.
#
# Tests are linked without debug information, so the compiler need not write any: that saves a quarter of its time. Our packages and most
# dependencies are compiled without inlining, which saves a third of the rest. The standard library keeps it.
#
# The pattern "std" can't be used for that: Go 1.27 does not apply it to what only a test imports, and would compile everything again.
gcflags_of_modules() { printf "'-gcflags=%s/...=$1' " github.com golang.org google.golang.org; }
case ${GOFLAGS:-} in
*toolexec*) ;; # sourced before
*)
	GOFLAGS="'-toolexec=\"$(realpath "$(dirname "${BASH_SOURCE[0]}")")/toolexec.sh\"' ${GOFLAGS:-}"
	export GOFLAGS="-trimpath -gcflags=all=-dwarf=false $(gcflags_of_modules '-dwarf=false -l') $GOFLAGS"
	;;
esac
# Use the Go that builds releases, even if this machine is set to "local": bugs can depend on it. GOTOOLCHAIN=go1.26.8 chooses another one.
# Tools and earlier releases have their own go.mod, but get the same Go.
if [[ ${GOTOOLCHAIN:-} != go* ]]; then
	GOTOOLCHAIN=$(sed -n 's/^toolchain //p' "$(dirname "${BASH_SOURCE[0]}")/../go.mod")
	export GOTOOLCHAIN
	if ! go version > /dev/null 2>&1; then
		echo "$GOTOOLCHAIN can't be downloaded, so the installed Go is used" >&2
		GOTOOLCHAIN=local
	fi
fi
export CGO_ENABLED=0
export GORACE=atexit_sleep_ms=0 # or each command with the race detector takes a second longer

# Programs that run only briefly are compiled without optimization, which halves the time. The standard library is in the cache already.
unoptimized() { GOFLAGS="$GOFLAGS $(gcflags_of_modules '-dwarf=false -N -l')" "$@"; }
