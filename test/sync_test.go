package test

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/httpapi/client"
)

// TestReleaseASyncAfterAnUpgrade runs the manual's cron line as root, before and after an upgrade from 0.3. Whoever pays is unblocked,
// and what staff has blocked by hand stays.
func TestReleaseASyncAfterAnUpgrade(t *testing.T) {
	t.Parallel()
	l := newLab(t, fleet.Options{GuestsPerNode: 2, Binary: releaseAt(t, "f601857")})
	sync := func(exit int, list string) {
		t.Helper()
		l.on(t, "node-1", list, exit, "block", "sync", "--reason", "unpaid", "--allow-lifting", "5", "-")
	}
	wantBlocked := func(want ...string) {
		t.Helper()
		var names []string
		for b, err := range l.Clients["node-1"].Blocks(t.Context(), client.BlockFilter{State: "active"}) {
			if err != nil {
				t.Fatal(err)
			}
			names = append(names, b.VMName)
		}
		if slices.Sort(names); !slices.Equal(names, want) {
			t.Errorf("blocked are %q, want %q", names, want)
		}
	}
	reported := func(want bool) {
		t.Helper()
		l.Eventually(t, "status says whether lines were refused", func() error {
			status, err := l.Clients["node-2"].Status(t.Context())
			if err == nil && slices.ContainsFunc(status.Problems, func(p client.NodeProblem) bool { return p.Code == "sync_refused" }) != want {
				err = errors.New("it does not")
			}
			return err
		})
	}
	sync(0, "guest1\nguest2\n")
	l.on(t, "node-1", "", 0, "block", "add", "guest3", "--reason", "unpaid")
	b, err := shared.Binaries()
	if err != nil {
		t.Fatal(err)
	}
	for _, n := range l.Nodes() {
		l.replace(t, n.Name, b.Palisade)
	}
	sync(3, "guest2\nnobody\n")
	wantBlocked("guest2", "guest3")
	reported(true)
	sync(0, "")
	wantBlocked("guest3")
	reported(false)
}

// releaseAt returns the agent of an earlier release by the beginning of its commit.
func releaseAt(t *testing.T, commit string) string {
	t.Helper()
	all := releases(t)
	i := slices.IndexFunc(all, func(binary string) bool { return strings.Contains(binary, commit) })
	if i < 0 {
		t.Fatalf("%s is not among %q", commit, all)
	}
	return all[i]
}
