package report

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/palisade/palisade/feature/report/internal/parse"
	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/incident"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/when"
)

type commands struct {
	Report struct {
		Add      addCmd      `cmd:"" help:"Submit a report: a mail, XARF, or lines of a log. Ends with 75 if it should be tried again later."`
		Ls       lsCmd       `cmd:"" aliases:"list" list:"received" help:"List reports, the newest first."`
		Show     showCmd     `cmd:"" several:"" help:"Show a report with its text."`
		Save     saveCmd     `cmd:"" help:"Save a report as it came, with its attachments."`
		Assign   assignCmd   `cmd:"" help:"Say which address and time an unclear report is about."`
		Dismiss  dismissCmd  `cmd:"" several:"" help:"Say that nothing has to be done about a report."`
		Confirm  confirmCmd  `cmd:"" several:"" help:"Confirm a case that no measurement has confirmed. The customer is told, and its policy follows."`
		Close    closeCmd    `cmd:"" several:"" help:"Close a case. The blocks of its policy end by themselves."`
		Settings settingsCmd `cmd:"" help:"Show or set how long reports are kept, and when their cases are closed."`
	} `cmd:"" help:"Submit abuse reports, and see what the nodes have counted at that time."`
}

type addCmd struct {
	File string `arg:"" help:"The report; - for standard input."`
}

// addTimeout ends the command long before a mail server would kill it, and return the mail to its sender.
const addTimeout = 5 * time.Minute

// laterError is the error of a report that the fleet may take later. Its exit code makes a mail server keep the mail and retry; other
// failures bounce the mail.
type laterError struct{ error }

func (e laterError) Unwrap() error { return e.error }

// CommandExitCode returns EX_TEMPFAIL of sysexits.h.
func (laterError) CommandExitCode() int { return 75 }

func (c *addCmd) Run(ctx context.Context, t console.Terminal) error {
	data, err := c.read()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, addTimeout)
	defer cancel()
	var taken takenReport
	err = t.Upload(ctx, "/v1/reports", bytes.NewReader(data), &taken)
	switch problem, refused := errors.AsType[*wire.Problem](err); {
	case refused && problem.Code == wire.CodeInvalid:
		return err
	case err != nil: // also a wrong token: that is the hoster's mistake, and no reason to lose a report
		return laterError{err}
	case t.JSON():
		return t.PrintJSON(taken)
	case taken.Report == nil:
		return t.PrintText("report " + taken.ID + " is stored\n")
	}
	return printReport(t, taken.Report)
}

func (c *addCmd) read() ([]byte, error) {
	file := os.Stdin
	if c.File != "-" {
		var err error
		if file, err = os.Open(c.File); err != nil {
			return nil, err
		}
		defer file.Close()
	}
	data, err := io.ReadAll(io.LimitReader(file, parse.MaxBytes+1))
	if err == nil && len(data) > parse.MaxBytes {
		err = fmt.Errorf("the report has more than %d MB; send it without its attachments", parse.MaxBytes/1_000_000)
	}
	return data, err
}

func resultText(r *record.AbuseReport) string {
	return strings.NewReplacer("not_measurable", "counts can't decide", "not_ours", "not ours then", "_", " ").Replace(r.Result)
}

func whom(r *record.AbuseReport) string {
	vm := text.Labelled(cmp.Or(r.Name, r.VM), r.Label)
	if r.Owner == "" || vm == "" {
		return cmp.Or(vm, r.Owner)
	}
	return fmt.Sprintf("%s of %s", vm, text.Labelled(r.Owner, r.OwnerLabel))
}

func printReport(t console.Terminal, r *record.AbuseReport) error {
	if t.JSON() {
		return t.PrintJSON(r)
	}
	at, next := "", ""
	if !r.At.IsZero() {
		at = text.Time(r.At)
	}
	if r.Result == record.Unclear {
		next = "palisade report assign " + r.ID + " ADDRESS TIME, or palisade report dismiss " + r.ID
	}
	if r.Urgent {
		next = "urgent: an admin reads it with palisade report save " + r.ID + " FILE"
	}
	var out strings.Builder
	for _, line := range [][2]string{
		{"report", r.ID}, {"from", r.Sender}, {"subject", r.Subject}, {"kind", language.IncidentNameOn(t, r.Kind, r.Kind)},
		{"address", r.Address}, {"time", at}, {"VM", whom(r)}, {"source", incident.AddressSourceText(r.AddressSource)},
		{"result", strings.TrimSuffix(resultText(r)+": "+r.Why, ": ")}, {"decided by", r.DecidedBy}, {"case", r.Case}, {"next", next},
	} {
		if line[1] != "" {
			fmt.Fprintf(&out, "%-11s %s\n", line[0], text.OneLine(line[1], ' '))
		}
	}
	return t.PrintText(out.String())
}

type lsCmd struct {
	Waiting bool   `help:"Only reports that wait for a person, urgent ones first."`
	Result  string `enum:",confirmed,not_seen,not_measurable,not_ours,former_owner,unclear,dismissed,exposed" default:"" placeholder:"RESULT" help:"Only these: confirmed, not_seen, not_measurable, not_ours, former_owner, unclear, dismissed or exposed."`
	Case    string `placeholder:"INCIDENT" help:"Only the reports of this case."`
	Account string `help:"Only reports about VMs that this account had at that time."`
}

