package apicmd

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"net/netip"
	"strings"

	"github.com/palisade/palisade/cmd/palisade/internal/cli"
	"github.com/palisade/palisade/httpapi/client"
	"github.com/palisade/palisade/internal/util/networks"
)

// rangeParts returns the prefixes that cover a range such as 203.0.113.10-203.0.113.19. It returns nil for all other targets.
func rangeParts(target client.Target) []netip.Prefix {
	entry, ok := networks.Parse(nil, target.Prefix)
	if !ok || entry.Fault != "" || len(entry.Prefixes) == 1 && !strings.Contains(target.Prefix, "-") {
		return nil
	}
	return entry.Prefixes
}

// eachPart calls do for the target or, if it is a range, for each of its prefixes. It goes on with the next prefix as long as the fleet
// answers, so a command that stopped half-way can be repeated unchanged.
func eachPart(target client.Target, flags Writing, do func(client.Target, Writing) error) error {
	parts := rangeParts(target)
	if parts == nil {
		return do(target, flags)
	}
	var failed cli.SeveralError
	for i, prefix := range parts {
		own := flags
		if i > 0 && flags.Key != "" {
			own.Key = fmt.Sprintf("%s#%d", flags.Key, i) // each request needs its own key
		}
		err := do(client.Target{Prefix: prefix.String()}, own)
		if err == nil {
			continue
		}
		failed = append(failed, err)
		if code := cli.ExitCode(err); code != cli.ExitRefused && code != cli.ExitUnconfirmed && code != cli.ExitNotCutOff {
			break
		}
	}
	if len(failed) > 0 {
		return failed
	}
	return nil
}

// addRange blocks all prefixes of an address range in one request. If one of them is refused, none is blocked.
func (c *BlockAddCmd) addRange(
	ctx context.Context, g *cli.Globals, api *client.Client, req client.BlockRequest, parts []netip.Prefix,
) error {
	if c.Wait {
		return cli.Usagef("--wait does not go with a range; palisade block receipts ID waits for one block")
	}
	var body bytes.Buffer
	names := make([]string, len(parts))
	for i, p := range parts {
		req.Target, names[i] = client.Target{Prefix: p.String()}, p.String()
		element, err := c.bulkElement(ctx, g, api, req)
		if err != nil {
			return err
		}
		if err := json.NewEncoder(&body).Encode(element); err != nil {
			return err
		}
	}
	if !g.JSON() {
		cli.Printf(g, "%s is %s\n", cli.Cell(c.Target), strings.Join(names, ", "))
	}
	return (&BlockBulkCmd{Atomic: true, Key: c.Key, DryRun: c.DryRun}).send(ctx, g, body.Bytes())
}
