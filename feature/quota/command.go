package quota

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/palisade/palisade/agent/kit/edit"
	"github.com/palisade/palisade/feature/quota/internal/state"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/objects"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type commands struct {
	Quota   quotaCmd   `cmd:"" help:"Set and show how much public traffic a VM or an account may have in a month."`
	Invoice invoiceCmd `cmd:"" list:"" help:"Show each customer's traffic for their invoice: allowance, added, used, excess and 95th percentile."`
}

type quotaCmd struct {
	Set     setCmd     `cmd:"" several:"" help:"Set a quota, with all its terms. The usage so far is kept."`
	Edit    setCmd     `cmd:"" edits:"set" help:"Change only the named terms of a quota."`
	Ls      listCmd    `cmd:"" aliases:"list" list:"" help:"List the quotas."`
	Show    showCmd    `cmd:"" several:"" help:"Show a quota and its usage."`
	Extend  extendCmd  `cmd:"" several:"" help:"Add traffic to the present period. A limit ends within seconds."`
	Reset   resetCmd   `cmd:"" several:"" help:"Begin a new period now."`
	History historyCmd `cmd:"" list:"end" help:"Show the last 13 periods; by day as JSON or CSV."`
	Changes changesCmd `cmd:"" list:"at" help:"Show the history of terms, owners and purchases, also of a removed quota or a deleted VM."`
	Samples samplesCmd `cmd:"" help:"Print the five-minute samples behind a customer's invoice, as CSV."`
	Rm      removeCmd  `cmd:"" several:"" help:"Remove a quota, and the block that it has made."`
	Count   countCmd   `cmd:"" help:"Count the public traffic of all VMs also while there is no quota."`
	Waive   waiveCmd   `cmd:"" help:"Show or choose the traffic that customers do not pay for."`

	Statements statementsCmd `cmd:"" list:"closed_at" help:"List the numbered statements of ended periods, and their corrections."`
}

type whose struct {
	Target  string `arg:"" names:"vm" help:"VM id, or a unique name; an account with its flag."`
	Account bool   `edit:"-" help:"TARGET is an account, whose VMs share the quota."`
}

func (w *whose) path() string {
	if w.Account {
		return path + "/" + url.PathEscape(state.OfAccount+w.Target)
	}
	return path + "/" + url.PathEscape(objects.OfVM+w.Target)
}

type setCmd struct {
	whose
	Size   size   `arg:"" sets:"bytes" edit:"bytes" help:"Traffic allowed in each period, for example 500GB, 1.5TB or 1TiB."`
	Counts string `enum:"out,in,both,larger" default:"both" help:"What counts: out (from the VMs), in, both, or the larger of the two."`
	Day    int    `default:"1" help:"A period begins on this day of each month."`
	Zone   string `default:"UTC" help:"Time zone of the days, for example Europe/Berlin."`
	Then   string `default:"bill" sets:"bits_per_second" placeholder:"bill|block|RATE" edit:"then,bits_per_second" help:"What follows when it is used up: only a notification, a block, or a rate for public traffic, such as 10mbit."`
}

func (c *setCmd) Run(ctx context.Context, t console.Terminal) error {
	terms := state.QuotaTerms{Bytes: uint64(c.Size), Counts: c.Counts, Day: c.Day, Zone: c.Zone, Then: c.Then}
	if c.Then != state.ThenBill && c.Then != state.ThenBlock {
		rate, err := wire.ParseRate(strings.TrimPrefix(c.Then, state.ThenLimit+" "))
		if err != nil || rate.BitsPerSecond == 0 {
			return fmt.Errorf("--then %q: want bill, block, or a rate such as 10mbit", c.Then)
		}
		terms.Then, terms.Rate = state.ThenLimit, rate.BitsPerSecond
	}
	if c.Day < 1 {
		return errors.New("--day: want a day of the month, from 1 to 31")
	}
	return c.save(ctx, t, terms)
}

// save sets or edits the terms, and prints the quota.
func (c *setCmd) save(ctx context.Context, t console.Terminal, terms state.QuotaTerms) error {
	var saved trafficQuota
	err := edit.Save(ctx, t, edit.Object[state.QuotaTerms]{
		Name: "the quota of " + c.Target, BackgroundWrites: true,
		Units: map[string]func(uint64) string{"bytes": func(n uint64) string { return size(n).String() }},
		Read: func() (*edit.Stored[state.QuotaTerms], error) {
			var q trafficQuota
			if err := t.Get(ctx, c.path(), nil, &q); err != nil {
				return nil, err
			}
			return &edit.Stored[state.QuotaTerms]{Value: q.Terms, Revision: q.Revision}, nil
		},
		Write: func(request state.QuotaTerms, revision uint64) (state.QuotaTerms, error) {
			err := edit.Put(ctx, t, c.path(), revision, request, &saved)
			return saved.Terms, err
		},
	}, terms)
	switch {
	case err != nil:
		return err
	case t.JSON():
		return t.PrintJSON(saved)
	}
	return t.PrintText(saved.text())
}

