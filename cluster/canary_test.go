package cluster

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/hex"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/cluster/gossip"
	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/members"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// leaks returns the names of the secrets that a text contains: unchanged, in hex, or in base64 at any offset.
func leaks(text []byte, secrets map[string][]byte) (found []string) {
	flat := strings.NewReplacer("\n", "", "\r", "", `\n`, "").Replace(string(text)) // PEM has line breaks
	for what, secret := range secrets {
		forms := [][]byte{secret, []byte(hex.EncodeToString(secret)), []byte(strings.ToUpper(hex.EncodeToString(secret)))}
		for skip := range 3 { // the encoding depends on the position within a group of three bytes
			inner := secret[(3-skip)%3:]
			inner = inner[:len(inner)/3*3]
			forms = append(forms, []byte(base64.RawStdEncoding.EncodeToString(inner)), []byte(base64.RawURLEncoding.EncodeToString(inner)))
		}
		for _, form := range forms {
			if bytes.Contains(text, form) || strings.Contains(flat, string(form)) {
				found = append(found, what)
				break
			}
		}
	}
	return found
}

// TestSlowKeysAreInTheirFilesOnly: whatever happens to a fleet, its keys are only in the files that docs/reference/security.md names, and
// in no other file or log of the nodes.
func TestSlowKeysAreInTheirFilesOnly(t *testing.T) {
	t.Parallel()
	var log lockedLog
	f, base := formed(t)
	first := f.nodes[0]
	f.stop()
	for _, n := range f.nodes {
		opts := n.opts
		n.opts = func(n *node) (Options, environment) {
			o, _ := opts(n)
			o.Logger = log.logger()
			return o, &realEnvironment{}
		}
	}
	f.start().ready()
	secrets := map[string][]byte{}
	note := func() {
		state, _ := first.store.View().Fleet()
		seal := first.c.identity.SealKey()
		secrets["the seal key"] = seal
		for _, ca := range state.CAs {
			if len(ca.SealedKey) == 0 {
				continue // an authority that no longer signs has no key
			}
			key, err := pki.Open(seal, pki.AuthorityPurpose(state.ID, ca.ID), ca.SealedKey)
			if err != nil {
				t.Fatal(err)
			}
			secrets["the key of authority "+ca.ID] = key
		}
		keys, err := gossip.OpenKeys(state, seal)
		if err != nil {
			t.Fatal(err)
		}
		for _, g := range keys.Keys {
			secrets["gossip key "+g.ID] = g.Key
		}
		for _, n := range f.nodes {
			if n.alive() {
				secrets["the key of "+n.id] = n.c.identity.Key().D.Bytes() //nolint:staticcheck // the bytes themselves
			}
		}
	}
	note()
	token := f.token()
	secrets["a join token"] = token.Secret()
	o := f.joinOptions(base, "n2", first, token)
	if _, err := Join(within(t, wait.Patience), o); err != nil {
		t.Fatal(err)
	}
	f.add(members.Peer{ID: "n2", Address: o.Address, Gossip: o.Gossip}, base, func(_ string, o *Options) { o.Logger = log.logger() }).start()
	f.voters = 1
	f.ready()
	_, err := Join(within(t, wait.Patience), f.joinOptions(base, "n2", first, token)) // refused
	if err == nil {
		t.Fatal("joined twice")
	}
	errs := []string{err.Error()}
	if err := f.nodes[1].c.Renew(within(t, wait.Patience)); err != nil {
		t.Fatal(err)
	}
	for _, rotate := range []func(context.Context, string, string) error{first.c.RotateGossipKey, first.c.RotateCA} {
		if err := rotate(within(t, wait.Patience), "test", ""); err != nil {
			t.Fatal(err)
		}
		note()
	}
	if err := first.c.running.Load().raft.Snapshot().Error(); err != nil {
		t.Fatal(err)
	}
	f.nodes[1].crash()
	first.propose(fsm.Command{Actor: "test", Op: fsm.RetireNode{ID: "n2", Force: true}})
	note()
	f.stop()

	// The search must be able to find the secrets: in their own files, and in examples of careless logging.
	own := map[string]int{}
	if got := leaks([]byte(base64.StdEncoding.EncodeToString(append([]byte("x"), secrets["the seal key"]...))), secrets); len(got) != 1 {
		t.Errorf("a leak on purpose was not found: %q", got)
	}
	err = filepath.WalkDir(base, func(path string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, what := range leaks(text, secrets) {
			switch name := filepath.Base(path); {
			case name == identity.SealName && what == "the seal key", name == "gossip.json" && strings.HasPrefix(what, "gossip key"),
				name == "node.key" && strings.HasPrefix(what, "the key of n"):
				own[name]++
			default:
				t.Errorf("%s has %s", path, what)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{identity.SealName, "gossip.json", "node.key"} {
		if own[name] == 0 {
			t.Errorf("no secret was found in %s: the search is blind", name)
		}
	}
	for _, what := range leaks([]byte(log.String()+strings.Join(errs, "\n")), secrets) {
		t.Errorf("a log or an error has %s", what)
	}
	if len(log.String()) < 1000 {
		t.Error("there is no log")
	}
}
