package apicmd

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// BlockBulkCmd sends a file of JSON lines, or blocks the addresses in a file.
type BlockBulkCmd struct {
	File   string `arg:"" help:"File of addresses, as list put takes it, or of JSON lines; - for the standard input. A JSON line is the body of a single block, or {\"add\":…}, {\"lift\":…}, {\"patch\":…}."`
	Atomic bool   `help:"All elements or none; at most 10,000 elements and 8 MB."`
	Key    string `sets:"Idempotency-Key" placeholder:"KEY" help:"Idempotency key: for a day, the same file with the same key takes effect only once."`
	Force  bool   `help:"Allow more newly blocked VMs than one block may have. Needs the role admin."`
	DryRun bool   `help:"Change nothing; say what would happen."`
	AddressBlocks

	lines lineNumbers // if the requests were made from a list of addresses
}

// Run implements the command. The exit code is 3 if an element was refused.
func (c *BlockBulkCmd) Run(ctx context.Context, g *cli.Globals) error {
	raw, err := ReadUnpacked(g, c.File)
	if err != nil {
		return cli.UsageError{Err: err}
	}
	content, hasFlags := lenientText(raw), c.AddressBlocks != AddressBlocks{}
	isRequests := requestField.MatchString(content)
	var body []byte
	switch {
	case isRequests && hasFlags:
		return cli.Usagef("the file has requests with their own terms; only --atomic, --key, --force and --dry-run go with it")
	case isRequests, text.Trim(content) == "":
		if body, err = DecodeText(raw); err != nil {
			return cli.UsageError{Err: err}
		}
	case jsonStart.MatchString(content) && c.Reason == "": // a mistyped request must not block the addresses in it
		return cli.Usagef("the file is JSON, but has no request with target, add, lift or patch. To block all addresses in it, give --reason")
	default:
		if body, c.lines, err = c.requests(ctx, g, raw); err != nil {
			return err
		}
	}
	return c.send(ctx, g, body)
}

// requestField matches a field that only requests have.
var requestField = regexp.MustCompile(`"(target|add|lift|patch)"\s*:`)

func (c *BlockBulkCmd) send(ctx context.Context, g *cli.Globals, body []byte) error {
	api, err := g.Client()
	if err != nil {
		return err
	}
	results, err := api.BulkBlocks(ctx, body, client.Bulk{Key: c.Key, Atomic: c.Atomic, DryRun: c.DryRun, Force: c.Force})
	c.lines.restore(results)
	var refused []client.BulkResult
	for i := range results {
		if g.JSON() {
			if err := cli.PrintLine(g.Stdout, &results[i]); err != nil {
				return err
			}
		}
		if results[i].Problem != nil {
			refused = append(refused, results[i])
		}
	}
	if err != nil {
		return err
	}
	if !g.JSON() {
		c.summary(g, results, refused)
		warnOfLines(g, results)
		warnNotCutOff(g, results)
		if !c.DryRun { // a dry run would also name blocks that other elements of the request lift
			warnStillBlocked(g, results)
		}
	}
	if len(refused) > 0 {
		return &cli.RefusedError{Refused: len(refused), Of: len(results), First: refused[0].Problem}
	}
	return nil
}

// mostLines limits how many refused lines, and how many lines with warnings, are printed.
const mostLines = 20

func (c *BlockBulkCmd) summary(t console.Terminal, results, refused []client.BulkResult) {
	causes := slices.DeleteFunc(slices.Clone(refused), func(r client.BulkResult) bool { return r.Problem.Code == "aborted" })
	for _, r := range causes[:min(len(causes), mostLines)] {
		cli.Printf(t, "line %d: %s [%s]\n", r.Line, cli.Cell(r.Problem.Detail), r.Problem.Code)
	}
	if n := len(causes) - mostLines; n > 0 {
		cli.Printf(t, "and %d more; -o json shows all\n", n)
	}
	if n := len(refused) - len(causes); n > 0 {
		cli.Printf(t, "the other %d were not done for that\n", n)
	}
	done := "done"
	if c.DryRun {
		done = "would be done"
	}
	cli.Printf(t, "%s: %d %s, %d refused\n", cli.Count(len(results), "element"), len(results)-len(refused), done, len(refused))
}

// warnOfLines prints the warnings about the blocks of a bulk request.
func warnOfLines(t console.Terminal, results []client.BulkResult) {
	warned := 0
	for _, r := range results {
		texts := warningsOf(&r)
		if len(texts) == 0 {
			continue
		}
		if warned++; warned <= mostLines {
			t.Note("palisade: warning: line %d: %s\n", r.Line, cli.Clean(strings.Join(texts, "; ")))
		}
	}
	if warned > mostLines {
		t.Note("palisade: warning: %d more lines have warnings; -o json shows all\n", warned-mostLines)
	}
}

// warningsOf returns what "block add" would say about a single block. Only a dry run knows of earlier owners and protected addresses.
func warningsOf(r *client.BulkResult) (texts []string) {
	if r.Block != nil && r.Block.Warning != "" {
		texts = append(texts, r.Block.Warning)
	}
	if r.Impact == nil {
		return texts
	}
	for _, t := range r.Impact.ChangedHands {
		texts = append(texts, "CHANGED HANDS: "+t.Text(cli.LocalTime))
	}
	for _, guard := range r.Impact.Guards[:min(len(r.Impact.Guards), cli.MostNamed)] {
		texts = append(texts, fmt.Sprintf("%s is protected (%s)", guard.Prefix, guard.Why))
	}
	return texts
}

// warnNotCutOff names the VMs for which the blocks of a bulk request are not in force.
func warnNotCutOff(t console.Terminal, results []client.BulkResult) {
	var open []client.Block
	for _, r := range results {
		if r.Block != nil && len(r.Block.NotCutOff) > 0 {
			open = append(open, *r.Block)
		}
	}
	if len(open) > 0 {
		t.Note("palisade: warning: %s\n", cli.Clean(notCutOff(together(open)).Error()))
	}
}
