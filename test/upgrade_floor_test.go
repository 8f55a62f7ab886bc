package test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/hashicorp/raft"

	"github.com/palisade/palisade/cluster"
	"github.com/palisade/palisade/cluster/identity"
	"github.com/palisade/palisade/cluster/logstore"
	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/floor"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/testutil/fsmtest"
	"github.com/palisade/palisade/internal/util/files"
	"github.com/palisade/palisade/test/fixtures"
	"github.com/palisade/palisade/test/rig"
)

// newOldLab starts a fleet whose log has an old format, which no release of the tests would form. It begins with the ops.
func newOldLab(t *testing.T, o fleet.Options, format uint32, ops ...fsm.Op) *lab {
	t.Helper()
	o.NoAgents = true
	l := newLab(t, o)
	l.withoutAgent(t, l.StartAgent) // palisade init
	dir, discard := filepath.Join(l.dataDir(), "raft"), slog.New(slog.DiscardHandler)
	store, err := logstore.OpenStopped(dir, discard)
	check(t, err)
	var formed []fsm.Op
	for entry := (raft.Log{Index: 1}); store.Logs.GetLog(entry.Index+1, &entry) == nil; {
		c, err := fsm.UnmarshalCommand(entry.Data)
		check(t, err)
		if _, isObject := c.Op.(fsm.PutObject); !isObject { // old releases wrote none at the start, and format 1 has none
			formed = append(formed, c.Op)
		}
	}
	check(t, store.Close(), os.RemoveAll(dir))
	var commands [][]byte
	for _, op := range append(formed, ops...) {
		data, err := fsmtest.Marshal(fsm.Command{Time: time.Now(), Actor: "unix:0", Op: op, Format: format})
		check(t, err)
		commands = append(commands, data)
	}
	check(t, logstore.Create(dir, "node-1", commands, discard))
	for _, n := range l.Nodes() {
		check(t, l.StartAgent(t.Context(), n.Name))
	}
	check(t, l.AwaitReady(t.Context()), l.AwaitGuests(t.Context()), l.Connect())
	return l
}

func check(t *testing.T, errs ...error) {
	t.Helper()
	if err := errors.Join(errs...); err != nil {
		t.Fatal(err)
	}
}

func (l *lab) dataDir() string { return filepath.Join(l.Dir(), "node-1", "data") }

// logFormat returns the format of the fleet's log, as a node knows it.
func (l *lab) logFormat(t *testing.T, node string) uint32 {
	t.Helper()
	var u wire.Upgrade
	check(t, l.Call(t.Context(), node, http.MethodGet, "/v1/upgrade", nil, &u))
	return u.Format
}

func (l *lab) awaitFloor(t *testing.T, node string) {
	t.Helper()
	l.Eventually(t, "the log is raised", func() error {
		format := l.logFormat(t, node)
		return errorUnless(format == fsm.Floor, fmt.Sprint("it has format ", format))
	})
}

// TestSlowAnOldMemberIsNoDeadEnd runs an agent beside a dead member that last ran a release before fsm.FloorRelease.
func TestSlowAnOldMemberIsNoDeadEnd(t *testing.T) {
	t.Parallel()
	for _, format := range []uint32{1, fsm.Floor - 1} {
		t.Run(fmt.Sprint("format ", format), func(t *testing.T) {
			t.Parallel()
			hash := [32]byte{1}
			l := newOldLab(t, fleet.Options{Nodes: 1, GuestsPerNode: 3}, format,
				fsm.CreateJoinToken{ID: "old", Hash: hash, TTL: time.Hour},
				fsm.AdmitNode{Token: "old", Hash: hash, Node: fsm.Admission{ID: "old-node", Address: "10.90.0.9:7420",
					Gossip: "10.90.0.9:7421", KeyHash: hash, NotAfter: time.Now().Add(time.Hour), Format: format}})
			l.saysToGoThroughTheFloor(t, "old-node")
			l.reportsOwner(t, "guest1", "acct-1") // format 1 can't take that report
			if format == fsm.Floor-1 {
				l.keepsAndLiftsBlocks(t)
				l.logsIn(t)
			}
			if got := l.logFormat(t, "node-1"); got != format {
				t.Fatalf("the log has format %d", got)
			}
			l.on(t, "node-1", "", 0, "node", "retire", "old-node", "--force")
			l.api(t, http.MethodPut, "/v1/upgrade", wire.UpgradeTimer{FinishAfter: "14d"}, nil) // it waits for the raise
			l.awaitFloor(t, "node-1")
			l.Eventually(t, "the VM's report has arrived", func() error {
				vm, err := l.Clients["node-1"].VM(t.Context(), l.guest(t, "guest1").VM)
				return errors.Join(err, errorUnless(vm.Owner == "acct-1", "it has no owner"))
			})
		})
	}
}

