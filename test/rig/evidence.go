package rig

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

// kernelState prints the rules and the network of a namespace, each part below its command.
const kernelState = `exec 2>&1; set -x
nft list ruleset; ip -d -s address; ip route show table all; ip neighbour; bridge fdb show dynamic; dmesg | tail -n 30`

// KeepEvidence saves the evidence of a fleet if the test has failed, and adds the end of each agent's log to the test's output.
func KeepEvidence(t testing.TB, f *fleet.Fleet) {
	t.Helper()
	if !t.Failed() {
		return
	}
	dir, err := SaveEvidence(context.WithoutCancel(t.Context()), t.Name(), f)
	t.Logf("the agents' logs, data and rules are in %s; CPU pressure: %s", dir, testenv.Pressure("cpu"))
	if err != nil {
		t.Logf("some evidence is missing: %v", err)
	}
	for _, n := range f.Nodes() {
		if text, err := os.ReadFile(f.AgentLog(n.Name)); err == nil {
			lines := bytes.Split(text, []byte("\n"))
			t.Logf("log of %s, last lines:\n%s", n.Name, bytes.Join(lines[max(0, len(lines)-25):], []byte("\n")))
		}
	}
}

// SaveEvidence writes each node's rules and network to a new directory, and copies the fleet's logs, configs and data there. If a part
// can't be saved, the others still are.
func SaveEvidence(ctx context.Context, name string, f *fleet.Fleet) (dir string, err error) {
	dir, err = testenv.Evidence(name)
	if err != nil {
		return dir, err
	}
	ctx, cancel := context.WithTimeout(ctx, 2*time.Minute)
	defer cancel()
	for _, n := range f.Nodes() {
		state, failure := f.Exec(ctx, n.Name, "sh", "-c", kernelState)
		err = errors.Join(err, failure, os.WriteFile(filepath.Join(dir, n.Name+"-kernel.txt"), state, 0o600))
	}
	// Raft's log and the volumes of apps are large files that are mostly zeros.
	copyFiles := exec.CommandContext(ctx, "cp", "-a", "--sparse=always", "--one-file-system", f.Dir(), filepath.Join(dir, "fleet"))
	if out, failure := copyFiles.CombinedOutput(); failure != nil {
		err = errors.Join(err, fmt.Errorf("copy the fleet's files: %w: %s", failure, out))
	}
	return dir, err
}

// DataRaces returns the first report of the race detector in each agent's log.
func (r *Rig) DataRaces() (err error) {
	for _, n := range r.Nodes() {
		text, _ := os.ReadFile(r.AgentLog(n.Name)) // an agent that never ran has no log
		if _, rest, found := bytes.Cut(text, []byte("WARNING: DATA RACE")); found {
			report, _, _ := bytes.Cut(rest, []byte("=================="))
			err = errors.Join(err, fmt.Errorf("the agent of %s has a data race:%s", n.Name, report))
		}
	}
	return err
}
