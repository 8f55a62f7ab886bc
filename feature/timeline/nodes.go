package timeline

import (
	"context"
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"sync/atomic"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/agent/kit/reconcile"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/nodereport"
	"github.com/palisade/palisade/internal/util/loop"
	"github.com/palisade/palisade/internal/util/text"
)

// lastOutage is the id of the only object of kindLeaderless.
const lastOutage = "last"

const (
	readEvery = nodereport.Interval
	// restartTime is how long a node may be silent because its agent restarts.
	restartTime = 15 * time.Second
	// leastOutage is longer than an election, and than the time between two log entries of a leader that has nothing to write.
	leastOutage = 30 * time.Second
	// provenAfter is how long an agent may need to report a problem that was there before it started.
	provenAfter = 11 * time.Minute
)

// trouble is what was last found on a node.
type trouble struct {
	Problems map[string]problem `json:"problems,omitempty"` // by code
	// Restarted is when its agent last started after it had been killed, or after the node had lost power.
	Restarted time.Time `json:"restarted,omitzero"`
}

type problem struct {
	Text  string    `json:"text"`
	Found time.Time `json:"found"`
}

// outage is a time without a leader.
type outage struct {
	From time.Time `json:"from"`
	To   time.Time `json:"to"`
}

// askRun asks a node about the present run of its agent.
const askRun fsm.Question[struct{}, agentRun] = "agent_run"

func runSection() nodereport.Section { return nodereport.Always(askRun.Ask(struct{}{})) }

type agentRun struct {
	Started time.Time `json:"started"`
	Killed  bool      `json:"killed"` // the run before it had no orderly end
}

const markerFile = "running"

// marker keeps a file for as long as the agent runs. If the file is there at a start, the agent was killed.
type marker struct {
	node feature.Node
	run  atomic.Pointer[agentRun]
}

// Run works until ctx ends.
func (m *marker) Run(ctx context.Context) error {
	file := filepath.Join(m.node.DataDir, markerFile)
	_, err := os.Stat(file)
	m.run.Store(&agentRun{Started: m.node.Now().UTC(), Killed: err == nil})
	m.node.Reports.Changed(string(askRun))
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		m.node.Log.Warn("if this agent is killed, the timeline will not say so", "err", err)
	}
	<-ctx.Done()
	if err := os.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		m.node.Log.Warn("the timeline will take this end of the agent for a kill", "err", err)
	}
	return nil
}

func (m *marker) answer(context.Context, struct{}) *agentRun { return m.run.Load() }

// witness writes down what is wrong with nodes. It runs on the leader.
type witness struct{ node feature.Node }

// Run works until ctx ends.
func (w *witness) Run(ctx context.Context) error {
	outages := true
	round := func(ctx context.Context) (time.Duration, error) {
		err := w.round(ctx, outages)
		outages = outages && err != nil
		return loop.UntilTick(readEvery), err
	}
	return reconcile.Loop{Node: &w.node, Delay: loop.UntilTick(readEvery), Reconcile: round}.Run(ctx)
}

// round reads the nodes' reports, and writes what has changed. With outages, it also looks for a time without a leader.
func (w *witness) round(ctx context.Context, outages bool) error {
	view := w.node.View()
	var ops []fsm.Op
	if outages {
		ops = w.lastOutage(view)
	}
	for id, entry := range w.node.Reports.Latest(ctx, runSection()) {
		before, _ := kindTrouble.Get(view, id)
		now := before
		switch {
		case entry.Current():
			now = before.after(entry.Report, w.node.Now().UTC())
		case entry.Err != nil && w.node.Now().Sub(entry.SilentSince) >= restartTime:
			now = before.silent(w.node.Now().UTC())
		}
		if !now.Restarted.Equal(before.Restarted) || !maps.Equal(now.Problems, before.Problems) {
			ops = append(ops, kindTrouble.Put(id, now, nil))
		}
	}
	for o := range kindTrouble.Objects(view) {
		if n, known := view.Node(o.ID); !known || !n.Member() {
			ops = append(ops, kindTrouble.Delete(o.ID, 0))
		}
	}
	if len(ops) == 0 || ctx.Err() != nil {
		return ctx.Err()
	}
	_, err := w.node.Commit(ctx, "node:"+w.node.ID, ops[:min(len(ops), fsm.MaxBatchOps)]...)
	return err
}

// lastOutage returns the op that stores the last time without a leader, unless it is stored or long ago.
func (w *witness) lastOutage(view *fsm.View) []fsm.Op {
	stored, _ := kindLeaderless.Get(view, lastOutage)
	for from, to := range w.node.Leaderless(0, leastOutage) {
		if to.After(stored.To) && w.node.Now().Sub(to) < time.Hour {
			return []fsm.Op{kindLeaderless.Put(lastOutage, outage{from.UTC(), to.UTC()}, nil)}
		}
		break
	}
	return nil
}

// silent returns the trouble of a node that does not answer.
func (t trouble) silent(now time.Time) trouble {
	if _, known := t.Problems[wire.ProblemSilent]; known {
		return t
	}
	problems := map[string]problem{wire.ProblemSilent: {"it does not answer", now}}
	maps.Copy(problems, t.Problems)
	return trouble{problems, t.Restarted}
}

// after returns the trouble of a node that has answered.
func (t trouble) after(report *fsm.Report, now time.Time) trouble {
	next, run := trouble{map[string]problem{}, t.Restarted}, askRun.Answer(report)
	if run != nil && run.Killed {
		next.Restarted = run.Started
	}
	for code, p := range t.Problems {
		if run != nil && code != wire.ProblemSilent && p.Found.Before(run.Started) && now.Sub(run.Started) < provenAfter {
			next.Problems[code] = p
		}
	}
	for _, p := range report.Problems {
		if p.Code == "peers_silent" || p.Code == "no_quorum" { // silent nodes and outages have their own moments
			continue
		}
		found, known := t.Problems[p.Code]
		if !known {
			found = problem{text.OneLine(p.Text, ' '), now}
		}
		next.Problems[p.Code] = found
	}
	return next
}
