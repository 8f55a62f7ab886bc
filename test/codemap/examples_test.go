package codemap

import (
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

// refused has invented imports, by the beginning of the rule that must refuse them.
var refused = map[string][]struct{ from, to string }{
	"Top folders import one way": {
		{"internal/node/filestore", "httpapi/wire"},
		{"internal/state/causes", "enforce"},
		{"cluster", "enforce"},
		{"agent/kit/edit", "feature/internal/kinds"},
	},
	"No layer imports a higher one": {
		{"cmd/palisade", "internal/testutil/wait"},
		{"agent", "test/rig"},
		{"httpapi", "httpapi/apitest"},
		{"feature/notify", "feature/notify/channel/smsctest"},
		{"feature/record", "deploy/fleet/mariadb"},
		{"feature/sense", "agent/guests"},
		{"feature/internal/usage", "feature/quota"},
		{"apphost/host", "feature/apps/internal/state"},
		{"httpapi", "agent/kit/feature"},
		{"cluster", "httpapi/wire"},
		{"internal/linux/hook", "httpapi/wire"},
		{"internal/util/text", "fsm"},
		{"agent/kit/listfile", "feature/lists"},
	},
	"Features never import each other": {
		{"feature/response", "feature/notify"},
		{"feature/quota/internal/metering", "feature/sense/count"},
		{"feature/move", "apphost/tunnel"},
		{"feature/move/internal/linktest", "feature/gate"},
	},
	"The agent, the API and the drivers": {
		{"agent", "feature/sense"},
		{"httpapi/internal/blocks", "feature/internal/kinds"},
		{"agent", "apphost/hostapi"},
	},
	"Only the agent and the commands import drivers": {
		{"feature/move", "internal/inventory/libvirt"},
		{"feature/gate", "enforce/nft"},
		{"httpapi", "cluster"},
		{"internal/node/filestore", "cluster/peer"},
		{"internal/inventory/incus", "enforce/nft"},
	},
	"The agent's parts": {
		{"agent/guests", "agent/enforcing"},
		{"agent/internal/passive", "agent/internal/supervisor"},
		{"agent/schedule", "agent/watchdog"},
	},
	"Only the agent imports the server": {{"feature/gate", "httpapi"}, {"agent/kit/feature", "httpapi"}},
	"No resource of the API": {
		{"httpapi/internal/vms", "httpapi/internal/blocks"},
		{"httpapi/internal/config", "httpapi/internal/invented"},
		{"httpapi/internal/lookup", "httpapi/internal/vms"},
	},
	"The command line": {
		{"cmd/palisade", "fsm"},
		{"cmd/palisade", "internal/state/objects/shared"},
		{"cmd/palisade", "httpapi"},
		{"cmd/palisade", "cluster"},
		{"cmd/palisade/internal/apicmd", "fsm"},
		{"cmd/palisade/internal/machine", "cluster"},
		{"cmd/palisade/internal/uninstall", "enforce/nft"},
	},
	"Of the command line's packages": {
		{"cmd/palisade/internal/cli", "agent"},
		{"cmd/palisade/internal/apicmd", "cmd/palisade/internal/machine"},
		{"cmd/palisade/internal/demo", "internal/inventory/incus"},
	},
	"App hosts, API clients and deployment": {
		{"apphost/host", "fsm"},
		{"apphost/placement", "agent/kit/feature"},
		{"apphost/hostapi", "httpapi"},
		{"httpapi/wire", "fsm"},
		{"deploy/fleet", "agent"},
	},
	"libvirt's hook":            {{"cmd/libvirt-hook", "httpapi/client"}},
	"`fsm`, `internal/pki`":     {{"fsm", "internal/util/text"}, {"internal/pki", "internal/util/files"}, {"cluster/quorum", "fsm"}},
	"`enforce` imports":         {{"enforce", "internal/util/files"}, {"enforce/table", "internal/linux/netdump"}},
	"Only the commands of apps": {{"feature/apps/internal/imagestore", "feature/apps/internal/registry"}},
	"The internal parts": {
		{"enforce/nft/internal/nftset", "enforce/nft/internal/xdp"},
		{"feature/apps/internal/state", "feature/apps/internal/scheduler"},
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
		{"internal/inventory/proxmox", "libvirt.org/go/libvirtxml"},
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
