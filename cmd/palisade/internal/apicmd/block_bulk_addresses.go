package apicmd

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
)

// AddressBlocks has the flags of "block bulk" for a file of addresses.
type AddressBlocks struct {
	Reason      string `complete:"unpaid abuse attack maintenance legal manual" help:"For addresses: the reason of their blocks; manual if not given."`
	Note        string `help:"For addresses: a note for your staff."`
	Direction   string `enum:",both,in,out" default:"" placeholder:"DIRECTION" help:"For addresses: both (if not given), in (to them) or out (from them)."`
	For         span   `sets:"duration" xor:"end" placeholder:"DURATION" help:"For addresses: end automatically after this time, for example 7d."`
	Until       moment `sets:"ends_at" xor:"end" placeholder:"TIME" help:"For addresses: end automatically at this time."`
	EndColumn   string `xor:"end" placeholder:"COLUMN" help:"Column of a table that has each block's duration or end, by name or number."`
	NoEnd       bool   `xor:"end" help:"For addresses: block until unblocked, even if the file has durations or ends."`
	NoWhileHeld bool   `help:"For addresses: keep the block on a customer's address when that goes to another customer."`
	Column      string `placeholder:"COLUMN" help:"Column of a table that has the addresses, by name or number; FIRST,LAST for the two of a range."`
	SkipInvalid bool   `help:"Leave out lines with an invalid address or end. Without it, one such line prevents all blocks."`
}

// requests returns a JSON line that adds a block for each prefix in a file.
func (c *AddressBlocks) requests(ctx context.Context, g *cli.Globals, raw []byte) ([]byte, lineNumbers, error) {
	file, err := readAddresses(raw, c.Column)
	if err != nil {
		return nil, nil, cli.Usagef("%w; nothing was changed", err)
	}
	if err := file.checkNoPayers(lenientText(raw), c.Reason); err != nil {
		return nil, nil, cli.UsageError{Err: err}
	}
	mayNameVMs := len(file.invalid) > 0 // before the lines with invalid ends are added
	ends, err := c.readEnds(g, file, lenientText(raw))
	if err != nil {
		return nil, nil, cli.Usagef("%w. Nothing was changed", err)
	}
	api, err := g.QuietClient()
	if err != nil {
		return nil, nil, err
	}
	var titles []string
	for _, title := range file.titles {
		if _, err := api.VM(ctx, title.text); err == nil {
			file.invalid = append(file.invalid, fileLine{title.line, title.text + " is a VM, not an address"})
			mayNameVMs = true
		} else {
			titles = append(titles, title.text)
		}
	}
	if err := file.invalidError(); err != nil && !c.SkipInvalid {
		hint := "--skip-invalid leaves such lines out"
		if mayNameVMs {
			hint += "; palisade block add takes several VMs"
		}
		return nil, nil, cli.Usagef("%w\nNothing was changed. %s", err, hint)
	} else if err != nil {
		g.Note("left out:\n%s\n", cli.Clean(err.Error()))
	}
	if !g.JSON() {
		noteTitles(g, titles)
	}
	request := client.BlockRequest{
		Reason: cmp.Or(c.Reason, "manual"), Note: c.Note, Direction: c.Direction, Duration: string(c.For), EndsAt: c.Until.Time,
		KeepOnAddress: c.NoWhileHeld,
	}
	var body bytes.Buffer
	var lines lineNumbers
	for _, e := range file.entries {
		if ends != nil {
			end, valid := ends[e.text]
			if !valid {
				continue
			}
			request.Duration, request.EndsAt, e.line = end.duration, end.at, end.line
		}
		request.Target.Prefix, lines = e.text, append(lines, e.line)
		if err := json.NewEncoder(&body).Encode(request); err != nil {
			return nil, nil, err
		}
	}
	return body.Bytes(), lines, nil
}
