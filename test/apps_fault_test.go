package test

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
)

// visitors request a site in a loop, as browsers do: DNS names all fronts, and a GET request that fails is repeated.
type visitors struct {
	l           *lab
	url         string
	names       []string // arguments of curl that replace DNS
	sent, fails atomic.Int64
	last        atomic.Value
}

func visit(t *testing.T, l *lab, addresses []string) (v *visitors, end func()) {
	t.Helper()
	var hosts []string
	port := ""
	for _, a := range addresses {
		to, err := url.Parse(a)
		if err != nil {
			t.Fatal(err)
		}
		hosts, port = append(hosts, to.Hostname()), to.Port()
	}
	v = &visitors{l: l, url: "http://shop.test:" + port + "/",
		names: []string{"--resolve", "shop.test:" + port + ":" + strings.Join(hosts, ",")}}
	return v, v.start(t, 20*time.Millisecond, "--retry", "1", "--retry-all-errors", "--retry-delay", "1")
}

// start sends one visitor after the other, with these arguments for curl, until end is called.
func (v *visitors) start(t *testing.T, pause time.Duration, args ...string) (end func()) {
	stop := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for {
			select {
			case <-stop:
				return
			case <-time.After(pause):
			}
			v.sent.Add(1)
			if got, err := v.get(t, args...); err != nil {
				v.fails.Add(1)
				v.last.Store(fmt.Sprintf("%q, %v", got, err))
			}
		}
	})
	return sync.OnceFunc(func() { close(stop); running.Wait() })
}

func (v *visitors) get(t *testing.T, args ...string) (string, error) {
	args = append(append([]string{"curl", "-sS", "--fail", "--max-time", "10"}, args...), append(v.names, v.url)...)
	out, err := v.l.Exec(t.Context(), fleet.Outside, args...)
	if err == nil && !strings.HasPrefix(string(out), "hello from ") {
		err = errors.New("this is not the site")
	}
	return string(out), err
}

// none checks that every visitor since the last call got an answer.
func (v *visitors) none(t *testing.T, what string) {
	t.Helper()
	for before := v.sent.Load(); v.sent.Load() < before+20; { // 20 requests begin after the fault
		time.Sleep(10 * time.Millisecond)
	}
	t.Logf("%s: %d of %d visitors were turned away", what, v.fails.Load(), v.sent.Load())
	if v.fails.Load() > 0 {
		t.Errorf("%s: visitors were turned away: %v", what, v.last.Load())
	}
	v.sent.Store(0)
	v.fails.Store(0)
}

// backsOf returns the hosts on which copies of an app run: their ids by their names.
func (l *lab) backsOf(t *testing.T, app string) (running map[string]string, err error) {
	t.Helper()
	var status struct {
		Places []struct {
			Role, State, Host string
			HostName          string `json:"host_name"`
		}
	}
	out, err := l.Palisade(t.Context(), "app", "show", app, "-o", "json")
	if err == nil {
		err = json.Unmarshal([]byte(out), &status)
	}
	running = map[string]string{}
	for _, p := range status.Places {
		if p.Role == "back" && p.State == "running" {
			running[p.HostName] = p.Host
		}
	}
	return running, err
}

// TestSlowAppsGoOnThroughFaults: visitors come while the leader dies, all agents die, the services of all hosts die, and a front dies. In
// the end, a host is removed while it is cut off from the network. It must stop its copy by itself.
func TestSlowAppsGoOnThroughFaults(t *testing.T) {
	l := newLab(t, fleet.Options{GuestsPerNode: -1, Config: appsConfig})
	hosts := l.lend(t, "front1", "front2", "one", "two", "three")
	site := filepath.Join(t.TempDir(), "shop.tar")
	if err := fleet.WriteSite(site); err != nil {
		t.Fatal(err)
	}
	addresses := strings.Fields(l.palisade(t, "app", "run", site, "--entry-hosts", "2", "--app-hosts", "2", "--env", "GREETING=hello"))
	l.Eventually(t, "both copies run, behind two fronts", func() error {
		var status struct{ Addresses []string }
		if err := json.Unmarshal([]byte(l.palisade(t, "app", "show", "shop", "-o", "json")), &status); err != nil {
			return err
		}
		addresses = status.Addresses
		if backs, err := l.backsOf(t, "shop"); err != nil || len(backs) != 2 || len(addresses) != 2 {
			return fmt.Errorf("%v, %v, %w", backs, addresses, err)
		}
		return nil
	})
	v, end := visit(t, l, addresses)
	defer end()
	v.none(t, "at the beginning")

	_, leader := l.follower(t)
	l.kill(t, leader)
	l.follower(t)
	v.none(t, "the leader died")
	var others []string
	for _, n := range l.Nodes() {
		if n.Name != leader {
			others = append(others, n.Name)
		}
	}
	l.kill(t, others...)
	v.none(t, "all agents died")
	l.start(t, append(others, leader)...)

	for _, m := range hosts {
		if err := l.KillHost(t.Context(), m); err != nil {
			t.Fatal(err)
		}
	}
	v.none(t, "the services of all hosts died")
	for _, m := range hosts {
		if err := l.StartHost(m); err != nil {
			t.Fatal(err)
		}
	}

	if err := l.KillApps(t.Context(), hosts[0]); err != nil {
		t.Fatal(err)
	}
	begin := time.Now()
	alone := &visitors{l: l, url: addresses[0]}
	l.Eventually(t, "the front answers again", func() error { _, err := alone.get(t); return err })
	// real time: even without the front's call, WireGuard's fixed timers make backs behind routers connect after 15 s.
	if took := time.Since(begin); took > 10*time.Second {
		t.Errorf("the front answers after %v, so it did not call its backs", took)
	}
	v.none(t, "a front died")

	backs, err := l.backsOf(t, "shop")
	l.Eventually(t, "both copies are known to run", func() error {
		if backs, err = l.backsOf(t, "shop"); len(backs) != 2 {
			return fmt.Errorf("%v, %w", backs, err)
		}
		return nil
	})
	var lost fleet.Lent
	for _, m := range hosts {
		if backs[m.Name] != "" {
			lost = m
		}
	}
	if err := l.CutHost(t.Context(), lost, true); err != nil {
		t.Fatal(err)
	}
	l.palisade(t, "host", "rm", "--now", backs[lost.Name])
	l.Eventually(t, "another host has taken over", func() error {
		if now, err := l.backsOf(t, "shop"); err != nil || len(now) != 2 || now[lost.Name] != "" {
			return fmt.Errorf("%v, %w", now, err)
		}
		return nil
	})
	v.none(t, "a host was cut off and removed")
	if err := l.CutHost(t.Context(), lost, false); err != nil {
		t.Fatal(err)
	}
	l.Within(t, 3*time.Minute, "the host has stopped by itself", func() error {
		if left, err := filepath.Glob(filepath.Join(lost.Dir, "*")); err != nil || len(left) > 1 { // its lock file stays
			return fmt.Errorf("it still has %v, %w", left, err)
		}
		return nil
	})
	end()
}
