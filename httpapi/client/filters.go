package client

import (
	"context"
	"io"
	"iter"
	"net/url"
	"strconv"
	"time"
)

// BlockFilter selects blocks; empty fields select all.
type BlockFilter struct {
	VM     string // id or unique name
	Prefix string
	// Account and List select blocks on the account or list itself.
	Account, List string
	// ToVM and ToAccount select filters.
	ToVM, ToAccount string
	ToVMsOf         string // an account; selects the filters of its single VMs
	Reason          string
	Actor           string
	Kind            string
	State           string // "active" (default), "pending", "lifted", "ended" or "all"
	TargetArchived  string // "true": only blocks on archived VMs; "false": only the others
	Bans            string // only bans inside this prefix; the state "active" then includes paused ones
	Search          string // for example a prefix, which finds the blocks that include a part of it
	Ban             string // "true": only bans; "false": only the others
}

// Blocks iterates over the blocks that the filter selects, in the order of their creation.
func (c *Client) Blocks(ctx context.Context, f BlockFilter) iter.Seq2[Block, error] {
	q := targetQuery(Target{VM: f.VM, Prefix: f.Prefix, Account: f.Account, List: f.List})
	set(q, "to_vm", f.ToVM)
	set(q, "to_account", f.ToAccount)
	set(q, "to_vms_of", f.ToVMsOf)
	set(q, "reason", f.Reason)
	set(q, "actor", f.Actor)
	set(q, "ban", f.Ban)
	set(q, "bans", f.Bans)
	set(q, "search", f.Search)
	set(q, "kind", f.Kind)
	set(q, "state", f.State)
	set(q, "target_archived", f.TargetArchived)
	return all[Block](ctx, c, "/v1/blocks", q)
}

func targetQuery(t Target) url.Values {
	q := url.Values{}
	set(q, "vm", t.VM)
	set(q, "prefix", t.Prefix)
	set(q, "account", t.Account)
	set(q, "list", t.List)
	return q
}

// VMFilter selects VMs; empty fields select all.
type VMFilter struct {
	Node, Owner, Name string
	Search            string // for example a whole address, which finds the VMs that have it
	Blocked           *bool
	Archived          bool // only archived VMs
}

// VMs iterates over the VMs that the filter selects, by id.
func (c *Client) VMs(ctx context.Context, f VMFilter) iter.Seq2[VM, error] {
	q := url.Values{}
	set(q, "node", f.Node)
	set(q, "owner", f.Owner)
	set(q, "name", f.Name)
	set(q, "search", f.Search)
	if f.Archived {
		q.Set("archived", "true")
	}
	if f.Blocked != nil {
		q.Set("blocked", strconv.FormatBool(*f.Blocked))
	}
	return all[VM](ctx, c, "/v1/vms", q)
}

// AuditFilter selects records; empty fields select all.
type AuditFilter struct {
	After                          uint64 // only records after this number
	Actor, Object, Action, Outcome string
	Oldest                         bool      // oldest first; else newest first
	Search                         string    // a text in the record, or the name or address of the VM that it is about
	Since, Until                   time.Time // zero for no limit; Until is not included
}

// query returns the parameters that the list and the export share.
func (f *AuditFilter) query() url.Values {
	q := url.Values{}
	set(q, "actor", f.Actor)
	set(q, "object", f.Object)
	set(q, "action", f.Action)
	set(q, "outcome", f.Outcome)
	set(q, "search", f.Search)
	for name, t := range map[string]time.Time{"since": f.Since, "until": f.Until} {
		if !t.IsZero() {
			q.Set(name, t.UTC().Format(time.RFC3339Nano))
		}
	}
	return q
}

// ExportAuditFiltered is ExportAudit for the records that the filter selects. They are always written oldest first.
func (c *Client) ExportAuditFiltered(ctx context.Context, first, last uint64, f AuditFilter, w io.Writer) error {
	q := f.query()
	q.Set("from", strconv.FormatUint(max(first, f.After+1), 10))
	q.Set("to", strconv.FormatUint(last, 10))
	return c.download(ctx, "/v1/audit/export", q, w)
}

// Audit iterates over the records of the audit that the filter selects.
func (c *Client) Audit(ctx context.Context, f AuditFilter) iter.Seq2[AuditRecord, error] {
	q := f.query()
	if f.After != 0 {
		q.Set("after", strconv.FormatUint(f.After, 10))
	}
	if f.Oldest {
		q.Set("order", "oldest")
	}
	return all[AuditRecord](ctx, c, "/v1/audit", q)
}

// Packet describes the packet that Explain is asked about. An empty field means that its value is not known.
type Packet struct {
	Src, Dst      string // addresses
	Protocol      string // "tcp", "udp", "icmp", or a number
	Port, SrcPort uint16
	Node          string // ask only this node
}

// Explain returns what each node would do with the packet, and why.
func (c *Client) Explain(ctx context.Context, p Packet) (Explanation, error) {
	q := url.Values{}
	set(q, "src", p.Src)
	set(q, "dst", p.Dst)
	set(q, "proto", p.Protocol)
	set(q, "node", p.Node)
	if p.Port != 0 {
		q.Set("port", strconv.Itoa(int(p.Port)))
	}
	if p.SrcPort != 0 {
		q.Set("sport", strconv.Itoa(int(p.SrcPort)))
	}
	return get[Explanation](ctx, c, "/v1/explain", q)
}
