#!/usr/bin/env bash
# Checks that programs which were written for a release still work: compares the exported Go names, the HTTP API, and the lists of commands,
# flags, config keys and metrics with those of the release. Prints each difference that would break such a program.
#
#   test/promises.sh COMMIT
#
# If test/broken/COMMIT.txt exists, its lines are the known differences, which its README explains. COMMIT has seven digits there.
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# = 1 ] || { sed -n '2,7p' "$0" | sed 's/^# \{0,1\}//' >&2; exit 2; }
. test/goenv.sh
export LC_ALL=C
release=$(git rev-parse "$1^{commit}")
source=$(test/source-of.sh "$release")
module=$(go list -m)
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

apidiff=$(unoptimized go -C test/tools tool -n apidiff)

# A type that has moved below internal keeps its name as an alias, so programs notice nothing. But apidiff takes it for another type, and
# does not look into it. So without_moves leaves out these reports, and moved_types compares such types with their new packages.
without_moves() {
	awk '{
		line = $0
		sub(/internal\/incus\./, "inventory/incus.", line) # programs could not import it from its old place
		sub(/ internal\/bridgeport\./, " feature/move/internal/bridgeport.", line) # they can import it from neither place
		gsub(/[a-z\/]+\/internal\/[a-z]+\./, "", line)
		gsub(/(httpapi|feature\/move)\./, "", line)
		gsub(/\[A any\]/, "[A]", line)
		sub(/ sent(\)| to )/, " Fields&", line); sub(/ Fields sent/, " Fields", line) # Fields was an alias of sent
		if (!match(line, /: changed from /)) { print; next }
		split(substr(line, RSTART + RLENGTH), types, " to ")
		if (tolower(types[1]) != tolower(types[2])) print # a move exports the types of fields, which programs could not name
	}'
}

moved_types() {
	local now public before names
	for now in httpapi/api httpapi/internal/access httpapi/internal/blocks feature/move/internal/{homeapi,migrate,state} \
		feature/apps/internal/{apitypes,state}; do
		public=${now%/internal/*}
		before=$([ -d "$source/$now" ] && echo "$now" || echo "$public")
		[ -d "$source/$before" ] || continue
		names=$(sed -nE "s/^type ([A-Z]\w*)(.* =)? ${now##*/}\..*/\1/p" "$public"/*.go | paste -sd'|')
		(cd "$source" && "$apidiff" -allow-internal -w "$work/moved" "$module/$before")
		"$apidiff" -allow-internal -incompatible "$work/moved" "$module/$now" | sed -E "s|$module/||g" |
			sed -nE "/^- \w+: removed$/d; s#^- (\(?\*?($names)\b)#$public.\1#p"
	done
}

go_names() { # apidiff leaves out packages below internal. fsm.Format, wire.Kinds and hostapi.Level grow by design
	(cd "$source" && "$apidiff" -m -w "$work/api" "$module")
	"$apidiff" -m -incompatible "$work/api" "$module" 2> "$work/log" | sed -E "s|^- (package )?($module/\|\./)?||; s|$module/||g" |
		sed -E '/^! second, different message for obj \w+ (test|cmd)[/.]/,+2d' |
		sed -E '/^(test|cmd)[/.:]/d; /^(fsm\.Format|httpapi\/wire\.Kinds|feature\/apps\/hostapi\.Level): value changed/d' || { cat "$work/log" >&2; return 1; }
}

http_api() { # documents up to 0.6 lack the maximum of 16-bit fields, although larger values were refused
	"$(unoptimized go -C test/tools tool -n oasdiff)" breaking --severity-levels test/tools/oasdiff-levels.txt --format singleline --color never \
		"$source/docs/openapi.json" docs/openapi.json | sed -nE 's/^(error|warning) at .*, in API (.*\[[a-z-]+\])\..*/\2/p' |
		sed '/ max was set to `65535\.00` /d'
}

lists() { # tests compare these lists with the build. So it remains to check that nobody has deleted a line
	git diff --unified=0 "$release" -- '*/testdata/promised-*.txt' | sed -nE 's/^-([^-].*)/\1: removed/p'
}

{ { go_names; moved_types; } | without_moves; http_api; lists; } > "$work/found"
known=test/broken/${release:0:7}.txt
[ -e "$known" ] || known=/dev/null
if ! diff <(sed '/^#/d' "$known" | sort) <(sort -u "$work/found") > "$work/diff"; then
	sed -nE "s|^> |breaks programs for ${release:0:7}: |p; s|^< |works again, so remove it from $known: |p" "$work/diff"
	exit 1
fi
echo "${release:0:7}: no new differences, and $(wc -l < "$work/found") known ones"
