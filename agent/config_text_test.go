package agent

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/linux/hook"
	"github.com/palisade/palisade/internal/testutil/texttest"
)

func TestConfigsAreReadHoweverTheyWereSaved(t *testing.T) {
	t.Parallel()
	const sample = "# " + texttest.Name + "\ndata_dir = \"/srv/palisade\"\n\n[node]\nid = \"node-1\"\nguards = [\n  \"192.0.2.0/28\",\n]\n\n" +
		"[cluster]\nlisten = \"127.0.0.1:7420\"\ngossip = \"127.0.0.1:7421\"\n\n[api]\nsocket = \"/run/p.sock\"\n"
	path := filepath.Join(t.TempDir(), "palisade.toml")
	save := func(text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	type values struct{ dir, id, guards, socket string }
	texttest.Case[values]{Sample: sample, Want: values{"/srv/palisade", "node-1", "192.0.2.0/28", "/run/p.sock"},
		Read: func(text string) (values, error) {
			save(text)
			cfg, err := LoadConfig(path)
			if err != nil {
				return values{}, err
			}
			h, err := hook.LoadConfig(path)
			return values{cfg.DataDir, cfg.Node.ID, cfg.Node.Guards[0].String(), h.Socket}, err
		}}.Check(t)

	// "palisade boot" loads the rules even if the agent would refuse the config. It needs the protected prefixes in that config.
	texttest.Case[values]{Sample: sample + "unknown = 1\n", Want: values{dir: "/srv/palisade", guards: "192.0.2.0/28"},
		Read: func(text string) (values, error) {
			save(text)
			cfg, err := BootConfig(path)
			if len(cfg.Node.Guards) != 1 {
				return values{}, err
			}
			return values{dir: cfg.DataDir, guards: cfg.Node.Guards[0].String()}, nil
		}}.Check(t)

	save("# \xef\xf0\xe8\xec\xe5\xf0\n" + sample) // Windows-1251
	if cfg, err := BootConfig(path); err == nil || len(cfg.Node.Guards) != 1 {
		t.Errorf("a comment in another encoding: %v, protected prefixes %v", err, cfg.Node.Guards)
	}

	for text, want := range map[string]string{
		"[node]\nid = node-1 # the first":                `line 2: node-1 needs quotation marks: "node-1"`,
		"[cluster]\nlisten = 10.0.0.1:7420":              `line 2: 10.0.0.1:7420 needs quotation marks: "10.0.0.1:7420"`,
		"[node]\nguards = [192.0.2.0/28, 2001:db8::/64]": `line 2: 192.0.2.0/28 needs quotation marks: "192.0.2.0/28"`,
		"data_dir = /srv":                                `line 1: /srv needs quotation marks: "/srv"`,
		"[cluster]\ncertificate_lifetime = 90d # days":   `line 2: 90d needs quotation marks: "90d"`,
		"data_dir\u00a0= \"/srv\"":                       "line 1 column 9: '\\u00a0'",
		"[node]\nid = \u201cnode-1\u201d":                "line 2 column 6: '“'",
	} {
		save(text)
		if _, err := LoadConfig(path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: %v", text, err)
		}
	}
}
