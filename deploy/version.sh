#!/bin/sh
# Prints the version of this source tree, from cmd/palisade/VERSION and, in a git checkout, the commit.
#
#   version.sh           for the program, such as 0.6.0-dev+1a2b3c4d
#   version.sh package   for dpkg and rpm, such as 0.6.0~dev+20261229031720.1a2b3c4d. It sorts by the time of the commit, and before 0.6.0
#   version.sh time      the time of the commit, in seconds since 1970
set -eu
cd "$(dirname "$0")/.."
file=cmd/palisade/VERSION
number=$(tr -d '\r\n ' < $file)
if [ -e .git ] && time=$(git log -1 --format=%ct 2> /dev/null); then
	commit=$(git rev-parse HEAD | cut -c1-8)
	git diff --quiet HEAD || commit=$commit.dirty
else
	commit='' time=$(stat -c %Y $file) # git archive gives each file the time of the commit
fi
case ${1:-} in
'') echo "$number${commit:++$commit}" ;;
package) echo "$(echo "$number" | tr - '~')+$(date -u -d "@$time" +%Y%m%d%H%M%S)${commit:+.$commit}" ;;
time) echo "$time" ;;
*) echo "usage: version.sh [package|time]" >&2; exit 2 ;;
esac
