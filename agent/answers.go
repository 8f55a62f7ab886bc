package agent

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/palisade/palisade/agent/enforcing"
	"github.com/palisade/palisade/agent/trail"
	"github.com/palisade/palisade/agent/watchdog"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/internal/node/nodereport"
)

// answers maps topics to the functions that answer other nodes' questions.
type answers map[string]fsm.Answerer

func (a answers) add(topic string, answer fsm.Answerer) { a[topic] = answer }

// Answer answers the questions whose topic is registered, except those longer than fsm.MaxQuestionBytes; only a node's report may be
// longer. If one fails, the error is logged and the others are still answered.
func (a answers) Answer(ctx context.Context, log *slog.Logger, questions map[string][]byte) map[string][]byte {
	var out map[string][]byte
	for topic, body := range questions {
		answer, known := a[topic]
		tooLong := len(body) > fsm.MaxQuestionBytes && topic != nodereport.Topic
		if !known || tooLong {
			continue
		}
		given, err := answer(ctx, body)
		if err != nil {
			log.Warn("can't answer a peer's question", "topic", topic, "err", err)
		}
		if err != nil || given == nil {
			continue
		}
		if out == nil {
			out = make(map[string][]byte, len(questions))
		}
		out[topic] = given
	}
	return out
}

// reporter creates the report of this node, for the node itself and for its peers.
type reporter struct {
	node, version string
	log           *slog.Logger
	enforcer      *enforcing.Enforcer
	vitals        *watchdog.Vitals
	problems      func() []fsm.Problem
	audit         *trail.Keeper
	answers       answers
	// view and discarded serve to count the packets that gates on this node have discarded. A gate is a block that protects an attacked
	// VM, see fsm.Gate. The enforcer does not count these packets, because feature/gate enforces gates.
	view      func() *fsm.View
	discarded discardedOf
}

// countGates adds the packets and bytes that gates have discarded to the report.
func (r *reporter) countGates(ctx context.Context, rep *fsm.Report) {
	view := r.view()
	for id, report := range rep.Blocks {
		b, known := view.Block(id)
		if !known || b.Enforcer() != fsm.EnforcerGate || b.State.Over() {
			continue
		}
		vms := []string{b.Target.VM}
		if b.Target.VM == "" {
			vms = nil
			for vm := range view.VMsOf(b.Target.Account) {
				vms = append(vms, vm.ID)
			}
		}
		for _, vm := range vms {
			list, err := r.discarded(ctx, vm)
			if err != nil {
				r.log.Warn("can't read the counters of a gate", "block", id, "vm", vm, "err", err)
			}
			for _, d := range list {
				if d.Kind == fsm.Gate {
					report.Packets, report.Bytes = report.Packets+d.Packets, report.Bytes+d.Bytes
				}
			}
		}
		rep.Blocks[id] = report
	}
}

// Report returns the report of this node, with the answers to the questions in q.
func (r *reporter) Report(ctx context.Context, q fsm.Query) (fsm.Report, error) {
	rep := r.enforcer.Report(ctx, q)
	rep.Node, rep.Version = r.node, r.version
	r.countGates(ctx, &rep)
	rep.Problems = r.problems()
	rep.ClockOffset, rep.ClockKnown = r.vitals.ClockOffset()
	rep.Warning = cmp.Or(r.vitals.Audit(), r.vitals.Page(), r.vitals.BootRuleset(), r.vitals.SetAside())
	if q.AuditFrom != 0 {
		var err error
		if rep.Audit, err = r.audit.Answer(ctx, q.AuditFrom); err != nil {
			return rep, err
		}
	}
	rep.Answers = r.answers.Answer(ctx, r.log, q.Questions)
	return rep, nil
}

// addOwn registers the functions that answer questions about this node's kernel and about logins.
func (a answers) addOwn(e *enforcing.Enforcer, api *httpapi.Server, log *slog.Logger) {
	a.add(fsm.AskExplain.By(func(ctx context.Context, p fsm.Packet) *fsm.Explanation {
		out := e.Explain(ctx, p)
		if caveat := a.sourceCaveat(ctx, log, p.Src); caveat != nil {
			caveat.Amend(out)
		}
		return out
	}))
	a.add(login.AskTries.By(func(ctx context.Context, t login.Tries) *login.TriesLeft { return api.CountTries(ctx, t) }))
	a.add(fsm.AskDrops.By(func(_ context.Context, q fsm.DropsQuery) *fsm.Drops { return e.Series().Answer(q) }))
}
