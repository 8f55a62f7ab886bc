// Package checklist tells admins which incidents are open, and what the fleet's set-up still lacks. Its advice is never a problem: a fleet
// may do without any of these things on purpose.
package checklist

import (
	"context"
	"slices"
	"strings"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/objects/shared"
	"github.com/palisade/palisade/internal/state/overview"
	"github.com/palisade/palisade/internal/state/syncstate"
)

// namedIncidents is how many of the open incidents the checklist names.
const namedIncidents = 3

// New returns the feature.
func New() feature.Feature {
	return feature.Feature{Name: "checklist", New: func(feature.Node) feature.Parts {
		return feature.Parts{Routes: []api.Route{
			api.Get(overview.ChecklistPath, "checklist", "Show the open incidents, and what the set-up lacks", api.ScopeInfrastructure, get),
		}}
	}}
}

func get(ctx context.Context, f api.Fleet, in *api.ReadInput) (*feature.Output[overview.Checklist], error) {
	view, _, err := f.Read(ctx, *in)
	if err != nil {
		return nil, err
	}
	open := []overview.OpenIncident{}
	for o, i := range shared.Incidents.All(view) {
		if i.Ended == nil {
			open = append(open, overview.OpenIncident{ID: o.ID, Kind: i.Kind, Subject: i.Whom()})
		}
	}
	slices.Reverse(open)
	return &feature.Output[overview.Checklist]{Body: overview.Checklist{
		OpenIncidents: len(open), LatestIncidents: open[:min(len(open), namedIncidents)], Advice: advice(view),
	}}, nil
}

func advice(view *fsm.View) []overview.SetupAdvice {
	all := []overview.SetupAdvice{}
	add := func(code, text, command string) {
		all = append(all, overview.SetupAdvice{Code: code, Text: text, Command: command})
	}
	if c, found := unconfirmedCredential(view); found {
		add("unconfirmed_credentials", "Tokens or users are refused since a restore, until root confirms or deletes them",
			"palisade "+c.Type+" ls")
	}
	var schedule shared.BackupSchedule
	for _, stored := range shared.BackupSchedules.All(view) {
		schedule = stored
	}
	if schedule.Off {
		add("no_backups", "Backups are turned off", "palisade backup schedule --on")
	}
	if !notifiesStaff(view, "problem") {
		add("no_problem_notifications", "Nobody is notified of problems", "palisade notify --help")
	}
	if !notifiesStaff(view, "incident") {
		add("no_incident_notifications", "No staff are notified of attacks or abuse", "palisade notify --help")
	}
	switch hasAddress := hasCustomerAddress(view); {
	case hasAddress && shared.CustomerMails.Count(view) == 0:
		add("no_customer_mail", "Customers are not mailed about restrictions", "palisade notify customers on --help")
	case !hasAddress && syncstate.HasServices(view):
		add("no_customer_addresses", "No customer has an e-mail address. Set send_contacts in the billing module's config.php, or import them",
			"palisade account import --help")
	}
	if !hasFleetPolicy(view) {
		add("no_policies", "No fleet-wide policy responds to attacks or abuse", "palisade policy --help")
	}
	if !hasProtectedPrefix(view) {
		add("no_protected_prefixes", "No prefix, such as your office's, is protected from blocks", "palisade protected add --help")
	}
	if len(shared.OwnPrefixes(view)) == 0 {
		add("no_own_networks", "Your own networks are not listed; abuse reports and addresses from billing need them",
			"palisade network set --help")
	}
	if !schedule.Off && len(schedule.Recipients) == 0 { // the fleet can't see whether the files are copied
		add("no_backup_copy", "Only the node that made a backup can restore it: add a key of your own, and copy the files elsewhere",
			"palisade backup schedule --help")
	}
	if possibleVoters(view) < 3 {
		add("few_nodes", "With fewer than three voters, one failed node can stop all changes", "palisade join-token create")
	}
	return all
}

// unconfirmedCredential returns a token or user that waits for confirmation. Deleted ones leave their objects behind.
func unconfirmedCredential(view *fsm.View) (shared.Credential, bool) {
	for _, c := range shared.Unconfirmed.All(view) {
		if t, known := view.Token(c.Name); known && shared.TokenCredential(t).IsUnconfirmed(view) {
			return shared.TokenCredential(t), true
		}
		if u, known := view.User(c.Name); known && shared.UserCredential(u).IsUnconfirmed(view) {
			return shared.UserCredential(u), true
		}
	}
	return shared.Credential{}, false
}

// notifiesStaff reports whether a rule selects events of a type, or some kind of them, regardless of the account.
func notifiesStaff(view *fsm.View, eventType string) bool {
	selects := func(event string) bool { return event == eventType || strings.HasPrefix(event, eventType+":") }
	isStaff := func(id string) bool {
		to, _ := shared.Recipients.Get(view, id)
		return to.Account == ""
	}
	for _, rule := range shared.NotifyRules.All(view) {
		if len(rule.Owners) == 0 && slices.ContainsFunc(rule.Events, selects) && slices.ContainsFunc(rule.Recipients, isStaff) {
			return true
		}
	}
	return false
}

func hasCustomerAddress(view *fsm.View) bool {
	for _, p := range shared.Profiles.All(view) {
		if p.Email != "" {
			return true
		}
	}
	return false
}

func hasFleetPolicy(view *fsm.View) bool {
	for _, p := range shared.Policies.All(view) {
		if p.VM == "" && p.Account == "" {
			return true
		}
	}
	return false
}

func hasProtectedPrefix(view *fsm.View) bool {
	for g := range view.Guards() {
		if g.Prefix.IsValid() {
			return true
		}
	}
	return false
}

func possibleVoters(view *fsm.View) (count int) {
	for n := range view.Members() {
		if !n.Remote {
			count++
		}
	}
	return count
}
