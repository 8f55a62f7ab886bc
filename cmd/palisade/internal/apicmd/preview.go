package apicmd

import (
	"cmp"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
)

// printOutcome ends a command that writes: it returns the error of the write, prints what a dry run would do, or calls show.
func printOutcome(t console.Terminal, w client.Write, err error, show func() error) error {
	switch {
	case err != nil:
		return err
	case w.Preview != nil:
		return printPreview(t, w.Preview)
	}
	return show()
}

// printPreview shows what a write would do. If the write would be refused, it returns the refusal as an error.
func printPreview(t console.Terminal, p *client.Preview) error {
	if t.JSON() {
		if err := t.PrintJSON(p); err != nil {
			return err
		}
	} else {
		cli.Printf(t, "dry run: nothing was changed\n")
		for _, b := range p.Would.Blocks {
			cli.Printf(t, "  would leave  %s %s %s\n", b.ID, cli.Cell(targetText(&b)), b.State)
		}
		if b := p.Would.Block; b != nil {
			state := b.State
			if b.Unblock != nil {
				state = unblockText(b)
			}
			cli.Printf(t, "  would leave  %s %s %s, %s%s\n", b.ID, cli.Cell(targetText(b)), cli.Cell(what(b)), state, due(b))
			for _, warning := range consequences(b) {
				cli.Printf(t, "  warning      %s\n", cli.Clean(warning))
			}
			if b.Warning != "" {
				cli.Printf(t, "  warning      %s\n", cli.Cell(b.Warning))
			}
			for _, vm := range b.NotCutOff {
				cli.Printf(t, "  NOT %s  %s on %s: %s\n", condition(b), cli.Cell(cmp.Or(vm.Name, vm.VM)), cli.Cell(vm.Node), cli.Cell(vm.Why))
			}
		}
		var err error
		switch outcome := p.Would; {
		case outcome.VM != nil:
			err = printVM(t, outcome.VM)
		case outcome.Account != nil:
			err = printAccount(t, outcome.Account)
		case outcome.Settings != nil:
			err = printSettings(t, outcome.Settings)
		}
		if err != nil {
			return err
		}
		if p.Impact != nil && p.Would.VM == nil { // the impact describes the VM before the change
			printImpact(t, p.Impact)
		}
	}
	if p.Would.Problem != nil {
		return p.Would.Problem
	}
	return nil
}

func printImpact(t console.Terminal, i *client.Impact) {
	cli.Printf(t, "  covers       %s on %s: %s\n", cli.Count(i.CountVMs, "VM"), cli.Count(len(i.Nodes), "node"), cli.Cell(cli.Some(i.VMs, 10)))
	if len(i.Services) > 0 {
		cli.Printf(t, "  also         %s\n", cli.Cell(servicesText(i.Services)))
	}
	if i.Addresses > 0 {
		cli.Printf(t, "  addresses    %d\n", i.Addresses)
	}
	for _, target := range i.ChangedHands {
		cli.Printf(t, "  CHANGED HANDS  %s\n", cli.Cell(target.Text(cli.LocalTime)))
	}
	var reasons protectionReasons
	for _, w := range i.Guards {
		reasons.add(w.Prefix, w.Why)
	}
	reasons.each(func(target, why string) { cli.Printf(t, "  protected    %s (%s)\n", cli.Cell(target), why) })
	if len(i.Overlaps) > 0 {
		ids, label := make([]string, len(i.Overlaps)), "protected by"
		for k := range i.Overlaps {
			ids[k] = i.Overlaps[k].ID
			if !i.Overlaps[k].Protects {
				label = "blocked by"
			}
		}
		cli.Printf(t, "  %-12s %s\n", label, strings.TrimSpace(cli.Some(ids, 10)))
	}
}
