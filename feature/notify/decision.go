package notify

import (
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects/shared"
)

// proposed is the state of an answer that somebody has to accept.
const proposed = "proposed"

// decisionOf returns an event if the object says that a policy waits for somebody's decision, otherwise nil.
func decisionOf(view *fsm.View, o *fsm.Object) *Occurrence {
	if o.Kind != shared.ResponseName {
		return nil
	}
	p, ok := shared.Responses.Decode(o)
	if !ok || p.State != proposed {
		return nil
	}
	e := &Occurrence{
		Type: decision, At: p.Since, Kind: p.Kind, VM: p.VM, Incident: o.ID, Policy: p.Policy, Text: line(p.Why, maxText),
		key: decision + " " + o.ID + " " + p.Since.UTC().Format(time.RFC3339Nano),
	}
	if vm, known := view.VM(p.VM); known {
		e.setVM(vm)
	} else if p.VM == "" && p.Account != "" {
		e.Owner = line(p.Account, maxName)
		e.Target = "account " + e.Owner
	} else if p.Network != "" {
		e.Target = p.Network
	}
	e.setLink(view)
	return e
}

// setLink sets Link to the URL of the incident's page.
func (e *Occurrence) setLink(view *fsm.View) {
	if at := pageAddress(view, e.Node); at != "" {
		e.Link = "https://" + at + "/incidents/" + url.PathEscape(e.Incident)
	}
}

// setAnswer completes the event of a new incident with its link, and with what a policy has done about it by now.
func (e *Occurrence) setAnswer(view *fsm.View) {
	if e.Type != incidentBegun {
		return
	}
	e.setLink(view)
	answer, _ := shared.Responses.Get(view, e.Incident)
	e.Starts = answer.Deadline
	var done []string
	for _, id := range answer.Blocks {
		if b, known := view.Block(id); known && b.State == fsm.BlockActive && !view.WatchOnly() {
			_, what := api.EffectOf(b)
			if b.Target.Prefix.IsValid() {
				what = "attackers blocked"
			}
			done = append(done, what)
		}
	}
	if len(done) > 0 {
		e.Policy, e.Done = answer.Policy, line(strings.Join(slices.Compact(done), ", "), maxText)
	}
}

// pageAddress returns the address of the web page on a node. If that node does not serve the page, it returns the address of the first
// member that does, or "".
func pageAddress(view *fsm.View, node string) (address string) {
	for n := range view.Members() {
		if n.API != "" && (address == "" || n.ID == node) {
			address = n.API
		}
	}
	return address
}

// wantsResponses reports whether a rule covers responses to incidents of a kind, although it names only the incidents. A rule for single
// accounts does not, because customers can't decide.
func (r *Rule) wantsResponses(kind string) bool {
	return len(r.Owners) == 0 && (slices.Contains(r.Events, incidentBegun) || slices.Contains(r.Events, incidentBegun+":"+kind))
}
