package dependency

import (
	"strings"
	"testing"
	"testing/fstest"
)

func hosts(servers []Server) (all string) {
	for _, s := range servers {
		all = strings.TrimSpace(all + " " + s.Host)
	}
	return all
}

func TestResolversBehindAStub(t *testing.T) {
	for name, content := range map[string]string{
		"run/systemd/resolve/resolv.conf":     "# nameserver 192.0.2.9\nnameserver 192.0.2.53\r\nnameserver 2001:db8::53\n",
		"etc/dnsmasq.d/upstream":              "#server=192.0.2.9\nserver=192.0.2.53#5353\nserver=/example.com/2001:db8::53\n",
		"etc/unbound/unbound.conf.d/tls.conf": "forward-zone:\n forward-addr: 192.0.2.53@853#dns.example\n forward-addr: 2001:db8::53\n",
		"etc/bind/named.conf.options":         "options {\n// forwarders { 192.0.2.9; };\n forwarders {\n 192.0.2.53; 2001:db8::53;\n };\n};",
	} {
		root := fstest.MapFS{"etc/resolv.conf": {Data: []byte("nameserver 127.0.0.53\n")}, name: {Data: []byte(content)}}
		if got := hosts(Resolvers(root)); got != "192.0.2.53 2001:db8::53" {
			t.Errorf("%s: %s", name, got)
		}
	}
}

func TestOnlyTheHostOfAnAddressIsKept(t *testing.T) {
	env := map[string]string{"HTTPS_PROXY": "ann:secret@proxy.example:3128", "http_proxy": "http://[2001:db8::1]:80/"}
	all := append(Proxies(func(name string) string { return env[name] }), At("", "/run/mysqld.sock"), At("", "db.example:3306"))
	if got := hosts(all); got != "proxy.example 2001:db8::1 db.example" {
		t.Error(got)
	}
}
