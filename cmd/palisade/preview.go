package main

import (
	"cmp"
	"strings"

	"github.com/palisade/palisade/httpapi/client"
)

// printOutcome ends a command that writes: it returns the error of the write, prints what a dry run would do, or calls show.
func (g *Globals) printOutcome(w client.Write, err error, show func() error) error {
	switch {
	case err != nil:
		return err
	case w.Preview != nil:
		return g.printPreview(w.Preview)
	}
	return show()
}

// printPreview shows what a write would do. If the write would be refused, it returns the refusal as an error.
func (g *Globals) printPreview(p *client.Preview) error {
	if g.JSON() {
		if err := g.PrintJSON(p); err != nil {
			return err
		}
	} else {
		g.printf("dry run: nothing was changed\n")
		for _, b := range p.Would.Blocks {
			g.printf("  would leave  %s %s %s\n", b.ID, cell(targetText(&b)), b.State)
		}
		if b := p.Would.Block; b != nil {
			state := b.State
			if b.Unblock != nil {
				state = unblockText(b)
			}
			g.printf("  would leave  %s %s %s, %s%s\n", b.ID, cell(targetText(b)), cell(what(b)), state, due(b))
			for _, warning := range consequences(b) {
				g.printf("  warning      %s\n", clean(warning))
			}
			if b.Warning != "" {
				g.printf("  warning      %s\n", cell(b.Warning))
			}
			for _, vm := range b.NotCutOff {
				g.printf("  NOT cut off  %s on %s: %s\n", cell(cmp.Or(vm.Name, vm.VM)), cell(vm.Node), cell(vm.Why))
			}
		}
		var err error
		switch outcome := p.Would; {
		case outcome.VM != nil:
			err = g.printVM(outcome.VM)
		case outcome.Account != nil:
			err = g.printAccount(outcome.Account)
		case outcome.Settings != nil:
			err = g.printSettings(outcome.Settings)
		}
		if err != nil {
			return err
		}
		if p.Impact != nil && p.Would.VM == nil { // the impact describes the VM before the change
			g.printImpact(p.Impact)
		}
	}
	if p.Would.Problem != nil {
		return p.Would.Problem
	}
	return nil
}

func (g *Globals) printImpact(i *client.Impact) {
	g.printf("  covers       %s on %s: %s\n", count(i.CountVMs, "VM"), count(len(i.Nodes), "node"), cell(some(i.VMs, 10)))
	if len(i.Services) > 0 {
		g.printf("  also         %s\n", cell(servicesText(i.Services)))
	}
	if i.Addresses > 0 {
		g.printf("  addresses    %d\n", i.Addresses)
	}
	for _, t := range i.ChangedHands {
		g.printf("  CHANGED HANDS  %s\n", cell(t.Text(local)))
	}
	var reasons guardReasons
	for _, w := range i.Guards {
		reasons.add(w.Prefix, w.Why)
	}
	reasons.each(func(guarded, why string) { g.printf("  protected    %s (%s)\n", cell(guarded), why) })
	if len(i.Overlaps) > 0 {
		ids := make([]string, len(i.Overlaps))
		for k := range i.Overlaps {
			ids[k] = i.Overlaps[k].ID
		}
		g.printf("  blocked by   %s\n", strings.TrimSpace(some(ids, 10)))
	}
}
