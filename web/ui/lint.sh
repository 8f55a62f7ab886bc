#!/usr/bin/env bash
# Runs Prettier and ESLint on the page, and on all other JavaScript and TypeScript of the repository. With --fix, they rewrite the files.
# They skip the files in .prettierignore, and tap.js.
set -euo pipefail
cd "$(dirname "$0")/../.."
ui=web/ui
case "$*" in
'') format=--check ;;
--fix) format=--write ;;
*) echo "usage: $0 [--fix]" >&2; exit 2 ;;
esac

files() { # PATTERN...: the scripts, and the files that match
	git ls-files -z --cached --others --exclude-standard '*.[jt]s' '*.[cm][jt]s' '*.svelte' "$@" ':!web/dist' ':!test/bench/tap.js'
}

status=0
files | xargs -0 $ui/node_modules/.bin/eslint --config $ui/eslint.config.js --max-warnings 0 --no-warn-ignored "$@" || status=1
files "$ui/"'*'.{css,html,json} |
	xargs -0 $ui/node_modules/.bin/prettier --config $ui/prettier.config.js --ignore-path $ui/.prettierignore $format || status=1
exit $status
