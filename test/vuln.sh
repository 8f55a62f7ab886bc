#!/usr/bin/env bash
# Looks for known vulnerabilities in what the program calls, with govulncheck in the version that
# deploy/debian/tools/go.mod pins. VULNDB names another database than Go's own, for example file:///srv/vulndb.
# Exit codes: 0 none are known; 3 some are; 75 the database can't be reached, so nothing was checked.
set -uo pipefail
cd "$(dirname "$0")/.."
. test/goenv.sh
db=${VULNDB:-https://vuln.go.dev}
# To build govulncheck takes a minute, so a server is asked first. Any answer will do: govulncheck reports the wrong ones.
if [[ $db = http* ]] && ! curl --silent --show-error --max-time 30 --output /dev/null "$db/index/db.json.gz"; then
	echo "vuln: NOT CHECKED: the database of vulnerabilities at $db can't be reached from here" >&2
	exit 75
fi
bin=$(go -C deploy/debian/tools tool -n govulncheck) || exit 1
exec "$bin" -db "$db" ./...
