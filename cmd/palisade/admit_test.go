package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
)

func TestAdmitNamesTheDebtorsAndAsks(t *testing.T) {
	f, debtors := newEmptyEditFleet(t), filepath.Join(t.TempDir(), "debtors")
	if err := os.WriteFile(debtors, []byte("acct-1\nacct-2\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	f.expect(cli.ExitOK, "account limit 1", "")
	f.expect(cli.ExitRefused, "block sync --account --reason unpaid "+debtors, "")
	index := f.View().Index()
	code, screen := f.onTerminal("billing admit token:root", "n")
	if code != cli.ExitOther || !strings.Contains(screen, "acct-2") || f.View().Index() != index {
		t.Fatalf("declined: exit code %d:\n%s", code, screen)
	}
	if code, screen = f.onTerminal("billing admit token:root", "y"); code != cli.ExitOK || !strings.Contains(screen, "blocks added: 2") {
		t.Fatalf("agreed: exit code %d:\n%s", code, screen)
	}
}
