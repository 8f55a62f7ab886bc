package apicmd

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/feature/response"
	"github.com/palisade/palisade/feature/sense"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/util/console"
)

// incidentID matches the prefix of an incident's id. An argument with this prefix is never looked up as a VM's name, so that a customer
// can't redirect a command by naming a VM after an incident.
var incidentID = regexp.MustCompile(`^\d{8}-\d{6}-`)

// incidentLine is the id and a one-line summary of an incident, or of the response to one. The summary is kept in pieces, because a
// terminal and a pipe get different names for the incident's kind.
type incidentLine struct{ id, before, kind, after string }

// text returns the summary as a terminal shows it. terminal is nil in the message of an error.
func (l incidentLine) text(terminal console.Terminal) string {
	name := language.IncidentName(language.English, l.kind)
	if terminal != nil {
		name = language.IncidentNameOn(terminal, l.kind, incident.KindOf(l.kind).Name)
	}
	return strings.TrimSpace(l.before + name + l.after)
}

// resolveIncident returns the id of the only open incident of the VM that a word names. For cli.NamesProposal and cli.NamesResponse,
// it chooses among the VM's responses instead. A word that names no VM stays as it is.
func resolveIncident(ctx context.Context, api *client.Client, word, names string) (string, error) {
	if incidentID.MatchString(word) {
		return word, nil
	}
	vms, err := vmsNamed(ctx, api, word)
	switch {
	case err != nil:
		return "", err
	case len(vms) == 0:
		return word, nil
	case len(vms) > 1:
		return "", cli.Usagef("%s can mean the VMs %s; give the id", cli.Cell(word), cli.Cell(cli.Some(vms, 10)))
	}
	var found []incidentLine
	noun, list := "open incident", "palisade incident ls "+vms[0]
	switch names {
	case cli.NamesProposal:
		noun, list = "waiting proposal", "palisade response ls"
		found, err = responsesOf(ctx, api, vms[0], "proposed")
	case cli.NamesResponse:
		noun, list = "open response", "palisade response ls"
		found, err = responsesOf(ctx, api, vms[0], "proposed", "acting")
	default:
		found, err = openIncidents(ctx, api, vms[0])
	}
	switch {
	case err != nil:
		return "", err
	case len(found) == 0:
		return "", notFoundf("%s has no %s; for earlier ones: %s", word, noun, list)
	case len(found) == 1:
		return found[0].id, nil
	}
	var lines strings.Builder
	for _, l := range found {
		fmt.Fprintf(&lines, "\n  %s  %s", cli.Cell(l.id), cli.Cell(l.text(nil)))
	}
	return "", cli.Usagef("%s has %d %ss; give the id of one:%s", cli.Cell(word), len(found), noun, lines.String())
}

func openIncidents(ctx context.Context, api *client.Client, vm string) (lines []incidentLine, err error) {
	var all sense.Incidents
	err = api.Get(ctx, "/v1/incidents", url.Values{"vm": {vm}}, &all) // lists the open ones first
	for _, i := range all.Items {
		if i.Ended == nil {
			lines = append(lines, incidentLine{id: i.ID, kind: i.Kind, after: ", since " + cli.LocalTime(i.Began)})
		}
	}
	return lines, err
}

// responsesOf returns the responses to a VM's incidents that are in one of the states.
func responsesOf(ctx context.Context, api *client.Client, vm string, states ...string) (lines []incidentLine, err error) {
	var all response.Answers
	err = api.Get(ctx, "/v1/answers", url.Values{"vm": {vm}}, &all)
	for _, a := range all.Items {
		if !slices.Contains(states, a.State) {
			continue
		}
		var steps []string
		for i := range a.Steps {
			steps = append(steps, a.Steps[i].String())
		}
		before, after := strings.Join(steps, "; ")+" (", ", policy "+a.Policy+")"
		lines = append(lines, incidentLine{id: a.Incident, before: before, kind: a.Kind, after: after})
	}
	return lines, err
}

// printIncidentsOf prints the lines of "vm show" about open incidents and waiting proposals, unless the caller may not read them.
func printIncidentsOf(ctx context.Context, t console.Terminal, api *client.Client, vm string) error {
	if t.JSON() {
		return nil
	}
	incidents, err := openIncidents(ctx, api, vm)
	if err != nil && !cli.IsAbsent(err) {
		return err
	}
	for _, l := range incidents {
		cli.Printf(t, "  incident   %s; see palisade incident show %s\n", cli.Cell(l.text(t)), cli.Cell(l.id))
	}
	proposals, err := responsesOf(ctx, api, vm, "proposed")
	if err != nil && !cli.IsAbsent(err) {
		return err
	}
	for _, l := range proposals {
		cli.Printf(t, "  proposal   %s; to approve it: palisade response accept %s\n", cli.Cell(l.text(t)), cli.Cell(l.id))
	}
	return nil
}