func (c *lsCmd) Run(ctx context.Context, t console.Terminal) error {
	query := map[string]string{"result": c.Result, "case": c.Case, "account": c.Account, "limit": "1000"}
	if c.Waiting {
		query["waiting"] = "true"
	}
	return console.Show(ctx, t, "/v1/reports", query, func(all *reportList) error {
		var rows [][]string
		for i := range all.Items {
			r := &all.Items[i]
			kind := language.IncidentNameOn(t, r.Kind, r.Kind)
			rows = append(rows, []string{r.ID, text.Time(r.Received), r.Sender, kind, r.Address, whom(r), resultText(r), r.Case})
		}
		if all.Total > len(rows) {
			t.Note("these are the newest %d of %d\n", len(rows), all.Total)
		}
		for _, silent := range all.Silent {
			t.Note("the reports that %s keeps are missing: %s\n", silent.Node, silent.Why)
		}
		return t.PrintTable([]string{"ID", "RECEIVED", "FROM", "KIND", "ADDRESS", "VM", "RESULT", "CASE"}, rows)
	})
}

func reportPath(id string) string { return "/v1/reports/" + url.PathEscape(id) }

type showCmd struct {
	ID string `arg:"" help:"As in: palisade report ls"`
}

func (c *showCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, reportPath(c.ID), nil, func(r *record.WholeReport) error {
		if err := printReport(t, &r.AbuseReport); err != nil {
			return err
		}
		var out strings.Builder
		line := func(name, value string) { fmt.Fprintf(&out, "%-11s %s\n", name, text.OneLine(value, ' ')) }
		for _, a := range r.Attachments {
			line("attachment", strings.TrimSuffix(fmt.Sprintf("%s, %d bytes; %s", cmp.Or(a.Name, a.Type), a.Bytes, a.Unread), "; "))
		}
		for _, page := range r.Pages {
			line("URL", page)
		}
		for _, note := range r.Notes {
			line("note", note)
		}
		if r.Text != "" {
			out.WriteString("\n> " + strings.ReplaceAll(strings.TrimSpace(r.Text), "\n", "\n> ") + "\n")
		}
		return t.PrintText(out.String())
	})
}

type saveCmd struct {
	ID   string `arg:"" help:"As in: palisade report ls"`
	File string `arg:"" help:"The file to create, such as report.eml."`
}

func (c *saveCmd) Run(ctx context.Context, t console.Terminal) error {
	f, err := os.OpenFile(c.File, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if err != nil {
		return err
	}
	if err := errors.Join(t.Download(ctx, reportPath(c.ID)+"/original", f), f.Close()); err != nil {
		return errors.Join(err, os.Remove(c.File))
	}
	return nil
}

type assignCmd struct {
	ID      string `arg:"" help:"As in: palisade report ls"`
	Address string `arg:"" help:"Our address that the report is about."`
	Time    string `arg:"" help:"When the abuse happened, with its zone: 2026-01-31T14:05:00+03:00."`
	Kind    string `enum:",guessing,mail,scan,flood,phishing,malware,copyright,child_abuse,other" default:"" placeholder:"KIND" help:"If it was not read right: brute_force, spam, scan, flood, phishing, malware, copyright, child_abuse or other."`
}

func (c *assignCmd) Run(ctx context.Context, t console.Terminal) error {
	at, err := when.Parse(c.Time, time.Now(), when.Past)
	if err != nil {
		return err
	}
	if !at.Zoned || at.Precision > time.Hour { // the local zone need not be the reporter's
		return fmt.Errorf("%q is not a time with its zone, such as 2026-01-31T14:05:00+03:00", c.Time)
	}
	var r record.AbuseReport
	body := assignment{Address: c.Address, At: at.Time, Kind: c.Kind}
	if err := t.Send(ctx, http.MethodPost, reportPath(c.ID)+"/assign", body, &r); err != nil {
		return err
	}
	return printReport(t, &r)
}

type dismissCmd struct {
	ID string `arg:"" help:"As in: palisade report ls"`
}

func (c *dismissCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Send(ctx, http.MethodPost, reportPath(c.ID)+"/dismiss", nil, nil)
}

type settingsCmd struct {
	KeepDays int    `placeholder:"DAYS" help:"After how many days a report is deleted; 30 by default."`
	Quiet    string `placeholder:"DURATION" help:"How long the abuse must have stopped until its case is closed; 1h by default."`
}

func (c *settingsCmd) Run(ctx context.Context, t console.Terminal) error {
	if *c != (settingsCmd{}) {
		if err := t.Send(ctx, http.MethodPatch, settingsPath, reportSettings{KeepDays: c.KeepDays, Quiet: c.Quiet}, nil); err != nil {
			return err
		}
	}
	return console.Show(ctx, t, settingsPath, nil, func(s *reportSettings) error {
		return t.PrintText(fmt.Sprintf("reports are kept for %d days; a case is closed when it has been quiet for %s\n", s.KeepDays, s.Quiet))
	})
}
