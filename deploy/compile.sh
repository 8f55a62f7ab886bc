#!/usr/bin/env bash
# Runs a go command with -v, and reports every 10 s how many packages it has compiled. Go itself prints nothing, or a thousand names.
#
#   deploy/compile.sh WHAT go build -v ...
set -uo pipefail
what=$1
shift
echo "compiling $what; with an empty build cache, that takes a few minutes"
"$@" 2>&1 > /dev/null | {
	packages=0 modules=0 reported=0
	while IFS= read -r line; do
		if [[ $line =~ ^[[:alnum:]_./-]+$ ]]; then
			packages=$((packages + 1))
		elif [[ $line = "go: downloading "* ]]; then
			[ $((modules++)) != 0 ] || echo "  downloading Go modules"
		else
			printf '%s\n' "$line" >&2
		fi
		if [ $((SECONDS - reported)) -ge 10 ]; then
			reported=$SECONDS
			echo "  $SECONDS s: $packages packages compiled"
		fi
	done
}
