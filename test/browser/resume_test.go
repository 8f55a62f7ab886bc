package browser

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/test/rig"
)

// listed is a JavaScript expression: the blocked addresses of 198.51.100.0/24 in the table of blocks, the newest first.
const listed = `[...document.querySelectorAll('tr[data-block]')].flatMap(e => e.textContent.match(/198\.51\.100\.(\d+)/)?.[1] ?? []).join(' ')`

// TestSlowAPageMissesNothingWhileItsNodeRestarts: while the page has no connection, blocks are added and lifted on other nodes. Afterwards
// the page must show the result without a reload.
func TestSlowAPageMissesNothingWhileItsNodeRestarts(t *testing.T) {
	l := lab(t)
	b := open(t, l, "node-2")
	b.login("viewer")
	b.js(`(window.same = 1, true)`, new(bool))
	one := func(n int) client.Block {
		block, _ := l.Block(t, "node-1", client.Target{Prefix: fmt.Sprintf("198.51.100.%d", n)})
		return block
	}
	b.visit("/blacklist")
	block := one(100)
	b.until("the block is shown", listed+` === '100'`)

	if err := l.KillAgent(t.Context(), "node-2", syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	b.until("a banner says that the node does not answer", `document.querySelector('[data-banner=lost]')`)
	l.Lift(t, "node-1", block.ID)
	for n := range 6 {
		if x := one(101 + n); n%2 == 0 {
			l.Lift(t, "node-3", x.ID)
		}
	}
	if err := l.StartAgent(t.Context(), "node-2"); err != nil {
		t.Fatal(err)
	}
	b.until("the page comes back by itself", `!document.querySelector('[data-banner]')`)
	b.until("it shows what it has missed", listed+` === '106 104 102'`)
	one(110)
	b.until("it follows what happens now", listed+` === '110 106 104 102'`)
	b.until("its number of active blocks is right",
		`[...document.querySelectorAll('a[href="/blacklist"]')].some(e => /\b4\b/.test(e.innerText))`)
	var same bool
	if b.js(`window.same === 1`, &same); !same {
		t.Error("the page was loaded anew")
	}
	b.quiet()
}

// TestSlowAPageBeginsAnewAfterARestore: a restore replaces the state by an older one. The page must read everything again, and say why.
func TestSlowAPageBeginsAnewAfterARestore(t *testing.T) {
	l := lab(t)
	ctx := t.Context()
	b := open(t, l, "node-1")
	b.login("operator")
	kept, _ := l.Block(t, "node-1", client.Target{VM: "guest1"})
	dir := t.TempDir()
	pass, backup := filepath.Join(dir, "pass"), filepath.Join(dir, "fleet.age")
	if err := os.WriteFile(pass, []byte(password+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	command(ctx, t, l, "node-1", "backup", "--out", backup, "--passphrase-file", pass)
	lost, _ := l.Block(t, "node-1", client.Target{VM: "guest2"})
	vm1, vm2 := id(t, l, "guest1"), id(t, l, "guest2")
	b.until("both are blocked on the picture", shownBlocked(vm1)+" && "+shownBlocked(vm2))
	b.js(`(window.same = 1, true)`, new(bool))

	for _, n := range l.Nodes() {
		if err := l.KillAgent(ctx, n.Name, syscall.SIGTERM); err != nil {
			t.Fatal(err)
		}
	}
	b.until("a banner says that the node does not answer", `document.querySelector('[data-banner=lost]')`)
	n, err := l.Node("node-1")
	if err != nil {
		t.Fatal(err)
	}
	command(ctx, t, l, "node-1", "restore", backup, "--passphrase-file", pass, "--config", filepath.Join(n.Dir, "agent.toml"), "--yes",
		"--confirm-losses", "1")
	if err := l.LaunchAgent(ctx, "node-1"); err != nil { // it is ready only after "palisade settle" below
		t.Fatal(err)
	}
	b.until("the page comes back, and says that it began anew",
		`document.querySelector('[data-banner=restored]') && !document.querySelector('[data-banner=lost]')`)
	b.until("it shows what was restored, and nothing else", shownBlocked(vm1)+" && !"+shownBlocked(vm2))
	b.until("it says why", `document.querySelector('[data-banner=restored]').innerText.includes('was restored')`)
	b.until("nothing of the lost time is left", fmt.Sprintf(`!document.querySelector('main').innerHTML.match(/\b%s\b/)`, lost.ID))
	b.until("the node says what its kernel still holds", `document.querySelector('main').innerText.includes('from before epoch 2')`)
	command(ctx, t, l, "node-1", "settle", "2")
	for _, x := range []string{"node-2", "node-3"} {
		if err := l.StartAgent(ctx, x); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.AwaitReady(ctx); err != nil {
		t.Fatal(err)
	}
	l.Eventually(t, "the audit goes on", func() error {
		st, err := l.Clients["node-1"].Status(ctx)
		for _, p := range st.Problems {
			if p.Code == "audit_failing" {
				err = errors.Join(err, errors.New(p.Text))
			}
		}
		return err
	})
	b.visit("/blacklist")
	b.until("the list of blocks is that of the backup",
		fmt.Sprintf(`document.querySelector('tr[data-block=%s]') && !document.querySelector('tr[data-block=%s]')`, kept.ID, lost.ID))
	b.visit("/")
	block, _ := l.Block(t, "node-2", client.Target{VM: "guest3"})
	b.until("and it follows what happens now", shownBlocked(id(t, l, "guest3")))
	if block.ID == lost.ID {
		t.Errorf("the new block has the id %s, which belonged to a block that the restore removed", lost.ID)
	}
	b.js(`(document.querySelector('[data-banner=restored] button').click(), true)`, new(bool))
	b.until("the banner can be closed", `!document.querySelector('[data-banner=restored]')`)
	var same bool
	if b.js(`window.same === 1`, &same); !same {
		t.Error("the page was loaded anew")
	}
	b.quiet()
}

// command runs a palisade command on a node as root.
func command(ctx context.Context, t *testing.T, l *rig.Rig, node string, args ...string) string {
	t.Helper()
	n, err := l.Node(node)
	if err != nil {
		t.Fatal(err)
	}
	cmd, err := l.Command(ctx, node, append([]string{l.Binary(node)}, args...)...)
	if err != nil {
		t.Fatal(err)
	}
	cmd.Env = append(cmd.Environ(), "PALISADE_SOCKET="+n.Socket)
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s# palisade %s: %v\n%s", node, args, err, out)
	}
	return string(out)
}