// send makes a request, and prints the quota in its answer.
func send(ctx context.Context, t console.Terminal, method, path string, body any) error {
	var q trafficQuota
	switch err := t.Send(ctx, method, path, body, &q); {
	case err != nil:
		return err
	case t.JSON():
		return t.PrintJSON(q)
	case method == http.MethodDelete:
		return t.PrintText(q.ID + " has no quota any more\n")
	}
	return t.PrintText(q.text())
}

func (q *trafficQuota) text() string {
	var out strings.Builder
	fmt.Fprintf(&out, "%s  %s\n", q.ID, q.usedText())
	line := func(name, format string, args ...any) {
		fmt.Fprintf(&out, "  %-11s %s\n", name, fmt.Sprintf(format, args...))
	}
	line("period", "%s to %s (day %d, %s)", text.Time(q.Period.Start), text.Time(q.Period.End), q.Terms.Day, q.Terms.Zone)
	line("traffic", "%v out, %v in; counts: %s", size(q.Period.Out), size(q.Period.In), q.Terms.Counts)
	if q.Period.WaivedIn+q.Period.WaivedOut > 0 {
		line("waived", "%v out, %v in; not part of the traffic above", size(q.Period.WaivedOut), size(q.Period.WaivedIn))
	}
	line("then", "%s", q.Terms.ThenText())
	if q.Refused != "" {
		line("NOT done", "%s", q.Refused)
	}
	for _, why := range q.Period.Incomplete {
		line("incomplete", "%s", why)
	}
	return out.String()
}

type showCmd struct{ whose }

func (c *showCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, c.path(), nil, func(q *trafficQuota) error { return t.PrintText(q.text()) })
}

type listCmd struct {
	Near bool `help:"Only those of which at least 80 % is used, the highest share first."`
}

func (c *listCmd) Run(ctx context.Context, t console.Terminal) error {
	query := map[string]string{}
	if c.Near {
		query["near"] = "80"
	}
	return console.Show(ctx, t, path, query, func(all *quotaList) error {
		var rows [][]string
		for _, q := range all.Items {
			percent := strconv.Itoa(int(q.percent())) + " %"
			rows = append(rows, []string{
				q.ID, size(q.Period.Used).String(), size(q.Period.Allowed).String(), percent, q.Terms.Counts, text.Time(q.Period.End),
				q.Terms.ThenText(), q.Name,
			})
		}
		for _, s := range all.Silent {
			t.Note("traffic on %s may be missing: %s\n", s.Node, s.Why)
		}
		return t.PrintTable([]string{"OF", "USED", "QUOTA", "SHARE", "COUNTS", "UNTIL", "THEN", "NAME"}, rows)
	})
}

type extendCmd struct {
	whose
	Size      size   `arg:"" sets:"bytes" help:"For example 500GB."`
	Reference string `help:"Order reference. Traffic with the same reference is added only once."`
}

func (c *extendCmd) Run(ctx context.Context, t console.Terminal) error {
	return send(ctx, t, http.MethodPost, c.path()+"/additions", additionRequest{Bytes: uint64(c.Size), Reference: c.Reference})
}

type resetCmd struct{ whose }

func (c *resetCmd) Run(ctx context.Context, t console.Terminal) error {
	return send(ctx, t, http.MethodPost, c.path()+"/reset", nil)
}

type removeCmd struct{ whose }

func (c *removeCmd) Run(ctx context.Context, t console.Terminal) error {
	return send(ctx, t, http.MethodDelete, c.path(), nil)
}

type historyCmd struct {
	whose
	CSV bool `name:"csv" help:"Print a line for each day, VM and owner."`
}

func (c *historyCmd) Run(ctx context.Context, t console.Terminal) error {
	if c.CSV {
		var file bytes.Buffer
		if err := t.Download(ctx, c.path()+"/periods.csv", &file); err != nil {
			return err
		}
		return t.PrintText(file.String())
	}
	return console.Show(ctx, t, c.path()+"/periods", nil, func(all *periodList) error {
		var rows [][]string
		for i, p := range all.Items {
			if i == 0 || len(p.Days) > 0 {
				rows = append(rows, []string{
					text.Time(p.Start), size(p.Out).String(), size(p.In).String(), size(p.Used).String(), text.FirstFew(p.Incomplete, 1, "; "),
				})
			}
		}
		return t.PrintTable([]string{"FROM", "OUT", "IN", "USED", "INCOMPLETE"}, rows)
	})
}
