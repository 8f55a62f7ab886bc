package response

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/agent/kit/edit"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Policy   policyCmd   `cmd:"" help:"Set the response to incidents: nothing, a proposal, or automatic blocks."`
	Response responseCmd `cmd:"" help:"Show what policies did about incidents, and accept or decline what they propose."`
}

type policyCmd struct {
	Ls   policyLsCmd  `cmd:"" aliases:"list" list:"" help:"List policies."`
	Set  policySetCmd `cmd:"" help:"Create or replace a policy."`
	Edit policySetCmd `cmd:"" edits:"set" help:"Change only the named options of a policy."`
	Rm   policyRmCmd  `cmd:"" several:"" help:"Remove a policy. Its blocks end automatically."`
}

type policyLsCmd struct{}

func (*policyLsCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/policies", nil, func(out *Policies) error {
		var rows [][]string
		for i := range out.Items {
			p := &out.Items[i]
			scope := "all VMs"
			switch {
			case p.VM != "":
				scope = "VM " + cmp.Or(p.VMName, p.VM)
			case p.Account != "":
				scope = "account " + p.Account
			}
			on := cmp.Or(strings.Join(p.On, " "), "all kinds")
			if len(p.HiddenBy) > 0 {
				on += ", except those of " + strings.Join(api.Each(p.HiddenBy, func(o PolicyOverlap) string { return o.Policy }), " and ")
			}
			if p.MinDuration != "" {
				on += ", lasting " + p.MinDuration
			}
			if p.Warning != "" {
				t.Note("warning: policy %s: %s\n", p.Name, p.Warning)
			}
			var steps []string
			for i := range p.Steps {
				steps = append(steps, p.Steps[i].String())
			}
			if p.Trial {
				steps = append(steps, "with trials")
			}
			rows = append(rows, []string{p.Name, on, scope, p.Mode, strings.Join(steps, "; "), p.Lasts, strconv.Itoa(p.MaxVMs)})
		}
		return t.PrintTable([]string{"NAME", "ON", "OF", "MODE", "STEPS", "LASTS", "MAX VMS"}, rows)
	})
}

type policySetCmd struct {
	Name    string   `arg:"" help:"Name of the policy."`
	On      []string `placeholder:"KIND" scope:"" help:"Kinds of incidents, as in palisade incident thresholds, or of reports, such as report_brute_force. By default, all kinds except carpet bombing, and those about traffic quotas and reports."`
	VM      string   `placeholder:"VM" xor:"whom" scope:"" help:"Only incidents of this VM: its id, or a unique name."`
	Account string   `placeholder:"ID" xor:"whom" scope:"" help:"Only incidents of VMs of this account: its id, or its name."`
	Mode    string   `enum:"tell,propose,act" default:"propose" scope:"" help:"tell: never block; propose: block once somebody accepts (palisade response accept); act: block automatically."`
	Step    []string `sets:"steps" sep:"none" placeholder:"STEP" scope:"" help:"What the policy does. A block: \"drop\", \"limit 10mbit out\", \"ports tcp/25,tcp/465 out\". Or \"abused\" to close the ports that the incident is about, \"sources\" to drop the packets of proven attackers, or \"synproxy 443\" to have the VM's node answer connection requests. Add \"public\" to ports, limit or abused to spare private traffic. A step such as \"+5m drop\" follows if the incident still lasts after five minutes. Can be repeated."`
	Lasts   string   `default:"10m" placeholder:"DURATION" help:"How long blocks stay after the incident, 1m to 24h."`
	MaxVMs  int      `name:"max-vms" default:"10" scope:"" help:"The largest number of VMs on which the policy acts within an hour. Beyond that it only proposes."`
	Trial   bool     `help:"When the customer says on their page that they have fixed the abuse, lift the blocks until it returns."`
	DryRun  bool     `help:"Change nothing; show what the policy would have done in the last day."`

	MinDuration string `placeholder:"DURATION" scope:"" help:"Respond only once the traffic has kept up for so long, 1s to 1h. One burst then blocks nothing."`

	Replace []string `edit:"-" placeholder:"POLICY" help:"Take the kinds of incidents that both cover away from this other policy. It is removed if it has none left."`
}

