package notify

import (
	"slices"
	"strings"

	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/util/problemcodes"
)

// isIncident reports whether events of this type are about incidents, so that rules can name a kind of incident.
func isIncident(event string) bool {
	return event == incidentBegun || event == incidentOver || event == decision
}

// unknownIncident returns the kind in an event of a rule, such as "spam" in incident:spam, if no incidents have this kind. Otherwise it
// returns "".
func unknownIncident(event string) string {
	of, kind, _ := strings.Cut(event, ":")
	if !isIncident(of) || slices.ContainsFunc(incident.AllKinds(), func(k incident.Kind) bool { return k.ID == kind }) {
		return ""
	}
	return kind
}

func incidentKinds() string {
	var out []string
	for _, k := range incident.AllKinds() {
		out = append(out, k.ID)
	}
	return strings.Join(out, ", ")
}

// owners returns the accounts that have VMs.
func owners(view *fsm.View) map[string]bool {
	out := map[string]bool{}
	for vm := range view.VMs("") {
		out[vm.Owner] = true
	}
	return out
}

// knownReason reports whether a reason is one of Palisade's own, or whether a block in the state has it.
func knownReason(view *fsm.View, reason string) bool {
	switch reason {
	case fsm.ReasonUnpaid, fsm.ReasonAbuse, fsm.ReasonAttack, fsm.ReasonMaintenance, fsm.ReasonLegal, fsm.ReasonManual:
		return true
	}
	for block := range view.Blocks("") {
		if block.Reason == reason {
			return true
		}
	}
	return false
}

// warning names the accounts, nodes, callers, reasons and problems in the rule that do not exist, or returns "". They are not an error,
// because they may be created later.
func (r *Rule) warning(view *fsm.View, owners map[string]bool) string {
	var missing []string
	for _, e := range r.Events {
		if kind := unknownIncident(e); kind != "" {
			missing = append(missing, "no incident of the kind "+kind)
		}
		switch of, kind, one := strings.Cut(e, ":"); {
		case one && (of == problem || of == problemOver) && problemcodes.All()[kind].English == "":
			missing = append(missing, "no known problem "+kind)
		case one && slices.Contains([]string{blockSet, blockStarted, blockLifted, blockEnded}, of) && !knownReason(view, kind):
			missing = append(missing, "no block with the reason "+kind)
		case one && strings.HasPrefix(of, "exemption_") && !knownReason(view, kind) && unknownIncident(incidentBegun+":"+kind) != "":
			missing = append(missing, "no reason or kind of incident "+kind)
		}
	}
	for _, owner := range r.Owners {
		if !owners[owner] {
			missing = append(missing, "no VM of the account "+owner)
		}
	}
	for _, node := range r.Nodes {
		if n, known := view.Node(node); !known || !n.Member() {
			missing = append(missing, "no node "+node)
		}
	}
	for _, caller := range r.By {
		kind, name, one := strings.Cut(caller, ":")
		known := slices.Contains([]string{"user", "token", "unix", "node", "policy", "host", "schedule"}, kind)
		switch {
		case one && kind == "user":
			_, known = view.User(name)
		case one && kind == "token":
			_, known = view.Token(name)
		}
		if !known {
			missing = append(missing, "no caller "+caller)
		}
	}
	if later := r.newKinds(); missing == nil && len(later) > 0 {
		return "it leaves out kinds of incidents that are newer than it: " + strings.Join(later, ", ") + "; set it again to include them"
	}
	if missing == nil {
		return r.accountWarning(view)
	}
	return "there is " + strings.Join(missing, ", ")
}
