package idscope

import (
	"os"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
)

func TestScopesOfProxmox(t *testing.T) {
	scope := func(ca string, nodes ...string) string {
		files, dir := fstest.MapFS{"pve-root-ca.pem": {Data: []byte(ca)}}, t.TempDir()
		for _, n := range nodes {
			files["nodes/"+n+"/config"] = &fstest.MapFile{}
		}
		if err := os.CopyFS(dir, files); err != nil {
			t.Fatal(err)
		}
		return OfProxmox(dir)
	}
	for claim, valid := range map[string]bool{
		"a cluster keeps its scope when it grows": scope("a", "n1", "n2") == scope("a", "n1", "n2", "n3"),
		"clusters with the same names differ":     scope("a", "n1", "n2") != scope("b", "n1", "n2"),
		"standalone nodes from one image differ":  scope("a", "n1") != scope("a", "n2"),
		"standalone nodes with one name differ":   scope("a", "pve") != scope("b", "pve"),
		"an unmounted file system has no scope":   scope("a") == "",
	} {
		if !valid {
			t.Error("not true:", claim)
		}
	}
}

func pve(scope, prefix string) fsm.IDScope {
	return fsm.IDScope{Driver: "proxmox", Prefix: prefix, Scope: scope}
}

// fleetWith returns a fleet in which n1 has the VMs pve-100 and ct-101.
func fleetWith(t *testing.T, nodes map[string][]fsm.IDScope) *fsm.View {
	t.Helper()
	state := fsmtest.New(t)
	for id, scopes := range nodes {
		state.Apply(fsm.PutNode{Node: fsm.Node{ID: id, Format: fsm.Format, IDScopes: scopes}})
	}
	for _, id := range []string{"pve-100", "ct-101"} {
		state.Apply(fsm.ObserveVM{ID: id, Kind: "lxc", Node: "n1", Phase: fsm.PhaseRunning, Epoch: 1})
	}
	return state.View()
}

func TestWhichPrefixANodePicks(t *testing.T) {
	reported := UsageOf(fleetWith(t, map[string][]fsm.IDScope{"n1": {pve("cluster-a", "pve-")}, "n2": {pve("cluster-b", "b-")}}))
	silent := UsageOf(fleetWith(t, map[string][]fsm.IDScope{"n1": nil, "n2": {pve("cluster-b", "b-")}}))
	openVZ := fsm.IDScope{Driver: "openvz", Prefix: "ct-"}
	derived := func(prefix, from string) string { return prefix + digest(from)[:8] + "-" }
	newPrefix := derived("pve-", "cluster-c")
	for name, c := range map[string]struct {
		usage    *Usage
		own      fsm.IDScope
		id, want string
	}{
		"first cluster":              {reported, pve("cluster-a", "pve-"), "pve-100", "pve-"},
		"second cluster":             {reported, pve("cluster-b", "pve-"), "pve-100", "b-"},
		"new cluster":                {reported, pve("cluster-c", "pve-"), "pve-200", newPrefix},
		"perhaps n1's cluster":       {silent, pve("cluster-c", "pve-"), "pve-200", "pve-"},
		"number taken":               {silent, pve("cluster-c", "pve-"), "pve-100", newPrefix},
		"a neighbour has picked":     {&Usage{IDs: []string{newPrefix + "100"}}, pve("cluster-c", "pve-"), "pve-200", newPrefix},
		"standalone, earlier member": {&Usage{}, pve("node-d", "pve-"), "pve-200", derived("pve-", "node-d")},
		"OpenVZ":                     {reported, openVZ, "ct-102", "ct-"},
		"OpenVZ, number taken":       {reported, openVZ, "ct-101", derived("ct-", "n3")},
	} {
		if got, _ := c.usage.Pick("n3", c.own, []string{c.id}); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestConflicts(t *testing.T) {
	for _, c := range []struct {
		other      fsm.IDScope
		configured bool
		want       string
	}{
		{pve("cluster-a", "pve-"), false, ""}, {pve("cluster-b", "b-"), false, ""}, {pve("", "pve-"), false, ""},
		{pve("cluster-b", "pve-"), false, "two VMs"}, {pve("cluster-b", "pve-"), true, ""}, {pve("cluster-a", "b-"), true, "changes its id"},
	} {
		view := fleetWith(t, map[string][]fsm.IDScope{"n1": {pve("cluster-a", "pve-")}, "n2": {c.other}})
		if got := Conflict(view, "n1", c.configured); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
