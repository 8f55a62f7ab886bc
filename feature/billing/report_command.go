package billing

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
	"github.com/palisade/palisade/internal/util/when"
)

const (
	maxTableBytes = 16 << 20 // the limit of the route
	// staleAfter is the age at which a table is more likely left over from a broken export than current.
	staleAfter = 48 * time.Hour
)

type reportCmd struct {
	File               string        `arg:"" help:"Table whose header names the columns service, vm and state, and optionally account and addresses; - for the standard input."`
	By                 string        `required:"" enum:"id,name,address" placeholder:"WHAT" help:"What the column vm has: the id, name or address of each VM. Use id if customers choose the names."`
	Kind               string        `enum:",drop,reject,redirect" default:"" placeholder:"KIND" help:"Kind of the blocks: drop, reject or redirect. Without it, new blocks drop, and existing ones keep their kind."`
	SetOwners          bool          `help:"Make the account of each service the owner of its VM, unless the platform or staff have named another."`
	KeepDebtorsBlocked bool          `negatable:"" default:"true" help:"Keep the block of a suspended service that ends, for as long as its VM exists. This is the default."`
	AllowLifting       int           `placeholder:"N" help:"Let missing rows lift up to N blocks, and end up to N services even if that is more than half of them."`
	Partial            bool          `help:"The table has only some services, such as one that was just paid. The others stay as they are."`
	QueriedAt          when.PastFlag `placeholder:"TIME" help:"When the services were read. An older state never replaces a newer one. The default is the file's modification time."`
	DryRun             bool          `help:"Change nothing; say what would happen."`
}

func (c *reportCmd) Run(ctx context.Context, t console.Terminal) error {
	body, modified, err := readTable(c.File)
	if err != nil {
		return exitError{exitUsage, err.Error()}
	}
	queriedAt := cmp.Or(c.QueriedAt.Time, modified)
	query := url.Values{
		"format": {"table"}, "by": {c.By}, "queried_at": {queriedAt.UTC().Format(time.RFC3339Nano)},
		"complete": {strconv.FormatBool(!c.Partial)}, "set_owners": {strconv.FormatBool(c.SetOwners)},
		"keep_debtors_blocked": {strconv.FormatBool(c.KeepDebtorsBlocked)}, "allow_lifting": {strconv.Itoa(c.AllowLifting)},
		"dry_run": {strconv.FormatBool(c.DryRun)},
	}
	if c.Kind != "" {
		query.Set("kind", c.Kind)
	}
	var answer json.RawMessage
	if err := t.Upload(ctx, servicesPath+"?"+query.Encode(), bytes.NewReader(body), &answer); err != nil {
		return err
	}
	var result reportResult
	if err := json.Unmarshal(answer, &result); err != nil {
		return fmt.Errorf("reading the answer: %w", err)
	}
	if time.Since(queriedAt) > staleAfter {
		t.Note("note: the table is from %s, so it has no later payments\n", text.Time(queriedAt))
	}
	if t.JSON() {
		err = t.PrintJSON(answer)
	} else {
		err = t.PrintText(result.text(queriedAt))
	}
	return cmp.Or(err, result.failure())
}

// readTable returns a file's content and modification time. For a pipe, that is the time before its writer has finished.
func readTable(name string) (body []byte, modified time.Time, err error) {
	in, modified := os.Stdin, time.Now()
	if name != "-" {
		if in, err = os.Open(name); err != nil {
			return nil, modified, err
		}
		defer in.Close()
	}
	info, err := in.Stat() // before reading, so that old rows never get the time of a newer export
	if err != nil {
		return nil, modified, err
	}
	if info.Mode().IsRegular() {
		modified = info.ModTime()
	}
	body, err = io.ReadAll(io.LimitReader(in, maxTableBytes+1))
	if len(body) > maxTableBytes {
		return nil, modified, fmt.Errorf("the table has more than %d MiB; leave out ended services and other columns", maxTableBytes>>20)
	}
	return body, modified, err
}
