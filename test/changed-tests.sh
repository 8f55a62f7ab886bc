#!/usr/bin/env bash
# Prints package and name of each test whose function differs from that in a commit, also by changes that are not committed. Tests in the
# files that changed last come first.
#
#   test/changed-tests.sh COMMIT
set -euo pipefail
cd "$(dirname "$0")/.."
[ $# = 1 ] || { sed -n '2,5p' "$0" | sed 's/^# \{0,1\}//' >&2; exit 2; }
base=$(git rev-parse --verify --quiet "$1^{commit}") || { echo "changed-tests: '$1' is not a commit of this clone" >&2; exit 2; }

one_line_each() { awk '/^func Test[A-Z]/ && !/^func TestMain\(/ { inside = 1 } inside { printf "%s", $0 }
	inside && /^}|^func.*}$/ { inside = 0; print "" }' | sort; }

{
	git ls-files --others --exclude-standard '*_test.go'
	git diff --name-only HEAD -- '*_test.go'
	git log --format= --name-only "$base..HEAD" -- '*_test.go'
} | awk 'NF && !seen[$0]++' | while read -r file; do
	[ -e "$file" ] || continue
	comm -13 <(git show "$base:$file" 2> /dev/null | one_line_each) <(one_line_each < "$file") |
		sed -E "s|^func (\w+).*|./$(dirname "$file") \1|"
done
