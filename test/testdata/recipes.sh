# shellcheck shell=bash
# Set-up and checks around the manual's recipes, for TestTheManualOnTheDemo.

# Unlike "!", this ends a script under "set -e" if the command succeeds.
refused() { ! "$@"; }

# Later commands get this password, which a reader would type.
type_password() {
	password=$1
	palisade() { command palisade "$@" --password-file - <<< "$password"; }
}

check_grace_period() {
	refused palisade block add guest1 --reason unpaid
	palisade exemption rm "$(palisade -o json exemption ls 42 --account | jq -r '.items[0].id')"
	palisade block edit 42 --at +10d --for 28d
	palisade exemption add 42 --account --reason unpaid --for 14d --note 'promised to pay'
	refused palisade block add guest1 --reason unpaid
	palisade unblock 42 --account --reason unpaid
	palisade exemption rm 42
}

check_open_ports() {
	id=$(palisade -o json block ls --reason no-mail | jq -r '.items[0].id')
	palisade -o json exemption ls --block "$id" | jq -e '.items | length == 2'
	palisade unblock "$id"
}

use_api_with_curl() {
	api() { curl -sS --fail-with-body --unix-socket "${PALISADE_SOCKET:-/run/palisade/palisade.sock}" "$@"; }
	id=$(api 'http://palisade/v1/blocks?wait=enforced' --json '{"target": {"vm": "guest1"}, "reason": "abuse",
		"kind": "ports", "ports": ["tcp/25"], "direction": "out", "duration": "2h"}' | jq -r .id)
	tag=$(api -o /dev/null -D - "http://palisade/v1/blocks/$id" | tr -d '\r' | sed -n 's/^ETag: //Ip')
	api -X PATCH "http://palisade/v1/blocks/$id" -H "If-Match: $tag" --json '{"ends_at": null, "note": "ticket 4711"}'
	api -X PUT 'http://palisade/v1/lists/mine' -H 'Content-Type: text/plain' --data-binary @feed.txt
	api 'http://palisade/v1/blocks' --json '{"target": {"list": "mine"}, "direction": "out", "reason": "attack", "duration": "30d"}'
	api 'http://palisade/v1/blocks/bulk' -H 'Content-Type: application/jsonl' --data-binary @holds.jsonl
	api -X DELETE 'http://palisade/v1/blocks?vm=guest1&reason=abuse'
}

use_billing_token() {
	palisade keys ca show --pem > ca.pem
	palisade token create billing --role billing --expires +365d > billing.token
	chmod 600 billing.token
	billing() { palisade --server https://127.0.0.1:18441 --ca ca.pem --token-file billing.token "$@"; }
	billing block add 42 --account --reason unpaid --key invoice-17
	billing block lift 42 --account --reason unpaid --actor token:billing
	for body in "{\"do_not_block_until\": \"$(date -u -d '+7 days' +%FT%TZ)\"}" '{}'; do
		curl -sS --noproxy '*' --fail-with-body --cacert ca.pem -H "Authorization: Bearer $(cat billing.token)" \
			-X PUT https://127.0.0.1:18441/v1/accounts/42 --json "$body"
	done
	billing vm set guest1 --owner acct-43
}

# The steps that "After a theft" gives in sentences.
lock_out_thief() {
	palisade token rm billing
	palisade keys rotate
	palisade keys ca show
	for id in $(palisade -o json join-token ls | jq -r '.items[].id'); do palisade join-token rm "$id"; done
	palisade node retire node-3 --force
}

report_debtor() { # TOKEN CLIENT: creates a billing system whose only service is suspended
	curl -sSk --noproxy '*' --fail-with-body -H "Authorization: Bearer $(palisade token create "$1" --role billing)" \
		"https://127.0.0.1:18441/v1/billing/services?by=id&complete=true&set_owners=true&queried_at=$(date -u +%FT%TZ)" \
		-d '{"id":"1","client":"'"$2"'","vm":"vm700","state":"suspended"}'
}

bill_in_old_system() {
	palisade vm set vm700 --create
	report_debtor old 7
	palisade exemption add vm700 --port tcp/25
	printf '7 new-1042\r\n' > clients.txt
}

check_new_system() {
	palisade -o json block ls vm700 | jq -e '[.items[].actor] == ["token:new"]'
	palisade -o json exemption ls vm700 | jq -e '.items | length == 1'
	palisade -o json vm show vm700 | jq -e '.owner == "new-1042"'
}
