#!/usr/bin/env bash
# Prints the path of a directory with the files of a commit. The directory is made at the first call, below .cache.
#
#   test/source-of.sh COMMIT
set -euo pipefail
cd "$(dirname "$0")/.."
dir=$PWD/.cache/source-$1
if [ ! -d "$dir" ]; then
	git cat-file -e "$1^{commit}" || { echo "source-of: this clone lacks the commit $1; git fetch --unshallow brings it" >&2; exit 1; }
	mkdir -p .cache
	draft=$(mktemp -d "$dir.XXXXXX")
	git archive "$1" | tar -x -C "$draft"
	mv -T "$draft" "$dir" 2> /dev/null || rm -rf "$draft" # another stage was quicker
fi
echo "$dir"
