package sense

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/internal/state/actors"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type incidentCmd struct {
	Ls         incidentLsCmd     `cmd:"" aliases:"list" several:"" list:"began..ended" help:"List incidents, those that still last first."`
	Show       incidentShowCmd   `cmd:"" several:"" help:"Show an incident: its course, main addresses and ports, and blocks."`
	Export     incidentExportCmd `cmd:"" help:"Write an incident into a folder: a summary, all data as JSON, and the packets."`
	Thresholds thresholdsCmd     `cmd:"" list:"" help:"Show and set the thresholds at which traffic becomes an incident."`
	Overrides  overridesCmd      `cmd:"" list:"" help:"List all thresholds that were set for the fleet, prefixes, accounts and VMs."`
	Expect     expectCmd         `cmd:"" several:"" help:"Mark an incident as expected: lift its response's blocks, and exempt the VM from this kind up to a rate."`
	Ignore     ignoreCmd         `cmd:"" several:"" help:"Have detectors ignore a destination for all VMs, such as your mail relay."`
	Ignored    ignoredCmd        `cmd:"" list:"" help:"List the destinations that detectors ignore."`
	Unignore   unignoreCmd       `cmd:"" several:"" help:"Stop ignoring a destination."`
}

type incidentLsCmd struct {
	VM string `arg:"" optional:"" names:"vm" help:"Only of this VM: its id, or a unique name."`
}

func (c *incidentLsCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/incidents", map[string]string{"limit": "1000", "vm": c.VM}, func(out *Incidents) error {
		var rows [][]string
		for _, i := range out.Items {
			lasted := "goes on"
			if i.Ended != nil {
				lasted = i.Ended.Sub(i.Began).Round(time.Second).String()
			}
			if i.Expected != nil {
				lasted += ", expected"
			}
			peak := incident.Figure(i.Peak) + " " + incident.KindOf(i.Kind).Unit
			if i.Case != nil {
				peak = actors.InText(i.CheckText())
			}
			if i.VMs > 0 {
				peak = fmt.Sprintf("%s on %d VMs, together %s %% of a threshold", incident.KindOf(i.Flood).Name, i.VMs, incident.Figure(i.Peak))
			}
			kind := language.IncidentNameOn(t, i.Kind, i.Kind)
			rows = append(rows, []string{text.Time(i.Began), lasted, i.Whom(), i.Node, kind, peak, i.blockedText(), i.ID})
		}
		return t.PrintTable([]string{"BEGAN", "LASTED", "VM", "NODE", "KIND", "PEAK", "BLOCKED", "ID"}, rows)
	})
}

// codeWithName returns the code by which a threshold is set. On a terminal, the name of its kind follows.
func codeWithName(t console.Terminal, kind string) string {
	if !language.Interactive(t) {
		return kind
	}
	return kind + " (" + language.IncidentName(language.English, kind) + ")"
}

type thresholdsCmd struct {
	VM      string `placeholder:"VM" xor:"of" help:"Thresholds of this VM alone: its id, or a unique name."`
	Account string `placeholder:"ACCOUNT" xor:"of" help:"Thresholds of the VMs of this account."`
	Prefix  string `placeholder:"PREFIX" xor:"of" help:"Thresholds of the VMs with an address in this prefix, as in 192.0.2.0/24."`

	Set []string `arg:"" optional:"" placeholder:"KIND=VALUE" help:"For example spam=500 for a VM that sends a newsletter; 0 switches a kind off, and spam=default removes the threshold. Without an argument, the command only shows the thresholds."`
}

// Validate implements kong's check of arguments.
func (c *thresholdsCmd) Validate() error {
	_, err := c.thresholds()
	return err
}

func (c *thresholdsCmd) thresholds() (Thresholds, error) {
	set := Thresholds{}
	for _, text := range c.Set {
		kind, number, _ := strings.Cut(text, "=")
		if number == "default" {
			if err := (Thresholds{kind: 0}).Validate(); err != nil {
				return nil, err
			}
			continue
		}
		value, err := strconv.ParseFloat(number, 64)
		if err != nil {
			return nil, fmt.Errorf("%q is not a threshold, which looks like mail=500", text)
		}
		set[kind] = value
	}
	return set, set.Validate()
}

// of returns the id of the thresholds to set, as PUT /v1/ceilings/{id} takes it.
func (c *thresholdsCmd) of() string {
	switch {
	case c.VM == ofFleet, strings.HasPrefix(c.VM, ofAccount), strings.HasPrefix(c.VM, ofPrefix):
		return ofVM + c.VM // without the prefix, this name would mean something else
	case c.VM != "":
		return c.VM
	case c.Account != "":
		return ofAccount + c.Account
	case c.Prefix != "":
		return ofPrefix + c.Prefix
	}
	return ofFleet
}

func (c *thresholdsCmd) Run(ctx context.Context, t console.Terminal) error {
	set, err := c.thresholds()
	if err != nil {
		return err
	}
	if len(set) > 0 {
		if err := t.Put(ctx, "/v1/ceilings/"+url.PathEscape(c.of()), set, nil); err != nil {
			return err
		}
	}
	for _, text := range c.Set {
		if kind, reset := strings.CutSuffix(text, "=default"); reset {
			if err := t.Send(ctx, http.MethodDelete, "/v1/ceilings/"+url.PathEscape(c.of())+"/"+kind, nil, nil); err != nil {
				return err
			}
		}
	}
	return console.Show(ctx, t, "/v1/ceilings", map[string]string{"vm": c.VM, "account": c.Account, "prefix": c.Prefix},
		func(now *Thresholds) error {
			var sudden Thresholds
			if err := t.Get(ctx, "/v1/ceilings", c.suddenQuery(), &sudden); err != nil {
				return err
			}
			var rows [][]string
			for _, k := range kindsWithThresholds() {
				value := strconv.FormatFloat((*now)[k.ID], 'f', -1, 64)
				if value == "0" {
					value = "off"
				}
				if least := sudden[k.ID]; least > 0 && least < (*now)[k.ID] {
					k.Unit += "; from " + incident.Figure(least) + " if sudden"
				}
				rows = append(rows, []string{codeWithName(t, k.ID), value, k.Unit})
			}
			if err := t.PrintTable([]string{"KIND", "CEILING", "OF"}, rows); err != nil || c.VM+c.Account == "" {
				return err
			}
			return console.Show(ctx, t, "/v1/traffic/sums", map[string]string{"vm": c.VM, "account": c.Account},
				func(sums *TrafficSums) error { return t.PrintText(sums.text()) })
		})
}

func (c *thresholdsCmd) suddenQuery() url.Values {
	query := url.Values{"sudden": {"true"}}
	for name, value := range map[string]string{"vm": c.VM, "account": c.Account, "prefix": c.Prefix} {
		if value != "" {
			query.Set(name, value)
		}
	}
	return query
}
