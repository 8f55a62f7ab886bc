package cli

import (
	"context"
	"net/http"
	"net/url"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/internal/util/console"
)

type domainCmd struct {
	Add domainAddCmd    `cmd:"" several:"domain" help:"Serve an app at a customer's domain. The customer must set the DNS record that this prints."`
	Rm  domainRemoveCmd `cmd:"" aliases:"remove" several:"domain" help:"Remove a host name from an app."`
}

type domainAddCmd struct {
	App    string `arg:"" help:"App."`
	Domain string `arg:"" help:"Host name, such as www.example.org."`
}

func domainPath(app, name string) string { return appPath(app) + "/domains/" + url.PathEscape(name) }

func (c *domainAddCmd) Run(ctx context.Context, t console.Terminal) error {
	var added apitypes.AppDomain
	if err := t.Put(ctx, domainPath(c.App, c.Domain), nil, &added); err != nil {
		return err
	}
	if t.JSON() {
		return t.PrintJSON(added)
	}
	if added.Record == "" {
		return t.PrintText("https://" + added.Name + "/\n")
	}
	t.Note("Set this DNS record at the provider of the name. It proves that the name is yours, and leads visitors to the app:\n")
	if err := t.PrintText(added.Record + "\n"); err != nil {
		return err
	}
	t.Note("A name such as example.org can't have a CNAME record. Give it the addresses of the entry hosts, and set the record for\n"+
		"_palisade.%s instead.\n"+
		"The certificate follows by itself, mostly within a minute. \"palisade app show %s\" says how far it is.\n", added.Name, c.App)
	return nil
}

type domainRemoveCmd struct {
	App    string `arg:"" help:"App."`
	Domain string `arg:"" help:"Host name."`
}

func (c *domainRemoveCmd) Run(ctx context.Context, t console.Terminal) error {
	return t.Send(ctx, http.MethodDelete, domainPath(c.App, c.Domain), nil, nil)
}

// showDomains prints the host names of an app.
func showDomains(t console.Terminal, all []apitypes.AppDomain) error {
	if len(all) == 0 {
		return nil
	}
	var rows [][]string
	for _, d := range all {
		rows = append(rows, []string{d.Name, d.State, d.Reason, d.Record})
	}
	return t.PrintTable([]string{"DOMAIN", "STATE", "REASON", "DNS RECORD TO SET"}, rows)
}
