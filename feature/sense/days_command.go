package sense

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// daysFlags are the flags of "traffic --days". The figures come from feature/quota, through the API.
type daysFlags struct {
	Days    bool   `help:"Show the billed traffic of the VM by day, with waived traffic and gaps. It adds up to the invoice."`
	Account bool   `help:"With --days: the argument is an account. Show its traffic by VM, too."`
	Month   string `placeholder:"2026-11" help:"With --days: the periods that begin in this month. By default, the present periods."`
}

// wantsDays reports whether any of the flags is set.
func (c *daysFlags) wantsDays() bool { return *c != daysFlags{} }

func (c *daysFlags) checkDays(target, node string) error {
	switch {
	case !c.Days:
		return errors.New("--account and --month need --days")
	case target == "":
		return errors.New("--days needs a VM, or an account with --account; palisade invoice lists all customers")
	case node != "":
		return errors.New("--days adds up all nodes, as the invoice does; leave out --node")
	}
	if _, err := time.Parse("2006-01", c.Month); err != nil && c.Month != "" {
		return fmt.Errorf("--month %q: want a year and a month, such as 2026-11", c.Month)
	}
	return nil
}

// showDays prints the invoice lines of a VM or an account.
func (c *daysFlags) showDays(ctx context.Context, t console.Terminal, target, node string) error {
	if err := c.checkDays(target, node); err != nil {
		return err
	}
	query := map[string]string{"month": c.Month, "vm": target}
	if c.Account {
		query = map[string]string{"month": c.Month, "account": target}
	}
	return console.Show(ctx, t, "/v1/traffic-days", query, func(out *wire.TrafficDays) error {
		if !out.Counting {
			t.Note("traffic is not counted now; an admin can turn counting on with: palisade quota count on\n")
		}
		if len(out.Lines) == 0 {
			t.Note("the invoice has no traffic of %s in this period\n", text.OneLine(target, -1))
			return nil
		}
		if c.Account {
			return printAccountLines(t, out.Lines)
		}
		var errs []error
		for i := range out.Lines {
			line := &out.Lines[i]
			errs = append(errs, printHeading(t, line, i == 0), printDays(t, line))
			noteGaps(t, line)
		}
		return errors.Join(errs...)
	})
}

// printAccountLines prints the lines of the whole account by VM and by day, and then the lines of VMs with their own quotas.
func printAccountLines(t console.Terminal, lines []wire.TrafficLine) error {
	var errs []error
	var own [][]string
	slices.SortStableFunc(lines, func(a, b wire.TrafficLine) int { return cmp.Compare(b.Used, a.Used) })
	for i := range lines {
		line := &lines[i]
		if line.VM != "" {
			own = append(own, amountRow(cmp.Or(line.Name, line.VM), line.TrafficAmount, describeOwnLine(line)))
			continue
		}
		var rows [][]string
		for _, vm := range line.VMs {
			rows = append(rows, amountRow(cmp.Or(vm.Name, vm.VM), vm.TrafficAmount, ""))
		}
		errs = append(errs, printHeading(t, line, errs == nil), t.PrintTable(amountHeadings("VM"), append(rows, totalRows(line)...)))
		errs = append(errs, t.PrintText("\n"), printDays(t, line))
		noteGaps(t, line)
	}
	if own == nil {
		return errors.Join(errs...)
	}
	heading := "VMs with their own quotas; for the days of one: palisade traffic VM --days\n"
	if errs != nil {
		heading = "\n" + heading
	}
	return errors.Join(append(errs, t.PrintText(heading), t.PrintTable(amountHeadings("VM"), own))...)
}

func describeOwnLine(l *wire.TrafficLine) string {
	notes := []string{describePeriod(l)}
	if l.Excess > 0 {
		notes = append(notes, "excess "+amountText(l.Excess))
	}
	if l.AlsoInAccount {
		notes = append(notes, "also in the account's line")
	}
	if len(l.Incomplete) > 0 {
		notes = append(notes, "incomplete")
	}
	return strings.Join(notes, ", ")
}

func describePeriod(l *wire.TrafficLine) string {
	return l.Start.Format(time.DateOnly) + " to " + l.End.Format(time.DateOnly)
}

// printHeading says which line of the invoice follows, and what its terms are.
func printHeading(t console.Terminal, l *wire.TrafficLine, first bool) error {
	var whose []string
	if l.Account != "" {
		whose = append(whose, "account "+text.OneLine(l.Account, -1))
	}
	if l.VM != "" {
		whose = append(whose, "VM "+text.OneLine(cmp.Or(l.Name, l.VM), -1))
	}
	terms := "no quota"
	if l.Allowance > 0 {
		terms = fmt.Sprintf("%s allowed, excess %s", amountText(l.Allowance+l.Added), amountText(l.Excess))
	}
	if l.AlsoInAccount {
		terms += "; also in the account's line"
	}
	heading := fmt.Sprintf("%s, %s (%s); counts: %s; %s\n", strings.Join(whose, ", "), describePeriod(l), l.Zone, l.Counts, terms)
	if !first {
		heading = "\n" + heading
	}
	return t.PrintText(heading)
}

func printDays(t console.Terminal, l *wire.TrafficLine) error {
	var rows [][]string
	for _, day := range l.Days {
		note := ""
		if day.Gap {
			note = "gap"
		}
		rows = append(rows, amountRow(day.Day, day.TrafficAmount, note))
	}
	return t.PrintTable(amountHeadings("DAY"), append(rows, totalRows(l)...))
}

// totalRows returns the rows that lead from the days or VMs of a line to its figures on the invoice.
func totalRows(l *wire.TrafficLine) (rows [][]string) {
	addUnlessZero := func(name string, amount wire.TrafficAmount, note string) {
		if amount != (wire.TrafficAmount{}) {
			rows = append(rows, amountRow(name, amount, note))
		}
	}
	addUnlessZero("other VMs", l.OtherVMs, "")
	addUnlessZero("undated", l.Undated, "billed, but its days are not known")
	addUnlessZero("less late", l.Late, "reported after the statement; a correction bills it")
	note := ""
	if l.Statement > 0 {
		note = fmt.Sprint("statement ", l.Statement)
	}
	if len(l.CorrectedBy) > 0 {
		note += ", corrected by " + strings.Trim(fmt.Sprint(l.CorrectedBy), "[]")
	}
	return append(rows, amountRow("invoice", l.TrafficAmount, note))
}

func noteGaps(t console.Terminal, l *wire.TrafficLine) {
	const layout = "2006-01-02 15:04 UTC"
	noted := map[string]bool{}
	for _, g := range l.Gaps {
		noted[g.Why] = true
		t.Note("gap from %s to %s: %s\n", g.Start.UTC().Format(layout), g.End.UTC().Format(layout), text.OneLine(g.Why, -1))
	}
	if others := slices.DeleteFunc(slices.Clone(l.Incomplete), func(why string) bool { return noted[why] }); len(others) > 0 {
		t.Note("the invoice may lack traffic: %s\n", text.OneLine(text.FirstFew(others, 3, "; "), -1))
	}
}

func amountHeadings(first string) []string {
	return []string{first, "IN", "OUT", "WAIVED", "USED", "USED BYTES", "NOTE"}
}

func amountRow(name string, a wire.TrafficAmount, note string) []string {
	return []string{
		name, amountText(a.In), amountText(a.Out), amountText(a.WaivedIn + a.WaivedOut), amountText(a.Used), strconv.FormatUint(a.Used, 10), note,
	}
}

// amountText rounds as the invoice does.
func amountText(bytes uint64) string { return text.Size(bytes, text.DecimalFloor) }