func (c *policySetCmd) Run(ctx context.Context, t console.Terminal) error {
	p := Policy{On: c.On, VM: c.VM, Account: c.Account, Mode: c.Mode, Lasts: c.Lasts, MaxVMs: c.MaxVMs, Trial: c.Trial,
		MinDuration: c.MinDuration}
	for _, text := range c.Step {
		s, err := parseStep(text)
		if err != nil {
			return fmt.Errorf("--step: %w", err)
		}
		p.Steps = append(p.Steps, s)
	}
	path := "/v1/policies/" + url.PathEscape(c.Name)
	query := ""
	if len(c.Replace) > 0 {
		query = "?" + url.Values{"replace": {strings.Join(c.Replace, ",")}}.Encode()
	}
	var saved Policy
	var preview PolicyPreview
	err := edit.Save(ctx, t, edit.Object[Policy]{
		Name: "policy " + c.Name,
		Read: func() (*edit.Stored[Policy], error) { return c.read(ctx, t) },
		Write: func(request Policy, revision uint64) (Policy, error) {
			if c.DryRun {
				return request, t.Send(ctx, http.MethodPost, path+"/preview"+query, request, &preview)
			}
			err := edit.Put(ctx, t, path+query, revision, request, &saved)
			return saved, err
		},
	}, p)
	if err != nil {
		return err
	}
	if c.DryRun {
		return preview.print(t, c.Replace)
	}
	if t.JSON() {
		return t.PrintJSON(saved)
	}
	if saved.Warning != "" {
		t.Note("warning: %s\n", saved.Warning)
	} else if len(saved.HiddenBy) > 0 {
		t.Note("%s instead of this one\n", overlapsText(saved.HiddenBy))
	}
	return t.PrintText("policy " + c.Name + " is set\n")
}

// read returns the stored policy, or nil if there is none.
func (c *policySetCmd) read(ctx context.Context, t console.Terminal) (*edit.Stored[Policy], error) {
	var all Policies
	err := t.Get(ctx, "/v1/policies", nil, &all)
	p := find(all.Items, c.Name)
	if err != nil || p == nil {
		return nil, err
	}
	stored := &edit.Stored[Policy]{Value: p.Policy, Revision: all.Revisions[c.Name]}
	if p.VMName != "" {
		stored.Synonyms = map[string]string{"vm": p.VMName}
	}
	if later := p.newKinds(); len(later) > 0 {
		stored.SideEffects = map[string]string{"on": "would also act on newer kinds of incidents (" + strings.Join(later, ", ") + ")"}
	}
	return stored, nil
}

func (p *PolicyPreview) print(t console.Terminal, replace []string) error {
	if t.JSON() {
		return t.PrintJSON(p)
	}
	var rows [][]string
	for _, w := range p.Incidents {
		end := "goes on"
		if w.Ended != nil {
			end = w.Ended.Sub(w.Began).Round(time.Second).String()
		}
		steps := make([]string, 0, len(w.Blocks))
		for _, b := range w.Blocks {
			until := "now"
			if b.Until != nil {
				until = b.Until.Local().Format(time.TimeOnly)
			}
			steps = append(steps, fmt.Sprintf("step %d from %s to %s", b.Step, b.From.Local().Format(time.TimeOnly), until))
		}
		what := strings.Join(steps, ", ")
		switch {
		case w.Refused != "":
			what = "not possible: " + w.Refused
		case w.Proposed != "":
			what = "propose (" + w.Proposed + "): " + what
		case what == "":
			what = "nothing"
		}
		rows = append(rows, []string{text.Time(w.Began), end, w.whom(), language.IncidentNameOn(t, w.Kind, w.Kind), what})
	}
	if err := t.PrintTable([]string{"BEGAN", "LASTED", "VM", "KIND", "THE POLICY WOULD"}, rows); err != nil {
		return err
	}
	for _, c := range p.Conflicts {
		if !slices.Contains(replace, c.Policy) {
			t.Note("warning: %s already, so this one would be refused without --replace %s\n", c.String(), c.Policy)
		}
	}
	t.Note("%d incidents of the last day, and %d others that it does not answer; nothing was changed\n", len(p.Incidents), p.Others)
	return nil
}

