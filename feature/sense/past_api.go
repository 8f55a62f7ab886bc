package sense

import (
	"context"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/feature/internal/stored"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/node/fanout"
	"github.com/palisade/palisade/internal/node/nodereport"
)

type pastInput struct {
	ID    string `path:"id" maxLength:"255" doc:"VM id, or a name that only one VM has"`
	Since string `query:"since" maxLength:"32" default:"1h" doc:"How far back, 1m to 24h: in steps of 1 s up to 2m, of 10 s up to 1h, else of 5 min"`
}

// PastTraffic is the body of GET /v1/vms/{id}/traffic. Its values are averages over a step, null where the traffic is not known.
type PastTraffic struct {
	Step   int               `json:"step" doc:"Length of a step, in seconds"`
	From   time.Time         `json:"from" doc:"Beginning of the first step"`
	Points int               `json:"points" doc:"Number of steps"`
	In     PastRates         `json:"in" doc:"To the VM, a second"`
	Out    PastRates         `json:"out" doc:"From the VM, a second"`
	Mail   []*float32        `json:"mail" nullable:"false" doc:"Connections to mail servers that the VM began, a minute"`
	Silent []wire.SilentNode `json:"silent" nullable:"false" doc:"Nodes that did not answer: the traffic that the VM had there is missing"`
}

// PastRates has one value for each step.
type PastRates struct {
	Bytes       []*float32 `json:"bytes" nullable:"false"`
	Packets     []*float32 `json:"packets" nullable:"false"`
	Connections []*float32 `json:"connections" nullable:"false" doc:"New TCP connections"`
}

// pastTraffic asks the nodes on which the VM has run.
func pastTraffic(ctx context.Context, f api.Fleet, in *pastInput) (*feature.Output[PastTraffic], error) {
	span, err := wire.ParseDuration(in.Since)
	if err != nil || span < time.Minute || span > coarseSpan {
		return nil, api.Refuse(wire.CodeInvalid, "since: want a duration from 1m to 24h, for example 1h")
	}
	vm, err := f.ResolveVM("id", in.ID)
	if err != nil {
		return nil, err
	}
	q := pastQuery{VM: vm.ID, Step: coarseStep}
	switch {
	case span <= curveSteps*step:
		q.Step = step
	case span <= fineSpan:
		q.Step = fineStep
	}
	answers, silent := fanout.Ask(ctx, stored.Knowing(ctx, f, nodereport.Subject{VMs: []string{vm.ID}}), askPast, q)
	out := PastTraffic{Step: int(q.Step / time.Second), Points: int(span / q.Step), Silent: silent}
	out.From = time.Now().UTC().Truncate(q.Step).Add(-time.Duration(out.Points) * q.Step)
	var all [columns][]*float32
	for c := range all {
		all[c] = make([]*float32, out.Points)
		for _, a := range answers {
			lay(all[c], out.From, a.Answer.Columns[c], a.Answer.End, q.Step)
		}
	}
	for _, perMinute := range all[mailOut] {
		if perMinute != nil {
			*perMinute = rounded(*perMinute * float32(time.Minute/time.Second))
		}
	}
	out.In = PastRates{Bytes: all[bytesIn], Packets: all[packetsIn], Connections: all[connectionsIn]}
	out.Out = PastRates{Bytes: all[bytesOut], Packets: all[packetsOut], Connections: all[connectionsOut]}
	out.Mail = all[mailOut]
	return &feature.Output[PastTraffic]{Body: out}, nil
}

// lay adds the values of a node to those of other nodes in the same steps. end is the end of the node's last step. Two nodes have a value
// for the step in which a VM moved.
func lay(into []*float32, from time.Time, values []*float32, end time.Time, step time.Duration) {
	first := int(end.Sub(from)/step) - len(values)
	for i, v := range values {
		at := first + i
		if v == nil || at < 0 || at >= len(into) {
			continue
		}
		if into[at] != nil {
			*v += *into[at]
		}
		into[at] = v
	}
}
