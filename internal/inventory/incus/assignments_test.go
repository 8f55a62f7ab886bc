package incus

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/wait"
)

// serveNetworks starts the member m1 of a cluster, which fails to answer the path broken.
func serveNetworks(t *testing.T, broken string) (socket string) {
	answers := map[string]string{ // by project and path
		"/1.0":          `{"environment": {"server_name": "m1", "server_clustered": true}}`,
		"/1.0/projects": `[{"name": "default"}, {"name": "plain"}, {"name": "own", "config": {"features.networks": "true"}}]`,
		"default/1.0/networks": `[{"name": "br0", "type": "bridge"},
			{"name": "net", "type": "bridge", "managed": true, "config": {"ipv6.address": "2001:db8::1/64", "ipv4.nat.address": "192.0.2.4"}}]`,
		"default/1.0/networks/net/forwards": `[
			{"listen_address": "192.0.2.1", "location": "m1", "ports": [{"target_address": "10.0.0.2"}, {"target_address": "10.0.0.3"}]},
			{"listen_address": "192.0.2.2", "location": "m2", "config": {"target_address": "10.0.0.2"}},
			{"listen_address": "192.0.2.4", "location": "m1", "config": {"target_address": "10.0.0.2"}}]`,
		"own/1.0/networks":              `[{"name": "net", "type": "ovn", "managed": true}]`,
		"own/1.0/networks/net/forwards": `[{"listen_address": "192.0.2.5", "config": {"target_address": "10.0.0.2"}}]`,
	}
	delete(answers, broken)
	socket = serve(t, func(w http.ResponseWriter, r *http.Request) {
		fmt.Fprintf(w, `{"metadata": %s}`, answers[r.FormValue("project")+r.URL.Path])
	})
	dir := filepath.Join(dataDir(socket), "networks/net")
	if err := os.MkdirAll(filepath.Join(dir, "dnsmasq.hosts"), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, content := range map[string]string{
		"dnsmasq.hosts/web.eth0": "02:00:00:00:00:02,10.0.0.2,[2001:db8::2],web\n",
		"dnsmasq.leases": "9 02:00:00:00:00:02 10.0.0.2 web *\n9 02:00:00:00:00:03 10.0.0.3 db *\nduid 00:01\n" +
			"9 7 2001:db8::3 db 00:03:00:01:02:00:00:00:00:03\n9 7 2001:db8::4 short 00\n",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return socket
}

func TestAssignments(t *testing.T) {
	daemon := serveNetworks(t, "")
	for _, socket := range []string{daemon, serve(t, relay(func() (string, error) { return daemon, nil }))} {
		book, err := new(addressReader).read(t.Context(), socket)
		if err != nil {
			t.Fatal(err)
		}
		book.onLink = parseOnLink("20010db8000900000000000000000001 02 40 00 80 br0\nfe800000000000000000000000000001 02 40 20 80 br0\n")
		for name, c := range map[string]struct {
			project string
			nic     device
			want    string
		}{
			"reserved leases": {"plain", device{Network: "net", MAC: "02:00:00:00:00:02"},
				"2001:db8::ff:fe00:2/128 nic, 10.0.0.2/32 nic, 2001:db8::2/128 nic, 192.0.2.1/32 translated"},
			"dynamic leases": {"plain", device{NICType: "bridged", Parent: "net", MAC: "02:00:00:00:00:03"},
				"10.0.0.3/32 allowed, 2001:db8::3/128 allowed, 2001:db8::ff:fe00:3/128 nic"},
			"an unmanaged bridge": {"plain", device{NICType: "bridged", Parent: "br0", MAC: "02:00:00:00:00:02", IPv4Routes: "198.51.100.0/28"},
				"198.51.100.0/28 nic, 2001:db8:9::ff:fe00:2/128 allowed"},
			"a tenant's network": {"own",
				device{Network: "net", IPv4: "10.0.0.2", IPv4Routes: "198.51.100.0/28", IPv4ExternalRoutes: "192.0.2.8/29"},
				"198.51.100.0/28 allowed, 192.0.2.8/29 nic, 192.0.2.5/32 translated"},
		} {
			c.nic.Type = "nic"
			in := instance{Project: c.project, Devices: map[string]device{"eth0": c.nic}}
			book.assign(&in)
			var got []string
			for _, a := range in.assignments {
				got = append(got, fmt.Sprintf("%s %s", a.Prefix, a.Use))
			}
			if strings.Join(got, ", ") != c.want || in.addressError != "" {
				t.Errorf("%s: %q, %s; want %s", name, got, in.addressError, c.want)
			}
		}
	}
}

func TestHalfReadNetworksAreReported(t *testing.T) {
	r := addressReader{changed: make(chan struct{}, 1)}
	go r.run(t.Context(), serveNetworks(t, "own/1.0/networks/net/forwards"))
	wait.Receive(t, "the first round", r.changed)
	var in instance
	r.current().assign(&in)
	if !strings.Contains(in.addressError, "/forwards") {
		t.Errorf("the error is %q", in.addressError)
	}
}
