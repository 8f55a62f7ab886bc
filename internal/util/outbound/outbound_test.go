package outbound

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"strings"
	"testing"
)

// TestWhereConnectionsMayGo only checks addresses, and sends nothing.
func TestWhereConnectionsMayGo(t *testing.T) {
	n := Network{
		Allowed: []netip.Prefix{netip.MustParsePrefix("10.20.0.0/16")},
		Nodes:   func() []netip.Addr { return []netip.Addr{netip.MustParseAddr("9.9.9.10")} },
	}
	// Each value lists the ways by which an address may be reached. name: by a name that was public when the URL was set. plain: the same
	// without encryption. inner: by a name that was private then. address: by the address itself in the URL. redirect: by a redirect.
	for address, want := range map[string]string{
		"9.9.9.9": "name inner address redirect", "2620:fe::fe": "name inner address redirect",
		"9.9.9.10":         "inner address", // a node of the fleet
		"10.20.3.4":        "name plain inner address",
		"::ffff:10.20.3.4": "name plain inner address",
		"10.21.0.1":        "inner address", "192.168.1.1": "inner address", "fd00::1": "inner address", "100.64.0.1": "inner address",
		"127.0.0.1": "", "::1": "", "::ffff:127.0.0.1": "", "0.0.0.0": "", "::": "",
		"169.254.169.254": "", "fe80::1%eth0": "", "224.0.0.1": "", "255.255.255.255": "",
		"64:ff9b::a00:1": "", "2002:a00:1::": "", "192.0.2.1": "",
	} {
		var got []string
		for _, way := range []struct {
			name string
			Server
		}{
			{"name", Server{Host: "mail.example.com"}}, {"plain", Server{Host: "mail.example.com", Plain: true}},
			{"inner", Server{Host: "mail.example.com", Inner: true}},
			{"address", Server{Host: address}}, {"redirect", Server{Host: "mail.example.com", Inner: true, foreign: true}},
		} {
			if n.Check(way.Server, netip.MustParseAddr(address)) == nil {
				got = append(got, way.name)
			}
		}
		if ways := strings.Join(got, " "); ways != want {
			t.Errorf("%s may be reached by %q, want %q", address, ways, want)
		}
	}
	feeds := Network{Local: true}
	for host, want := range map[string]bool{"127.0.0.1": true, "localhost": true, "lists.example.com": false, "127.0.0.2": false} {
		if err := feeds.Check(Server{Host: host}, netip.MustParseAddr("127.0.0.1")); (err == nil) != want {
			t.Errorf("a feed at %s: %v", host, err)
		}
	}
}

// The address is checked when the connection is made, because a name may resolve to any address.
func TestANameCantLeadToTheLoopback(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	_, port, _ := net.SplitHostPort(l.Addr().String())
	for _, host := range []string{"localhost", "127.0.0.1"} {
		conn, err := (&Network{Advice: "ask"}).Dial(t.Context(), Server{Host: host}, port, false)
		if err == nil || !strings.Contains(err.Error(), "ask") {
			t.Errorf("%s: %v, %v", host, conn, err)
		}
	}
	allowed := Network{Allowed: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}}
	conn, err := allowed.Dial(t.Context(), Server{Host: "127.0.0.1", Plain: true}, port, false)
	if err != nil {
		t.Fatal(err)
	}
	_ = conn.Close()
}

// TestARedirectStaysOutside asks a server on the loopback, which redirects the agent to another one there.
func TestARedirectStaysOutside(t *testing.T) {
	asked := false
	target := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { asked = true }))
	defer target.Close()
	_, port, _ := net.SplitHostPort(target.Listener.Addr().String())
	to := ""
	source := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/here" {
			return
		}
		http.Redirect(w, r, to, http.StatusFound)
	}))
	defer source.Close()
	n := Network{Local: true}
	for _, c := range []struct {
		to, want string
		most     int
	}{
		{"/here", "", 5}, {"/again", "more than 5 redirects", 5}, {fmt.Sprintf("http://localhost:%s/", port), "a redirect leads to", 5},
		{"http://[::ffff:127.0.0.1]:" + port, "a redirect leads to", 5},
	} {
		to = c.to
		res, err := n.Client(Server{Host: "127.0.0.1"}, c.most).Get(source.URL)
		if (c.want == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.to, err, c.want)
		}
		if err == nil {
			_ = res.Body.Close()
		}
	}
	if asked {
		t.Error("the other server was asked")
	}
	res, err := n.Client(Server{Host: "127.0.0.1"}, 0).Get(source.URL)
	if err != nil || res.StatusCode != http.StatusFound {
		t.Errorf("without redirects: %v, %v", res, err)
	}
	_ = res.Body.Close()
}
