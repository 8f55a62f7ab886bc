package test

import (
	"context"
	"net"
	"net/textproto"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/probe"
)

// TestGettingStartedWithOneFile follows "Configure the fleet" in docs/getting-started/install.md on a node that does not lead. After one
// edit and one command, a flood must lead to a proposal and a mail, and a backup must be readable.
func TestGettingStartedWithOneFile(t *testing.T) {
	t.Parallel()
	l, dir := newLab(t, fleet.Options{}), t.TempDir()
	name, _ := l.follower(t)
	node, err := l.Node(name)
	if err != nil {
		t.Fatal(err)
	}
	shell := func(script string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), "bash", "-ec", `palisade() { "$0" "$@"; }; `+script, l.Binary(name))
		cmd.Dir, cmd.Env = dir, append(os.Environ(), "PALISADE_SOCKET="+node.Socket)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", script, err, out)
		}
		return string(out)
	}
	write := func(name, content string) {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	page, err := os.ReadFile("../docs/getting-started/install.md")
	if err != nil {
		t.Fatal(err)
	}
	_, text, _ := strings.Cut(string(page), "Configure the fleet\n")
	blocks := shellBlock.FindAllStringSubmatch(text, 2)
	key := regexp.MustCompile(`age1\w{50,}`).FindString(shell(blocks[0][1]))
	server, mails := l.startMailServer(t)
	folder := filepath.Join(l.Dir(), "backups")
	config := regexp.MustCompile(`(?m)^#(\S)`).ReplaceAllString(shell("cat fleet.toml"), "$1")
	config = strings.NewReplacer("age1...", key, "/var/backups/palisade", folder).Replace(config)
	write("fleet.toml", config)
	write("mail.url", "smtp+plain://"+server+"?auth=plain") // a query is sealed like a password
	shell(blocks[1][1])

	shell("palisade config diff fleet.toml --prune")
	stop := l.floods(t, "guest1", "guest3")
	l.Eventually(t, "the recommended policy makes a proposal", func() error {
		out := shell("palisade response ls")
		return errorUnless(strings.Contains(out, "attacks-on-us") && strings.Contains(out, "propose"), out)
	})
	l.Eventually(t, "a mail names the attacked VM", func() error { return errorUnless(strings.Contains(mails(), "guest3"), mails()) })
	stop()
	if made := blocksOf(t, l.Clients[name]); len(made) > 0 {
		t.Errorf("the recommended policies have blocked without a decision: %v", made)
	}
	var backups []string
	l.Eventually(t, "there is a backup", func() error {
		backups, _ = filepath.Glob(folder + "/palisade-*.age")
		return errorUnless(len(backups) > 0, "the folder has none")
	})
	shell("palisade backup show --identity backup.key " + backups[0])

	// A standing block is in force when apply returns, and lets nothing through while it is replaced.
	flows := l.Flows(t)
	from, _ := l.Ends(t, "guest2")
	to, _ := l.Ends(t, "guest4")
	blocked := []*probe.Flow{flows.One("guest2", "guest4", from, to)}
	flows.Passing(blocked)
	config += "[blocks.standing]\ntarget.prefix = '" + from.Addr.String() + "'\n"
	write("fleet.toml", config)
	shell("palisade config apply fleet.toml")
	since := time.Now()
	write("fleet.toml", config+"reason = 'legal'")
	shell("palisade config apply fleet.toml")
	flows.Silent(blocked, since)
}

// startMailServer accepts all mail outside the fleet. received returns the mails so far.
func (l *lab) startMailServer(t *testing.T) (address string, received func() string) {
	t.Helper()
	var listener net.Listener
	outside, _ := l.Ends(t, fleet.Outside)
	err := fleet.Inside(outside.Netns, func() (err error) {
		listener, err = net.Listen("tcp", outside.Addr.String()+":0")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	var mails []byte
	serve := func(conn net.Conn) {
		defer conn.Close()
		defer context.AfterFunc(t.Context(), func() { conn.Close() })()
		client := textproto.NewConn(conn)
		for reply := "220 mail"; client.PrintfLine("%s", reply) == nil; reply = "250 ok" {
			switch line, err := client.ReadLine(); {
			case err != nil || line == "QUIT":
				_ = client.PrintfLine("221 bye")
				return
			case line == "DATA":
				_ = client.PrintfLine("354 go on")
				mail, _ := client.ReadDotBytes()
				mu.Lock()
				mails = append(mails, mail...)
				mu.Unlock()
			}
		}
	}
	var running sync.WaitGroup
	running.Go(func() {
		for conn, err := listener.Accept(); err == nil; conn, err = listener.Accept() {
			running.Go(func() { serve(conn) })
		}
	})
	t.Cleanup(func() {
		listener.Close()
		running.Wait()
	})
	return listener.Addr().String(), func() string {
		mu.Lock()
		defer mu.Unlock()
		return string(mails)
	}
}
