package test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// appOwners are the customers who have an app, which is named like them.
var appOwners = []string{"alice", "bob"}

// setUpApps runs the apps of appOwners on one machine, and returns their addresses.
func (l *lab) setUpApps(t *testing.T) (addresses map[string]string) {
	t.Helper()
	l.lend(t, "front", "one")
	addresses = map[string]string{}
	for _, owner := range appOwners {
		addresses[owner] = strings.TrimSpace(l.palisade(t, "app", "run", siteNamed(t, owner), "--account", owner, "--disk", "64MiB",
			"--cpu", "0.4", "--env", "GREETING=hello"))
	}
	return addresses
}

func siteNamed(t *testing.T, name string) string {
	t.Helper()
	site := filepath.Join(t.TempDir(), name+".tar")
	if err := fleet.WriteSite(site); err != nil {
		t.Fatal(err)
	}
	return site
}

// visitApps sends visitors to the apps of all customers but one. The function that it returns checks that each of them was answered.
func (l *lab) visitApps(t *testing.T, addresses map[string]string, except string) (check func()) {
	t.Helper()
	var all []*visitors
	for owner, address := range addresses {
		v := &visitors{l: l, url: address}
		l.Eventually(t, "the app of "+owner+" answers", func() error { _, err := v.get(t); return err })
		if owner != except {
			t.Cleanup(v.start(t, 100*time.Millisecond))
			all = append(all, v)
		}
	}
	return func() {
		for _, v := range all {
			if _, err := v.get(t); err != nil || v.fails.Load() > 0 {
				t.Errorf("visitors of %s were turned away: %v, %v", v.url, v.last.Load(), err)
			}
		}
	}
}

// deployOverOthers tries to run an app with the name of another customer's app, and one with its port. Both are refused.
func deployOverOthers(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	other := appOwners[0]
	if other == g.Owner {
		other = appOwners[1]
	}
	var app struct{ Addresses []string }
	l.api(t, "GET", "/v1/apps/"+other, nil, &app)
	port := strings.Trim(app.Addresses[0][strings.LastIndex(app.Addresses[0], ":"):], ":/")
	for _, args := range [][]string{{siteNamed(t, other)}, {siteNamed(t, "new"), "--listen", port}} {
		_, err := l.Palisade(t.Context(), append([]string{"app", "run", "--account", g.Owner, "--env", "GREETING=bye"}, args...)...)
		if err == nil || !strings.Contains(err.Error(), "app "+other) {
			t.Errorf("app run %q: %v", args, err)
		}
	}
	return nil, func() {}
}

// linkApp links the app of a guest's owner to the guest's private address, which another customer has too. That one's app is refused.
func linkApp(t *testing.T, l *lab, g fleet.Guest) ([]string, func()) {
	for _, app := range appOwners {
		_, err := l.Palisade(t.Context(), "app", "connect", app, "db="+g.VM+"@"+g.PrivateNICs[0].Address+":7")
		if (err == nil) != (app == g.Owner) {
			t.Errorf("the link from the app of %s: %v", app, err)
		}
	}
	return nil, func() { l.palisade(t, "app", "disconnect", g.Owner, "db") }
}
