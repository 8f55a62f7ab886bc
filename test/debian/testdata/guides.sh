# shellcheck shell=bash
# Set-up and probes of TestReleaseNoGuideUndoesAnother. They run inside its machines, in /shared.

# The resolver, the mail relay, the database, the webhook and the feed. The feed lists all of them.
needed_servers=(198.18.0.{53,25,33,44,80})

start_office() {
	for address in "${needed_servers[@]}"; do ip addr add "$address/32" dev br0; done
	printf '%s.example.com\n' '198.18.0.25 mail' '198.18.0.33 db' '198.18.0.44 billing' '198.18.0.80 lists' '10.0.0.5 panel' \
		'10.0.0.5 acme' '10.0.0.1 palisade' '10.0.0.1 kvm1' '10.0.0.2 kvm2' > /etc/names
	systemd-run dnsmasq -k -C /dev/null --no-resolv --no-hosts -H /etc/names --local=/com/ --bind-interfaces -a 198.18.0.53
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 90 -subj /CN=site -keyout site.key -out site.crt \
		-addext 'subjectAltName=DNS:*.example.com,DNS:status.example.net'
	systemd-run --same-dir python3 webhook.py
	jq -n '{pebble: {listenAddress: ":14000", managementListenAddress: ":15000", certificate: "site.crt", privateKey: "site.key",
		httpPort: 80, tlsPort: 443}}' > pebble.json
	systemd-run --same-dir -E PEBBLE_VA_NOSLEEP=1 -E PEBBLE_WFE_NONCEREJECT=0 pebble -config pebble.json -dnsserver 198.18.0.53:53
	curl -fsS --retry 60 --retry-delay 1 --retry-all-errors --cacert site.crt -o pebble.crt https://acme.example.com:15000/roots/0
	trust_site
	postconf myhostname=mail.example.com myorigin=example.com mydestination=example.com,localhost inet_interfaces=all \
		local_recipient_maps= luser_relay=root smtpd_tls_cert_file=/shared/site.crt smtpd_tls_key_file=/shared/site.key \
		smtpd_peername_lookup=no
	postconf -M 'submission/inet=submission inet n - y - - smtpd'
	newaliases
	systemctl restart postfix postfix@-
}

trust_site() {
	cat site.crt pebble.crt >> /etc/ssl/certs/ca-certificates.crt
	printf '%s\n' '' 'server = https://acme.example.com:14000/dir' {agree-tos,register-unsafely-without-email,non-interactive}' = true' \
		>> /etc/letsencrypt/cli.ini
}

prepare_node() {
	trust_site
	mkdir /var/lib/vms
	sed -i 's/^driver = .*/driver = "static"/' /etc/palisade/palisade.toml
	install -m 644 record.crt /etc/palisade
	install -m 644 site.crt /etc/palisade/status.example.net.pem
	install -g palisade -m 640 site.key /etc/palisade/status.example.net.key
}

list_vm() {
	jq -n --arg n "$1" '{id: "vm\($n)", owner: "acct-\($n)", phase: "running",
		nics: [{mac: "52:54:00:00:00:0\($n)", tap: "tap\($n)", addresses: ["198.18.1.\($n)"]}]}' > /var/lib/vm.new
	mv /var/lib/vm.new "/var/lib/vms/vm$1.json"
}

distribute_ca() {
	tee {.,/etc/fail2ban,/etc/prometheus,/etc/nginx}/palisade-ca.pem /etc/postfix/palisade.pem < ca.pem
	systemctl restart nginx prometheus
}

online() { ping -nq -c 1 -W 1 "198.18.1.$1"; }
offline() { online 5 && ! ping -nq -c 3 -i 0.2 -W 1 "198.18.1.$1"; }
api() { curl -fsS -m 20 -H "Authorization: Bearer $(cat dashboard.token)" "$@"; }
leader() { palisade status -o json | jq -er 'select(.quorum) | .leader'; }
has_voters() { test "$(palisade node ls | grep -cE '^\S+ +(leader|voter) ')" = "$1"; }
has_problem() { palisade status | grep "$1"; }
banned() { palisade block ls --bans | grep -wF "$1"; }
not_banned() { palisade block ls --bans > /run/bans && ! grep -wF "$1" /run/bans; }
mail_text() { python3 -m quopri -d < /var/mail/root; }
customer_page() { curl -fsS -m 20 --resolve "status.example.net:8443:$1" "$(cat customer.url)" | grep vm1; }

report_abuse() {
	printf 'Subject: Spam from %s\n\nSpam from %s at %s\n' "$1" "$1" "$(date -Is)" | sendmail -f "noc@net${1##*.}.example" abuse@example.com
}

bill() {
	php <<- END
		<?php require 'Palisade.php';
		(new Palisade(['servers' => ['https://10.0.0.1:8440', 'https://10.0.0.2:8440'], 'token' => file_get_contents('billing.token'),
			'ca' => 'palisade-ca.pem']))->$1('vm1', ['by' => 'id']);
	END
}

unpaid() {
	printf 'vm\tclient\n' > /run/unpaid
	for n; do printf 'vm%s\tacct-%s\n' "$n" "$n" >> /run/unpaid; done
}

announce() { # Makes an event, for a new recipient: further mails to the same one would be collected for minutes.
	palisade notify recipients set "$1" --email noc@example.com
	palisade notify rules set "$1" --events block_lifted --to "$1"
	palisade block add vm5 --port udp/9 --reason "$1"
	palisade block lift vm5 --reason "$1"
}

publish_feed() {
	printf '%s\n' "$1" 198.19.0.0/16 "${needed_servers[@]}" > scanners.new
	mv scanners.new scanners.txt
}

reload_feed() { # A changed feed is loaded at once.
	publish_feed "$1"
	sed -i "s/^interval = .*/interval = \"$((60 + ${1##*.}))m\"/" fleet.toml
	palisade config apply fleet.toml
}

feed_has() {
	palisade list show scanners --entries | grep -wF "$1"
	for address in "${needed_servers[@]}"; do palisade list show scanners | grep "left out.*$address"; done
}

host_is_ready() {
	heard=$(palisade host ls -o json | jq -er '.items[] | select(.state == "ready") | .heard')
	test "$(date -d "$heard" +%s)" -ge "$(cat probe.start)"
}

scraped() {
	local up="up{instance=\"$1:8440\"}"
	curl -fsS localhost:9090/api/v1/query --data-urlencode "query=$up == 1 and timestamp($up) > $(cat probe.start)" | jq -e '.data.result[0]'
}

serves_newest_certificate() {
	openssl x509 -in /etc/letsencrypt/live/palisade.example.com/cert.pem -noout -pubkey > /run/newest.pub
	api --pinnedpubkey /run/newest.pub https://palisade.example.com:8440/v1/vms
}
