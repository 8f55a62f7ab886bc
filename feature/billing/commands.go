package billing

import (
	"cmp"
	"context"
	"net/http"
	"net/url"
	"time"

	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/state/language"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

type billingCommands struct {
	Billing struct {
		Report       reportCmd       `cmd:"" help:"Report services by a table: block the VMs of suspended ones, and unblock those of active ones."`
		Admit        admitCmd        `cmd:"" several:"" help:"Show the debtors that the hourly limit has stopped, and block exactly these."`
		Syncs        syncsCmd        `cmd:"" list:"last_run" help:"List the syncs, with their last run and problems."`
		Services     servicesCmd     `cmd:"" several:"" list:"" help:"List the services of billing systems, with their VMs."`
		Rebind       rebindCmd       `cmd:"" several:"" help:"Confirm that the VM which a service names now is its VM."`
		Forget       forgetCmd       `cmd:"" several:"" help:"Forget a sync that is no longer used. Its blocks stay."`
		ShareClients shareClientsCmd `cmd:"" several:"" help:"Let billing systems share accounts, because equal client numbers mean the same customer."`
		TrustNames   trustNamesCmd   `cmd:"" several:"" help:"Vouch that only the panel chooses the names of a billing system's VMs, so that it may set owners and addresses by name."`

		TrustAddresses trustAddressesCmd `cmd:"" several:"" help:"Vouch for the addresses that a billing system reports, so that they give anti-spoofing and the suspension page."`
	} `cmd:"" help:"Report services, and show what billing systems have reported."`
}

type syncsCmd struct{}

func (*syncsCmd) Run(ctx context.Context, t console.Terminal) error {
	show := func(at time.Time) string {
		if at.IsZero() {
			return "-"
		}
		return text.Time(at)
	}
	return console.Show(ctx, t, syncsPath, nil, func(all *billingSyncs) error {
		var rows [][]string
		for _, s := range all.Items {
			rows = append(rows, []string{s.Actor, s.Reason, show(s.LastRun), show(s.Due), cmp.Or(s.Problem, "-")})
		}
		return t.PrintTable([]string{"ACTOR", "REASON", "LAST RUN", "OVERDUE AT", "PROBLEM"}, rows)
	})
}

type servicesCmd struct {
	Search string `arg:"" optional:"" help:"Only services with this id, client, VM, state, match or billing system."`
}

func (c *servicesCmd) Run(ctx context.Context, t console.Terminal) error {
	all := wire.Page[billingService]{Items: []billingService{}}
	query := url.Values{"limit": {"1000"}}
	if c.Search != "" {
		query.Set("search", c.Search)
	}
	for {
		var page wire.Page[billingService]
		if err := t.Get(ctx, servicesPath, query, &page); err != nil {
			return err
		}
		all.Items = append(all.Items, page.Items...)
		if page.Next == nil {
			break
		}
		query.Set("cursor", *page.Next)
	}
	if t.JSON() {
		return t.PrintJSON(all)
	}
	var rows [][]string
	for _, s := range all.Items {
		if language.Interactive(t) { // scripts expect the id
			s.VM = cmp.Or(s.VMName, s.VM)
		}
		rows = append(rows, []string{s.ID, cmp.Or(s.Client, "-"), s.State, cmp.Or(s.VM, s.Name, "-"), s.Match, s.Actor})
	}
	return t.PrintTable([]string{"SERVICE", "CLIENT", "STATE", "VM", "MATCH", "ACTOR"}, rows)
}

type rebindCmd struct {
	Service string `arg:"" help:"The service's id in the billing system."`
	Actor   string `help:"The billing system, such as token:whmcs; needed if several have a service with this id."`
}

func (c *rebindCmd) Run(ctx context.Context, t console.Terminal) error {
	target := servicesPath + "/" + url.PathEscape(c.Service) + "/rebind"
	if c.Actor != "" {
		target += "?actor=" + url.QueryEscape(c.Actor)
	}
	if err := t.Send(ctx, http.MethodPost, target, nil, nil); err != nil {
		return err
	}
	t.Note("the billing system's next cron run binds service %s to the VM that it names\n", c.Service)
	return nil
}

type forgetCmd struct {
	Actor  string `arg:"" help:"The token or user that ran the sync, such as token:whmcs."`
	Reason string `default:"unpaid" help:"Reason of its blocks."`
}

func (c *forgetCmd) Run(ctx context.Context, t console.Terminal) error {
	query := url.Values{"actor": {c.Actor}, "reason": {c.Reason}}
	if err := t.Send(ctx, http.MethodDelete, syncsPath+"?"+query.Encode(), nil, nil); err != nil {
		return err
	}
	t.Note("the sync of %s is no longer expected to run; its blocks stay\n", c.Actor)
	return nil
}

type shareClientsCmd struct {
	Actor string `arg:"" help:"The billing system's token or user, such as token:whmcs."`
	Off   bool   `help:"Keep its clients apart again. Accounts that are shared already stay so."`
}

func (c *shareClientsCmd) Run(ctx context.Context, t console.Terminal) error {
	if err := t.Send(ctx, http.MethodPut, sharedClientsPath, sharedClients{Actor: c.Actor, Shared: !c.Off}, nil); err != nil {
		return err
	}
	if c.Off {
		t.Note("%s no longer gives VMs to the accounts of other billing systems\n", c.Actor)
	} else {
		t.Note("%s shares its accounts with the other billing systems that have this setting\n", c.Actor)
	}
	return nil
}