func (l *lab) saysToGoThroughTheFloor(t *testing.T, old string) {
	t.Helper()
	says := func(text string) bool { return strings.Contains(text, fsm.FloorRelease) && strings.Contains(text, old) }
	l.Eventually(t, "the status names the old member", func() error {
		text, _ := l.Palisade(t.Context(), "status") // its exit code says that there are problems
		return errorUnless(says(text) && strings.Contains(text, "must go through"), text)
	})
	for exit, commands := range map[int][]string{
		0: {"upgrade"},
		3: {"upgrade finish", "upgrade finish --after 14d", "block add guest1 --from 203.0.113.9"},
	} {
		for _, command := range commands {
			if text := l.on(t, "node-1", "", exit, strings.Fields(command)...); !says(text) {
				t.Errorf("palisade %s says %q", command, text)
			}
		}
	}
}

func (l *lab) reportsOwner(t *testing.T, guest, owner string) {
	t.Helper()
	file := filepath.Join(l.Dir(), "node-1", "vms.d", l.guest(t, guest).VM+".json")
	check(t, files.ReplaceBytes(file, []byte(strings.Replace(read(t, file), "{", `{"owner":"`+owner+`",`, 1))))
}

func (l *lab) logsIn(t *testing.T) {
	t.Helper()
	const password = "correct horse battery"
	l.on(t, "node-1", password+"\n", 0, "user", "add", "ann", "--role", "admin", "--password-file", "-")
	login := l.raw(t, "node-1", http.MethodPost, "/v1/login", `{"user":"ann","password":"`+password+`"}`, "Palisade-CSRF", "1")
	if login.status != http.StatusOK {
		t.Errorf("a login: %d %s", login.status, login.body)
	}
}

func (l *lab) keepsAndLiftsBlocks(t *testing.T) {
	t.Helper()
	run := func(command string) { t.Helper(); l.on(t, "node-1", "", 0, strings.Fields(command)...) }
	guest, flows := l.guest(t, "guest1"), l.Flows(t)
	blocked, others := flows.UDP("guest1", fleet.Outside), flows.UDP("guest2", "guest3")
	flows.Passing(blocked)
	block, _ := l.Block(t, "node-1", client.Target{VM: guest.VM})
	toPort := l.Flows(t)
	toPort.UsePort(2525)
	restricted := toPort.UDP("guest2", fleet.Outside) // blocks on all VMs are restrictions, in a table of their own
	flows.Passing(restricted)
	run("block add --all-vms --port udp/2525 --direction both --wait")
	since := time.Now()
	l.kill(t, "node-1")
	l.start(t, "node-1")
	flows.Silent(slices.Concat(blocked, restricted), since)
	run("unblock " + block.ID)
	flows.Passing(blocked)

	for _, lift := range []func(id string){
		func(string) { run("unblock guest1") },
		func(string) { run("unblock guest1 --reason abuse") },
		func(string) { run("unblock guest1 --in 1s") },
		func(id string) { l.Lift(t, "node-1", id) },
	} {
		added, err := l.Clients["node-1"].AddBlock(t.Context(), client.BlockRequest{Target: client.Target{VM: guest.VM}, Reason: "abuse"},
			rig.InForce())
		check(t, err)
		flows.Silent(blocked, time.Now())
		lift(added.Block.ID)
		flows.Passing(blocked)
	}
	run("block add guest1 --at +1s")
	l.Eventually(t, "the block has started", func() error {
		vm, err := l.Clients["node-1"].VM(t.Context(), guest.VM)
		return errors.Join(err, errorUnless(vm.Restriction.Verdict == "cut_off", string(vm.Restriction.Verdict)))
	})
	flows.Passing(others)
}

// TestSlowAnAgentRunsOnOldData takes the first format, the last one with the first kinds of incidents, and the last one below the floor.
//
//test:upgrade it opens the data of earlier releases
func TestSlowAnAgentRunsOnOldData(t *testing.T) {
	t.Parallel()
	var backups []string
	for _, name := range []string{"format-1", "format-5", "0.10"} {
		backups = append(backups, filepath.Join(fixtures.Unpack(t, name), "fleet.age"))
	}
	agentRunsOn(t, backups...)
}

//test:long it restores each fixture, and starts an agent on it
func TestSlowAnAgentRunsOnEveryRelease(t *testing.T) {
	t.Parallel()
	agentRunsOn(t, fixtures.Glob(t, "fleet.age")...)
}