type policyRmCmd struct {
	Name string `arg:"" help:"Name of the policy."`
}

func (c *policyRmCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Send(ctx, http.MethodDelete, "/v1/policies/"+url.PathEscape(c.Name), nil, nil)
}

type responseCmd struct {
	Ls      lsCmd      `cmd:"" aliases:"list" list:"since,until" help:"List what policies did or propose to do, the newest first."`
	Accept  acceptCmd  `cmd:"" several:"" help:"Put the proposed blocks on the VM."`
	Start   startCmd   `cmd:"" several:"" help:"Respond to an incident now, with the steps of your policy, or else of the recommended one."`
	Decline declineCmd `cmd:"" several:"" help:"Decline a proposal, or stop a policy; its blocks end automatically."`
}

type lsCmd struct {
	State string `enum:",proposed,acting,over,stopped,refused,outdated" default:"" placeholder:"STATE" help:"Only these: proposed, acting, over, stopped, refused or outdated."`
}

func (c *lsCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/answers", map[string]string{"state": c.State}, func(out *Answers) error {
		var rows [][]string
		for i := range out.Items {
			rows = append(rows, out.Items[i].row(t))
		}
		return t.PrintTable([]string{"INCIDENT", "VM", "KIND", "POLICY", "STATE", "BLOCKS", "WHY"}, rows)
	})
}

func (l *ListedAnswer) row(t console.Terminal) []string {
	blocks, why := strings.Join(l.Blocks, " "), l.Why
	if len(l.SynProxy) > 0 {
		blocks = strings.TrimSpace(blocks + " " + (&StepRequest{Kind: kindSynProxy, Ports: l.SynProxy}).String())
	}
	for _, s := range l.InForce {
		blocks = strings.TrimSpace(blocks + " " + (&StepRequest{Kind: s.Kind, Parameter: s.Parameter}).String())
	}
	if l.Network != "" {
		blocks = fmt.Sprintf("gates for %d of %d VMs", l.Gated, l.VMs)
	}
	if l.State == stateProposed {
		var steps []string
		for i := range l.Steps {
			steps = append(steps, l.Steps[i].String())
		}
		blocks = "would be: " + strings.Join(steps, "; ")
		if l.Network != "" {
			blocks += fmt.Sprintf(" for each of %d VMs", l.VMs)
		}
	}
	switch {
	case l.State != stateActing:
	case l.OnTrial:
		blocks = "on trial since " + text.Time(l.trialBegan())
	case !l.Deadline.IsZero():
		blocks = "none before " + text.Time(l.Deadline)
	}
	if l.By != "" {
		why = strings.TrimSpace("by " + l.By + " " + why)
	}
	kind := language.IncidentNameOn(t, l.Kind, incident.KindOf(l.Kind).Name)
	return []string{l.Incident, l.whom(), kind, l.Policy, l.State, blocks, why}
}

type acceptCmd struct {
	Incident string `arg:"" names:"proposal" help:"Id of the incident, as in palisade response ls."`
}

func (c *acceptCmd) Run(ctx context.Context, t console.Terminal) error {
	return settle(ctx, t, c.Incident, "accept")
}

type startCmd struct {
	Incident string `arg:"" names:"incident" help:"Id of the incident, as in palisade incident ls."`
}

func (c *startCmd) Run(ctx context.Context, t console.Terminal) error {
	return settle(ctx, t, c.Incident, "start")
}

type declineCmd struct {
	Incident string `arg:"" names:"response" help:"Id of the incident, as in palisade response ls."`
}

func (c *declineCmd) Run(ctx context.Context, t console.Terminal) error {
	return settle(ctx, t, c.Incident, "decline")
}

func settle(ctx context.Context, t console.Terminal, id, verb string) error {
	var out ListedAnswer
	if err := t.Send(ctx, http.MethodPost, "/v1/answers/"+url.PathEscape(id)+"/"+verb, nil, &out); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(out)
	}
	return t.PrintText(fmt.Sprintf("the response to incident %s is %s\n", id, out.State) + out.gatesText())
}
