package codemap

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// refused has invented imports, by the beginning of the rule that must refuse them.
var refused = map[string][]struct{ from, to string }{
	"No layer imports a higher one": {
		{"cmd/palisade", "internal/testutil/wait"},
		{"agent", "test/rig"},
		{"httpapi", "httpapi/apitest"},
		{"feature/notify", "feature/notify/gateway/smsctest"},
		{"feature/record", "internal/mariadb"},
		{"feature/sense", "agent/guests"},
		{"feature/internal/usage", "feature/quota"},
		{"feature/apps/host", "feature/apps/internal/state"},
		{"httpapi", "feature"},
		{"cluster", "httpapi/wire"},
		{"internal/hook", "httpapi/wire"},
		{"internal/text", "fsm"},
		{"internal/edit", "feature/lists/forms"},
		{"internal/listfile", "feature/lists"},
	},
	"Features never import each other": {
		{"feature/answer", "feature/notify"},
		{"feature/quota/internal/metering", "feature/sense/count"},
		{"feature/move", "feature/apps/tunnel"},
		{"feature/move/internal/linktest", "feature/gate"},
	},
	"The agent, the API and the drivers": {
		{"agent", "feature/sense"},
		{"httpapi/internal/blocks", "feature/incident"},
		{"inventory/libvirt", "feature/tenancy"},
	},
	"Only the agent and the commands import drivers": {
		{"feature/move", "inventory/libvirt"},
		{"feature/gate", "enforce/nft"},
		{"httpapi", "cluster"},
		{"internal/filestore", "cluster/peer"},
		{"inventory/incus", "enforce/nft"},
	},
	"The agent's parts": {
		{"agent/guests", "agent/enforcing"},
		{"agent/internal/passive", "agent/internal/supervisor"},
		{"agent/schedule", "agent/watchdog"},
	},
	"No resource of the API": {
		{"httpapi/internal/vms", "httpapi/internal/blocks"},
		{"httpapi/internal/config", "httpapi/internal/invented"},
		{"httpapi/internal/lookup", "httpapi/internal/vms"},
	},
	"The command line": {
		{"cmd/palisade", "fsm"},
		{"cmd/palisade", "internal/objects/shared"},
		{"cmd/palisade", "httpapi"},
		{"cmd/palisade", "cluster"},
		{"cmd/palisade/internal/uninstall", "enforce/nft"},
	},
	"App hosts, API clients and deployment": {
		{"feature/apps/host", "fsm"},
		{"feature/apps/place", "feature"},
		{"feature/apps/hostapi", "httpapi"},
		{"httpapi/wire", "fsm"},
		{"deploy/fleet", "agent"},
	},
	"libvirt's hook":            {{"cmd/libvirt-hook", "httpapi/client"}},
	"`fsm`, `pki`":              {{"fsm", "internal/text"}, {"pki", "internal/files"}, {"cluster/quorum", "fsm"}},
	"`enforce` imports":         {{"enforce", "internal/files"}, {"enforce/table", "internal/netdump"}},
	"Only the commands of apps": {{"feature/apps/internal/imagestore", "feature/apps/internal/registry"}},
	"The internal parts": {
		{"enforce/nft/internal/nftset", "enforce/nft/internal/xdp"},
		{"feature/apps/internal/state", "feature/apps/internal/placement"},
		{"feature/move/internal/topology", "feature/move/internal/protocol"},
		{"feature/quota/internal/ledger", "feature/quota/internal/metering"},
	},
}

func mustRefuse(t *testing.T, from, imported, ruleText string) {
	t.Helper()
	got := checkImports(map[string][]string{from: {imported}})
	if !slices.ContainsFunc(got, func(message string) bool { return strings.Contains(message, ". "+ruleText) }) {
		t.Errorf("%s imports %s: got %q, want a violation of %q", from, imported, got, ruleText)
	}
}

func TestEveryRuleRefusesItsExamples(t *testing.T) {
	var untested []string
	for _, r := range rules {
		untested = append(untested, r.text)
	}
	for beginning, examples := range refused {
		for _, e := range examples {
			mustRefuse(t, e.from, module+e.to, beginning)
			untested = slices.DeleteFunc(untested, func(text string) bool { return strings.HasPrefix(text, beginning) })
		}
	}
	for _, text := range untested {
		t.Errorf("the rule %q needs an example of an import that it refuses", text)
	}
}

func TestALibraryIsRefusedOutsideItsAdapter(t *testing.T) {
	for _, e := range []struct{ from, library string }{
		{"agent", "github.com/hashicorp/raft"},
		{"feature/gate", "github.com/google/nftables/expr"},
		{"feature/sense", "github.com/danielgtaylor/huma/v2"},
		{"inventory/proxmox", "libvirt.org/go/libvirtxml"},
	} {
		mustRefuse(t, e.from, e.library, adapterRule)
	}
}

func TestTheCheckFindsMistakesInASourceTree(t *testing.T) {
	importing := func(name string) *fstest.MapFile {
		return &fstest.MapFile{Data: []byte("package p\nimport _ \"" + module + name + "\"\n")}
	}
	got := checkImports(readImports(t, fstest.MapFS{
		"feature/gate/a.go":            importing("feature/sense"),
		"feature/gate/b.go":            importing("fsm"),
		"feature/gate/b_test.go":       importing("agent"),
		"feature/gate/testdata/a.go":   importing("agent"),
		"feature/invented/a.go":        importing("fsm"),
		"feature/sense/invented/a.go":  importing("internal/invented"),
		"internal/invented/a.go":       importing("fsm"),
		"invented/a_test.go":           importing("fsm"),
		"test/invented/a.go":           importing("agent"),
		"other/go.mod":                 {},
		"other/a.go":                   importing("agent"),
		".cache/a.go":                  importing("agent"),
		"web/ui/node_modules/pkg/a.go": importing("agent"),
	}))
	want := []string{
		"feature/gate must not import feature/sense. Features never",
		"feature/invented needs a row",
		"feature/sense/invented must not import internal/invented. The imported package has no row",
		"internal/invented needs a row",
		"invented needs a row",
	}
	if !slices.EqualFunc(got, want, strings.HasPrefix) {
		t.Errorf("got:\n%s\nwant lines that begin with:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
	}
}