// agentRunsOn restores the backup of each fixture over its data directory. An agent on the result must report a VM, block it and unblock
// it. The addresses in the fixtures' settings lead nowhere: the node has a network namespace of its own.
func agentRunsOn(t *testing.T, backups ...string) {
	l := newLab(t, fleet.Options{Nodes: 1, GuestsPerNode: -1, NoAgents: true})
	l.withoutAgent(t, l.LaunchAgent) // writes the config
	config, passphrase := l.config("node-1"), filepath.Join(t.TempDir(), "passphrase")
	check(t, os.WriteFile(config, []byte(strings.Replace(read(t, config), `id = "node-1"`, `id = "restored"`, 1)), 0o600),
		os.WriteFile(passphrase, []byte(fixturePassphrase), 0o600))
	for _, backup := range backups {
		t.Run(filepath.Base(filepath.Dir(backup)), func(t *testing.T) {
			l.inside(t, "node-1", "nft", "flush", "ruleset")
			inventory := filepath.Join(l.Dir(), "node-1", "vms.d", "new-vm.json")
			check(t, os.RemoveAll(inventory), os.RemoveAll(l.dataDir()),
				os.CopyFS(l.dataDir(), os.DirFS(filepath.Join(filepath.Dir(backup), "data"))))
			l.on(t, "node-1", "", 0, "restore", backup, "--config", config, "--passphrase-file", passphrase, "--keep", "--yes")
			format := l.recoversFixture(t, filepath.Dir(backup))
			check(t, l.LaunchAgent(t.Context(), "node-1"))
			defer func() { check(t, l.KillAgent(t.Context(), "node-1", syscall.SIGKILL)) }()
			check(t, l.AwaitReady(t.Context()), files.ReplaceBytes(inventory,
				[]byte(`{"id":"new-vm","owner":"acct-new","phase":"running","nics":[{"mac":"52:54:00:77:00:01"}]}`)))
			inKernel := func(want bool) {
				t.Helper()
				l.Eventually(t, fmt.Sprint("the kernel blocks the VM: ", want), func() error {
					rules, err := l.Exec(t.Context(), "node-1", "nft", "list", "set", "bridge", "palisade", "macs")
					return errors.Join(err, errorUnless(strings.Contains(string(rules), "52:54:00:77:00:01") == want, "not yet"))
				})
			}
			l.on(t, "node-1", "", 0, "block", "add", "acct-new", "--account", "--force", "--note", "a test")
			inKernel(true)
			l.on(t, "node-1", "", 0, "unblock", "acct-new", "--account", "--note", "this needs format 13")
			inKernel(false)
			if text := l.on(t, "node-1", "", 0, "-o", "json", "upgrade"); !strings.Contains(text, fmt.Sprint(`"format": `, format)) {
				t.Errorf("palisade upgrade says %s", text)
			}
		})
	}
}

// recoversFixture begins an epoch from the data directory of a fixture, as palisade recover does. That command would need the identity of
// the fixture's node. The seal key is the one that was restored on node-1. It returns the format that the log must have afterwards.
func (l *lab) recoversFixture(t *testing.T, dir string) (format uint32) {
	t.Helper()
	store, data := openFixtureData(t, dir)
	discard := slog.New(slog.DiscardHandler)
	_, err := cluster.Refound(t.Context(), cluster.RefoundOptions{
		DataDir: data, Actor: "unix:0", How: fsm.EpochRecovered, View: store.View(), Logger: discard,
		SealKey: []byte(read(t, filepath.Join(l.dataDir(), identity.SealName))), Node: "new", Address: "192.0.2.1:1", Gossip: "192.0.2.1:2",
	})
	check(t, err)
	recovered, err := cluster.ReadOffline(filepath.Join(data, "raft"), discard)
	check(t, err)
	before, after := store.View(), recovered.State.View()
	format = max(before.Format(), fsm.Floor)
	if after.Format() != format || after.CountActive() != before.CountActive() {
		t.Errorf("the recovered state has format %d and %d of %d blocks", after.Format(), after.CountActive(), before.CountActive())
	}
	for kind := range objects.Kinds() {
		for o := range kind.Objects(before) {
			if floor.HasFirstKinds(after, o) != floor.HasFirstKinds(before, o) {
				t.Errorf("the %s %s would cover other kinds of incidents now", o.Kind, o.ID)
			}
		}
	}
	return format
}

// withoutAgent does all that start does on node-1, but no agent runs.
func (l *lab) withoutAgent(t *testing.T, start func(ctx context.Context, node string) error) {
	t.Helper()
	binary := l.Binary("node-1")
	check(t, l.UseBinary("node-1", "true"), start(t.Context(), "node-1"), l.UseBinary("node-1", binary))
	l.Eventually(t, "the stand-in has ended", func() error { return errorUnless(!l.Nodes()[0].Agent.Alive(), "it runs") })
}
