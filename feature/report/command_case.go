package report

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"regexp"

	"github.com/palisade/palisade/feature/report/internal/record"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/text"
)

var reportID = regexp.MustCompile(`^[0-9a-f]{16}(?:-[0-9a-f]{8})?$`)

type caseCmd struct {
	Case string `arg:"" help:"Id of the case or of one of its reports, as in: palisade report ls"`
}

// path returns the path of the case in the API.
func (c *caseCmd) path(ctx context.Context, t console.Terminal) (string, error) {
	id := c.Case
	if reportID.MatchString(id) {
		var r record.AbuseReport
		if err := t.Get(ctx, reportPath(id), nil, &r); err != nil {
			return "", err
		}
		if r.Case == "" {
			return "", fmt.Errorf("this report has no case; open one with: palisade report assign %s ADDRESS TIME", id)
		}
		id = r.Case
	}
	return "/v1/incidents/" + url.PathEscape(id), nil
}

func printChange(t console.Terminal, i *changedCase, done string) error {
	if t.JSON() {
		return t.PrintJSON(i)
	}
	return t.PrintText(fmt.Sprintf("the case of %s is %s\n", text.OneLine(i.Whom(), ' '), done))
}

type confirmCmd struct {
	caseCmd
	Kind  string   `enum:",guessing,mail,scan,flood,phishing,malware,copyright,other" default:"" placeholder:"KIND" help:"Correct its kind: brute_force, spam, scan, flood, phishing, malware, copyright or other."`
	URL   []string `name:"url" sep:"none" xor:"urls" placeholder:"URL" help:"Show the customer this URL instead of those in the reports. Up to five times."`
	NoURL bool     `name:"no-url" xor:"urls" help:"Show the customer no URL."`
}

func (c *confirmCmd) Run(ctx context.Context, t console.Terminal) error {
	path, err := c.path(ctx, t)
	if err != nil {
		return err
	}
	correction := caseCorrection{Kind: c.Kind}
	if c.NoURL || len(c.URL) > 0 {
		correction.URLs = append([]string{}, c.URL...)
	}
	var i changedCase
	if err := t.Send(ctx, http.MethodPost, path+"/confirm", correction, &i); err != nil {
		return err
	}
	return printChange(t, &i, "confirmed")
}

type closeCmd struct{ caseCmd }

func (c *closeCmd) Run(ctx context.Context, t console.Terminal) error {
	path, err := c.path(ctx, t)
	if err != nil {
		return err
	}
	var i changedCase
	if err := t.Send(ctx, http.MethodPost, path+"/close", nil, &i); err != nil {
		return err
	}
	return printChange(t, &i, "closed")
}
