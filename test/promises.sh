#!/usr/bin/env bash
# Checks that programs which were written for the last release (test/previous) still work: compares the Go client, the HTTP API, and the
# lists of commands, flags, config keys and metrics with those of the release. Prints each difference that would break such a program.
#
# A Go name, a command or a line of a list may change if docs/upgrade.md names it in backquotes. A field is covered by the name of its type.
set -euo pipefail
cd "$(dirname "$0")/.."
. test/goenv.sh
export LC_ALL=C
release=$(cat test/previous)
source=$(test/source-of.sh "$release")
module=$(go list -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

unless_announced() { # reads lines "NAME: CHANGE"
	local line name
	while IFS= read -r line; do
		name=${line%%: *}
		grep -qF "\`$name\`" docs/upgrade.md || { [[ $name = *.*.* ]] && grep -qF "\`${name%.*}\`" docs/upgrade.md; } || echo "$line"
	done
}

go_client() { # wire.Kinds grows by design
	local apidiff package
	apidiff=$(unoptimized go -C test/tools tool -n apidiff)
	for package in client wire; do
		(cd "$source" && "$apidiff" -w "$work/api" "$module/httpapi/$package")
		"$apidiff" -incompatible "$work/api" "$module/httpapi/$package" |
			sed -E "s|$module/httpapi/||g; s|^- (wire\.)|\1|; s|^- |$package.|; /^wire\.Kinds: value changed/d"
	done
}

http_api() {
	"$(unoptimized go -C test/tools tool -n oasdiff)" breaking --severity-levels test/tools/oasdiff-levels.txt --format singleline --color never \
		"$source/docs/openapi.json" docs/openapi.json | sed -nE 's/^(error|warning) at .*, in API (.*\[[a-z-]+\])\..*/\2/p'
}

# Tests compare the lists with the build. So it remains to check that nobody has deleted a line.
commands=cmd/palisade/testdata/promised-commands.txt
lists() {
	git diff --unified=0 "$release" -- '*/testdata/promised-*.txt' ":!$commands" | sed -nE 's/^-([^-].*)/\1: removed/p'
}

commands_and_flags() { sed -nE 's/^palisade //; s/( (ARG|needs|takes|means|from)\b|=VALUE).*//; p' "$1" | sort -u; }
shown_commands() { # those that are gone although the release's manual tells users to type them. Its glossary only lists spellings
	local name flag
	comm -23 <(commands_and_flags "$source/$commands") <(commands_and_flags $commands) | while IFS= read -r name; do
		flag=$(sed -nE 's/(^|.* )(-.*)/\2/p' <<< "$name")
		if grep -rqE --include='*.md' --exclude=glossary.md "palisade ${name%"$flag"}(.*[ \`])?$flag(\$|[^a-z-])" "$source/docs" "$source/README.md"; then
			echo "$name: removed"
		fi
	done
}

{ go_client | unless_announced; http_api; { lists; shown_commands; } | unless_announced; } > "$work/found"
if [ -s "$work/found" ]; then
	sort -u "$work/found" | sed "s/^/breaks programs for ${release:0:8}: /"
	exit 1
fi
echo "${release:0:8}: no differences but those in docs/upgrade.md"
