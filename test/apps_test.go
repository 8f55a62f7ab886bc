package test

import (
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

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
func (l *lab) lend(t *testing.T, names ...string) (machines []fleet.Lent) {
	t.Helper()
	for _, name := range names {
		role := "back"
		if strings.HasPrefix(name, "front") {
			role = "front"
		}
		m, err := l.Lend(t.Context(), name, role == "back")
		if err == nil {
			err = l.JoinAsHost(t.Context(), m, l.palisade(t, "host", "invite", "--role", role))
		}
		if err != nil {
			t.Fatal(err)
		}
		machines = append(machines, m)
	}
	return machines
}

// TestAnAppRunsOnMachinesOfOthers: a front and two machines behind routers join with the output of "host invite". "app run" returns an
// address that answers until the account is blocked. Then the machines leave.
func TestAnAppRunsOnMachinesOfOthers(t *testing.T) {
	l := newLab(t, fleet.Options{Prefix: "palapps", Nodes: 1, GuestsPerNode: -1, Config: "[apps]\nlisten = \":7710\"\n"})
	palisade := func(args ...string) string { return l.palisade(t, args...) }
	machines := l.lend(t, "one", "two", "front")
	site := filepath.Join(t.TempDir(), "shop.tar")
	if err := fleet.WriteSite(site); err != nil {
		t.Fatal(err)
	}

	begin := time.Now()
	address := strings.TrimSpace(palisade("app", "run", site, "--backs", "2", "--account", "acct-1",
		"--env", "GREETING=hello"))
	t.Logf("from app run to its address %s: %v", address, time.Since(begin))
	visit := func() (string, error) {
		out, err := l.Exec(t.Context(), fleet.Outside, "curl", "-sS", "--max-time", "5", address)
		return string(out), err
	}
	if got, err := visit(); !strings.HasPrefix(got, "hello from ") {
		t.Errorf("a visitor of %s reads %q (%v)", address, got, err)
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

	palisade("block", "add", "acct-1", "--account", "--reason", "unpaid")
	l.Eventually(t, "a blocked account's app is off", func() error {
		if got, err := visit(); err == nil {
			return fmt.Errorf("a visitor reads %q", got)
		}
		return nil
	})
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
