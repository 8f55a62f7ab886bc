package agent

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/pelletier/go-toml/v2"

	"github.com/palisade/palisade/feature/health"
)

func TestConfigAliasesInEveryFormOfTOML(t *testing.T) {
	for _, c := range []struct{ file, means string }{
		{"[node]\nprotected = ['a'] # protected\nname = 'protected'", "node = {guards = ['a'], name = 'protected'}"},
		{`node . "protected" = 1`, "node.guards = 1"},
		{"api = {oidc = {role_claim = 'g', roles = {roles = 'admin'}}}", "[api.oidc]\nscope_claim = 'g'\nscopes.roles = 'admin'"},
		{"[health.thresholds.a]\nlimit = 1\n[health.norms.b]\nlimit = 2", "[health.norms]\na.limit = 1\nb.limit = 2"},
		{"[[log]]\nprotected = '''\n[node]\nprotected = 1'''", `log = [{protected = "[node]\nprotected = 1"}]`},
	} {
		var got, want map[string]any
		if err := toml.Unmarshal([]byte(c.means), &want); err != nil {
			t.Fatal(err)
		}
		if err := toml.Unmarshal(resolveAliases([]byte(c.file)).text, &got); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%q means %v (%v), want %v", c.file, got, err, want)
		}
	}
}

func TestConfigErrorsNameKeysAsWritten(t *testing.T) {
	const guards = `guards = ["192.0.2.0/24"]`
	for lines, want := range map[string]string{
		`protected = ["192.0.2.1/24"]`:              "node.protected[0]",
		`guards = ["192.0.2.1/24"]`:                 "node.guards[0]",
		`protected = [192.0.2.0/24]`:                "line 5: 192.0.2.0/24 needs quotation marks",
		guards + "\nprotected = []":                 "already defined",
		"[health.thresholds]\nwrong = 1":            `"health.thresholds.wrong" (line 6)`,
		"[health.thresholds]\ndisk_full.limit = -1": "health.thresholds.disk_full",
	} {
		_, err := ParseConfig(strings.Replace(goodConfig, guards, lines, 1), health.New())
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v, want %s", lines, err, want)
		}
	}
}

func TestBootReadsAliasesInAnInvalidConfig(t *testing.T) {
	path := filepath.Join(t.TempDir(), "palisade.toml")
	if err := os.WriteFile(path, []byte("wrong = 1\n[node]\nprotected = ['192.0.2.0/24']\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	if cfg, err := BootConfig(path); err == nil || len(cfg.Node.Guards) != 1 {
		t.Errorf("protected prefixes %v, error %v", cfg.Node.Guards, err)
	}
}
