package sense

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

// flowFlags are the flags of "palisade traffic" that capture packets.
type flowFlags struct {
	Flows   bool   `help:"Capture the VM's packets, and list them by remote address and port, each with its verdict. --limit and --order bytes or packets apply."`
	Seconds *int   `placeholder:"N" help:"With --flows: how long to capture, from 1 to 60; 5 by default."`
	Pcap    string `placeholder:"FILE" help:"With --flows: also save the packets' headers in this new file. Needs the role operator."`
}

func (f *flowFlags) given() bool { return f.Flows || f.Seconds != nil || f.Pcap != "" }

func (c *trafficCmd) validateFlows() error {
	switch {
	case !c.Capture.given():
	case !c.Capture.Flows:
		return errors.New("--seconds and --pcap need --flows")
	case c.VM == "":
		return errors.New("--flows needs a VM: palisade traffic VM --flows")
	case c.Node != "":
		return errors.New("--flows does not go with --node: the VM's own node captures its packets")
	case c.Order != "bytes" && c.Order != "packets":
		return errors.New("--flows can be sorted by bytes or packets")
	}
	return nil
}

func (c *trafficCmd) showFlows(ctx context.Context, t console.Terminal) error {
	var got wire.FlowCapture
	var err error
	if c.Capture.Pcap == "" {
		err = c.getFlows(ctx, t, "/flows", &got)
	} else {
		err = c.savePackets(ctx, t, &got)
	}
	if err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(got.Flows)
	}
	return printFlows(t, &got.Flows)
}

// savePackets creates the file before the capture, so that a wrong path is refused at once.
func (c *trafficCmd) savePackets(ctx context.Context, t console.Terminal, got *wire.FlowCapture) error {
	file, err := os.OpenFile(c.Capture.Pcap, os.O_CREATE|os.O_EXCL|os.O_WRONLY, 0o600)
	if err != nil {
		return err
	}
	err = c.getFlows(ctx, t, "/flows/packets", got)
	if err == nil {
		_, err = file.Write(got.Pcap)
	}
	if err := cmp.Or(err, file.Close()); err != nil {
		_ = os.Remove(c.Capture.Pcap) // it is incomplete
		return err
	}
	return nil
}

// getFlows uses Download, because Get gives up before a long capture ends, and then starts another one.
func (c *trafficCmd) getFlows(ctx context.Context, t console.Terminal, route string, got *wire.FlowCapture) error {
	ctx, cancel := context.WithTimeout(ctx, maxFlowLength+2*flowsGrace)
	defer cancel()
	q := url.Values{"order": {c.Order}, "limit": {strconv.Itoa(c.Limit)}}
	if c.Capture.Seconds != nil {
		q.Set("seconds", strconv.Itoa(*c.Capture.Seconds))
	}
	var body bytes.Buffer
	if err := t.Download(ctx, "/v1/vms/"+url.PathEscape(c.VM)+route+"?"+q.Encode(), &body); err != nil {
		return err
	}
	if err := json.Unmarshal(body.Bytes(), got); err != nil {
		return fmt.Errorf("read the flows: %w", err)
	}
	return nil
}

func printFlows(t console.Terminal, all *wire.Flows) error {
	var rows [][]string
	for _, f := range all.Flows {
		delivered := ""
		if f.Delivered != nil {
			delivered = strconv.FormatUint(*f.Delivered, 10)
		}
		rows = append(rows, []string{f.Direction, f.Remote, f.Protocol, portText(f.RemotePort), portText(f.LocalPort),
			strconv.FormatUint(f.Packets, 10), text.Size(f.Bytes, text.Decimal), delivered, verdictText(&f.FlowTotal), f.Block})
	}
	head := []string{"DIRECTION", "REMOTE", "PROTOCOL", "REMOTE PORT", "VM PORT", "PACKETS", "BYTES", "DELIVERED", "VERDICT", "BLOCK"}
	if err := t.PrintTable(head, rows); err != nil {
		return err
	}
	length := time.Duration(all.Seconds * float64(time.Second)).Round(time.Second)
	t.Note("%d of %d flows in %s on %s\n", len(all.Flows), all.All, length, all.Node)
	if len(all.Flows) < all.All {
		for _, total := range all.Totals {
			verdict := verdictText(&total)
			if total.Block != "" {
				verdict += " by " + total.Block
			}
			t.Note("all flows %s, %s: %d packets, %s\n", total.Direction, verdict, total.Packets, text.Size(total.Bytes, text.Decimal))
		}
	}
	noteLimits(t, all)
	return nil
}

// noteLimits says what the table does not show.
func noteLimits(t console.Terminal, all *wire.Flows) {
	said := map[string]bool{}
	for _, f := range all.Flows {
		if cmp.Or(f.Would, f.Verdict) == "unknown" && !said[f.Why] {
			said[f.Why] = true
			t.Note("unknown: %s\n", text.OneLine(f.Why, ' '))
		}
	}
	if all.WatchOnly {
		t.Note("%s enforces no blocks now, so all packets pass\n", all.Node)
	}
	if s := all.Sampling; s.OneOf > 1 {
		t.Note("counts are estimates, and small flows may be missing: %d packets were read and %d sampled away, down to 1 in %d\n",
			s.Captured, s.Skipped, s.OneOf)
	}
	if lost := all.Sampling.Lost; lost > 0 {
		t.Note("about %d more packets came too fast to be counted\n", lost)
	}
	for _, gap := range all.Gaps {
		t.Note("not seen: %s\n", gap.Text)
	}
}

func verdictText(t *wire.FlowTotal) string {
	switch t.Would {
	case "":
		return t.Verdict
	case "unknown":
		return "would be unknown"
	}
	return "would " + t.Would
}

func portText(port uint16) string {
	if port == 0 {
		return ""
	}
	return strconv.Itoa(int(port))
}
