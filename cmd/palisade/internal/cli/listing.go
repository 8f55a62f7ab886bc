package cli

import (
	"encoding/csv"
	"io"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/palisade/palisade/cmd/palisade/internal/help"
	"github.com/palisade/palisade/internal/util/text"
)

// setUpListing puts --since and -o csv into effect for the parsed command.
func (g *Globals) setUpListing(kctx *kong.Context) error {
	command := kctx.Selected()
	g.since.times = command.Tag.Get("list")
	filtered, asCSV := !g.since.From.IsZero(), g.Output == "csv"
	export := FlagNamed(command, "csv") // the API makes this command's CSV, with exact numbers
	switch {
	case asCSV && g.AsJSON:
		return Usagef("give either --json or -o csv")
	case asCSV && !command.Tag.Has("list"):
		return Usagef("-o csv is for lists; %s has -o text and -o json", help.PathOf(command))
	case export != nil && filtered && (asCSV || export.Target.Bool()):
		return Usagef("the CSV of %s always has all periods; leave out --since", help.PathOf(command))
	case asCSV && export != nil:
		export.Target.SetBool(true)
	case asCSV:
		g.Stdout = &csvOutput{Writer: g.Stderr, records: csv.NewWriter(g.Stdout)}
	}
	if filtered && !g.JSON() {
		g.Note("since %s\n", LocalTime(g.since.From.Time))
	}
	// A default limit that suits a screen would cut off an export, or the time that was asked for.
	if limit := FlagNamed(command, "limit"); limit != nil && limit.Tag.Has("all") && (filtered || asCSV) && !isGiven(kctx, "limit") {
		return limit.Parse(kong.Scan(limit.Tag.Get("all")), limit.Target)
	}
	return nil
}

// Listing has the flags that all lists share. A command that needs them takes it as a parameter of Run.
type Listing struct {
	Since       *SinceFilter
	CSV         bool
	Interactive bool // the output is a table on a terminal
}

func (g *Globals) listing() Listing {
	return Listing{Since: &g.since, CSV: g.Output == "csv", Interactive: g.Interactive()}
}

// Interactive reports whether the output is text on a terminal.
func (g *Globals) Interactive() bool {
	return g.Output == "text" && !g.JSON() && IsTerminal(g.Stdout)
}

// Some joins the first items of a list for a table's cell. CSV has all of them.
func (l Listing) Some(items []string, limit int) string {
	if l.CSV {
		return strings.Join(items, ", ")
	}
	return Some(items, limit)
}

// csvOutput is standard output under -o csv. It writes one table as CSV; all other text goes to standard error.
type csvOutput struct {
	io.Writer
	records *csv.Writer
	head    []string
}

// begin reports whether a table belongs in the CSV: it is the first one, or continues it for another target.
func (o *csvOutput) begin(head []string) bool {
	if o.head == nil {
		o.head = head
		names := make([]string, len(head))
		for i, name := range head { // in lower case, because Excel takes a file that begins with "ID" for the format SYLK
			names[i] = strings.ReplaceAll(strings.ToLower(name), " ", "_")
		}
		o.Row(names...)
	}
	return slices.Equal(o.head, head)
}

func (o *csvOutput) Row(cells ...string) {
	if len(cells) == 0 { // the empty line between two tables
		return
	}
	record := make([]string, max(len(cells), len(o.head)))
	for i, s := range cells {
		if s = Cell(s); s != "-" {
			record[i] = text.SpreadsheetCell(s)
		}
	}
	_ = o.records.Write(record) // flush reports the error
}

func (o *csvOutput) Flush() error {
	o.records.Flush()
	return o.records.Error()
}
