package report

import (
	"context"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/incident"
	"github.com/palisade/palisade/feature/internal/usage"
	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/nodereport"
)

// examination is a claim that is to be checked.
type examination struct {
	*registry
	claim
	margin   time.Duration // see registry.holder
	leader   string
	reporter string   // the address of the sender, as the report says
	pages    []string // the URLs that the report asks to remove
}

// examine finds the VM of a claim, compares the claim with what was counted, and has the leader add it to a case.
func (d *desk) examine(ctx context.Context, kind string, e examination) (record.Finding, error) {
	f, held := e.holder(e.claim, e.margin)
	if f.Result != "" {
		return f, nil
	}
	span := usage.Span{VM: f.VM, Kind: kind, From: e.first.Add(-window / 2), To: e.last.Add(window / 2)}
	if span.From.Before(held.At) { // what the VM did before is not this owner's doing
		span.From = held.At
	}
	m := measurement{Check: incident.NotMeasurable, Why: "counts of packets can't show this kind of abuse", From: e.first, To: e.last}
	switch {
	case counted(kind):
		m = measure(&span, activityOf(ctx, &d.node, span), held.At)
	case kind == string(parse.Flood):
		m = measureFlood(e.view, &span, e.now)
	}
	f.Result, f.Why = string(m.Check), m.text(kind)

	ctx, cancel := context.WithTimeout(ctx, fileTimeout)
	defer cancel()
	report, err := d.node.Ask(ctx, e.leader, askFile.Ask(filing{VM: f.VM, Owner: f.Owner, Kind: kindOfCase(kind), Measurement: m}))
	answer := askFile.Answer(&report)
	if err != nil || answer == nil || answer.Failed {
		return f, httpapi.Refuse(wire.CodeNoQuorum, "the leader could not add the report to a case; send it again")
	}
	f.Case = answer.Case
	return f, nil
}

// activityOf asks the nodes on which the VM has run.
func activityOf(ctx context.Context, n *feature.Node, span usage.Span) (all []usage.Activity) {
	for _, reply := range n.Reports.AskAbout(ctx, nodereport.Subject{VMs: []string{span.VM}}, usage.AskActivity.Ask([]usage.Span{span})) {
		if answer := usage.AskActivity.Answer(reply); answer != nil {
			all = append(all, *answer...)
		}
	}
	return all
}
