package test

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

const appsConfig = "[apps]\nlisten = \":7710\"\n"

// palisade runs a command on the first node.
func (l *lab) palisade(t *testing.T, args ...string) string {
	t.Helper()
	out, err := l.Palisade(t.Context(), args...)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

// lend makes machines join. Those whose names begin with "front" are fronts, and the others are backs behind routers.
func (l *lab) lend(t *testing.T, names ...string) []fleet.Lent {
	t.Helper()
	return l.lendWith(t, nil, names...)
}

// lendWith is lend with flags for "host join".
func (l *lab) lendWith(t *testing.T, flags []string, names ...string) (machines []fleet.Lent) {
	t.Helper()
	for _, name := range names {
		role := "back"
		if strings.HasPrefix(name, "front") {
			role = "front"
		}
		m, err := l.Lend(t.Context(), name, role == "back")
		if err == nil {
			err = l.OnLent(t.Context(), m, append(strings.Fields(l.palisade(t, "host", "invite", "--role", role))[1:], flags...)...)
		}
		if err == nil {
			err = l.StartHost(m)
		}
		if err != nil {
			t.Fatal(err)
		}
		machines = append(machines, m)
	}
	return machines
}

// localFile returns the name of a new file with this content.
func localFile(t *testing.T, content string) string {
	t.Helper()
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// TestAnAppRunsOnMachinesOfOthers: a front and two machines behind routers join with the output of "host invite". "app run" returns an
// address that answers until the account is blocked. Then the machines leave.
//
//test:smoke an app, with real containers
func TestAnAppRunsOnMachinesOfOthers(t *testing.T) {
	l := newAppsLab(t)
	palisade := func(args ...string) string { return l.palisade(t, args...) }
	machines := l.lend(t, "one", "two", "front")
	site := filepath.Join(t.TempDir(), "shop.tar")
	if err := fleet.WriteSite(site); err != nil {
		t.Fatal(err)
	}

	const config = "password=\xff\x00\r\n"
	begin := time.Now()
	address := strings.TrimSpace(palisade("app", "run", site, "--app-hosts", "2", "--env", "GREETING=hello",
		"--file", "/etc/shop.conf="+localFile(t, config)))
	t.Logf("from app run to its address %s: %v", address, time.Since(begin))
	visit := func() (string, error) {
		out, err := l.Exec(t.Context(), fleet.Outside, "curl", "-sS", "--max-time", "5", address)
		return string(out), err
	}
	if got, err := visit(); !strings.HasPrefix(got, "hello from ") {
		t.Errorf("a visitor of %s reads %q (%v)", address, got, err)
	}
	if accounts := l.raw(t, "node-1", "GET", "/v1/accounts?all=true", "").body; !strings.Contains(string(accounts), `"ann"`) {
		t.Errorf("the account, which has only this app, is not listed: %s", accounts)
	}
	l.Eventually(t, "both copies run, and what they have written is there", func() error {
		var status struct {
			Places []struct{ Role, State string }
		}
		if err := json.Unmarshal([]byte(palisade("app", "show", "shop", "-o", "json")), &status); err != nil {
			return err
		}
		running := 0 // of three: a copy on each back, and the front
		for _, p := range status.Places {
			if p.State == "running" {
				running++
			}
		}
		if logs := palisade("app", "logs", "shop", "--all"); running != 3 || strings.Count(logs, "hello") != 2 {
			return fmt.Errorf("%+v, %q", status, logs)
		}
		return nil
	})

	if got := palisade("app", "exec", "shop", "--", "/bin/busybox", "cat", "/etc/shop.conf"); got != config {
		t.Errorf("the app's file has %q", got)
	}

	l.Eventually(t, "the metrics have the app", func() error {
		const want = `palisade_app_copies_healthy{account="ann",app="shop"} 2`
		if !strings.Contains(string(l.raw(t, "node-1", "GET", "/metrics", "").body), want) {
			return errors.New("they lack " + want)
		}
		return nil
	})

	listDisks := func() string {
		return l.inside(t, fleet.Outside, "find", machines[0].Dir, machines[1].Dir, "-xdev", "-name", "disk.img", "-printf", "%i %p\n")
	}
	disks := listDisks()
	palisade("block", "add", "ann", "--account", "--reason", "unpaid", "--kind", "redirect")
	l.Eventually(t, "a blocked account's app shows why it is off", func() error {
		if got, err := visit(); !strings.Contains(got, "Suspended") {
			return fmt.Errorf("a visitor reads %q, %w", got, err)
		}
		return nil
	})
	l.Heal(t)
	l.awaitBacks(t, "shop", 2)
	if now := listDisks(); disks == "" || now != disks {
		t.Errorf("before the block the disks were %q, and now they are %q", disks, now)
	}
	palisade("app", "stop", "shop")
	for _, m := range machines {
		if err := l.OnLent(t.Context(), m, "host", "leave"); err != nil {
			t.Error(err)
		}
	}
	l.Eventually(t, "the machines have left", func() error {
		if hosts := palisade("host", "ls"); strings.Count(hosts, "gone") != 3 {
			return errors.New(hosts)
		}
		return nil
	})
}
