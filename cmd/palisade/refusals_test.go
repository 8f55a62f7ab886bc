package main

import (
	"bytes"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/apitest"
)

// TestRefusalsNameTheFlag gives each flag of the commands that change something a value that is refused. The error must name the flag, and
// no field of the API.
func TestRefusalsNameTheFlag(t *testing.T) {
	f := apitest.New(t, "n2", "n3")
	f.Form()
	f.RunVM("vm-1", "web", "n1", "192.0.2.7")
	f.Apply(fsm.DeclareVM{ID: "gone"})
	f.Apply(fsm.AddBlock{Target: fsm.Target{VM: "vm-1"}})
	socket, _ := listen(t, f)
	file := filepath.Join(t.TempDir(), "feed.txt")
	if err := os.WriteFile(file, []byte("203.0.113.1\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	palisade := func(args ...string) (code int, message string) {
		var stderr bytes.Buffer
		code = run(t.Context(), append(args, "--socket", socket), io.Discard, &stderr)
		return code, stderr.String()
	}
	for _, line := range []string{"list put feed " + file, "protected add 203.0.113.7", "notify recipients set ann --email ann@mail.example"} {
		if code, message := palisade(strings.Fields(line)...); code != cli.ExitOK {
			t.Fatalf("palisade %s: exit code %d, %s", line, code, message)
		}
	}
	// Complete commands, to which one flag is added at a time.
	lines := []string{
		"block add web", "block edit b1 --no-end", "block confirm b1", "block lift b1", "vm set web --owner x", "vm rm gone",
		"account set acct-42 --note x",
		"list put feed " + file, "list patch feed", "list rm feed", "list source feed https://lists.example/feed.txt",
		"protected add 203.0.113.8", "protected rm 203.0.113.7",
		"settings set --voters 3", "token create billing --role billing", "join-token create", "node drain n2",
		"node undrain n2", "node set n2 --remote", "node retire n2",
		"policy set mail --mode tell", "notify channels set mail smtp://mail.example", "notify recipients set bob --email bob@mail.example",
		"notify recipients set eve --time-zone UTC --account acme",
		"notify rules set all --events problem --to ann",
	}
	parser, err := newParser(&rootCmd{}, io.Discard, io.Discard)
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range lines {
		parsed, err := parser.Parse(strings.Fields(line))
		if err != nil {
			t.Errorf("palisade %s: %v", line, err)
			continue
		}
		for _, flag := range parsed.Selected().Flags {
			if flag.IsBool() || strings.HasSuffix(flag.Name, "-file") || strings.Contains(line, "--"+flag.Name) {
				continue
			}
			for _, value := range []string{strings.Repeat("x", 5000), "0", "1", "400d", "2000-01-01 08:00"} {
				code, message := palisade(append(strings.Fields(line), "--"+flag.Name+"="+value)...)
				if code == cli.ExitOK {
					continue
				}
				if !strings.Contains(message, "--"+flag.Name) || strings.Contains(message, "body.") || strings.Contains(message, "header.") {
					t.Errorf("palisade %s --%s=%.20s: exit code %d, %.300s", line, flag.Name, value, code, message)
				}
				break
			}
		}
	}
}
