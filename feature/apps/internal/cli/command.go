// Package cli has the commands "palisade app" and "palisade host". They reach the fleet only through its API.
package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"

	"github.com/palisade/palisade/apphost/host"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/internal/util/console"
)

// Commands is the value for feature.Feature.Commands.
type Commands struct {
	Host hostCmd `cmd:"" help:"Machines that others own and lend to the fleet, to run apps."`
	App  appCmd  `cmd:"" help:"Web apps that run on lent machines."`
}

type appCmd struct {
	Run        runCmd        `cmd:"" help:"Run a container image, or change how an app runs."`
	Update     updateCmd     `cmd:"" help:"Give an app a new version. Unlike run, it never creates an app."`
	Restart    restartCmd    `cmd:"" several:"" help:"Replace all replicas of an app by new ones, as an update does."`
	Rollback   rollbackCmd   `cmd:"" help:"Go back to one of the last five versions, with its variables, files and limits."`
	Transfer   transferCmd   `cmd:"" help:"Give an app to another account. It restarts, and loses its variables, files, output and earlier versions."`
	Ls         appLsCmd      `cmd:"" aliases:"list" list:"" help:"List the apps."`
	Show       showCmd       `cmd:"" several:"" help:"Show an app and where it runs."`
	Logs       logsCmd       `cmd:"" help:"Show the last lines that an app has written."`
	Task       taskCmd       `cmd:"" help:"Run a command once with the image, variables, files and private connections of an app. Ends with its exit code."`
	Exec       execCmd       `cmd:"" help:"Run a command in a live replica, and print its output when it has ended. Ends with its exit code."`
	Scale      scaleCmd      `cmd:"" several:"" help:"Change on how many app hosts an app runs."`
	Domain     domainCmd     `cmd:"" help:"Add and remove the custom domains of an app."`
	Connect    connectCmd    `cmd:"" help:"Let an app reach a port of a VM or a worker of its account, privately."`
	Disconnect disconnectCmd `cmd:"" several:"link" help:"Remove the private connection from an app to a VM or a worker."`
	Volume     volumeCmd     `cmd:"" help:"Copy, restore, save and load the volume of an app, and list the volumes that are kept."`
	Usage      usageCmd      `cmd:"" list:"" help:"Show what apps have used in a month, for bills."`
	Quota      quotaCmd      `cmd:"" help:"Show or set how much an account may run with its own token."`
	Stop       stopCmd       `cmd:"" help:"End an app. Its volume is kept for 7 days; all else that it has written is deleted."`
	Rm         appRmCmd      `cmd:"" aliases:"remove" help:"End an app, and delete its volume permanently."`
}

func appPath(name string) string { return "/v1/apps/" + url.PathEscape(name) }

type appLsCmd struct{}

func (*appLsCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, "/v1/apps", nil, func(all *apitypes.AppList) error {
		var rows [][]string
		for _, a := range all.Items {
			fronts, backs := countRunning(&a)
			rows = append(rows, []string{
				a.Name, a.Account, a.State, fmt.Sprintf("%d of %d", fronts, a.Fronts), fmt.Sprintf("%d of %d", backs,
					a.Backs), strings.Join(a.Addresses, " "), a.Reason,
			})
		}
		return t.PrintTable([]string{"NAME", "ACCOUNT", "STATE", "FRONTS", "BACKS", "ADDRESS", "REASON"}, rows)
	})
}

// countRunning returns how many fronts and backs of the present version run.
func countRunning(a *apitypes.AppStatus) (fronts, backs int) {
	for _, p := range a.Places {
		switch {
		case p.State != string(hostapi.Running):
		case p.Role == state.EntryHost:
			fronts++
		case p.Version == a.Version:
			backs++
		}
	}
	return fronts, backs
}

type showCmd struct {
	Name string `arg:"" help:"App."`
}

func (c *showCmd) Run(ctx context.Context, t console.Terminal) error {
	return console.Show(ctx, t, appPath(c.Name), nil, func(a *apitypes.AppStatus) error {
		defer warnOfSpace(t, a)
		defer printWarnings(t, a)
		l := a.Limits
		if err := t.PrintTable([]string{"FIELD", "VALUE"}, [][]string{
			{"state", a.State}, {"reason", a.Reason}, {"addresses", strings.Join(a.Addresses, " ")}, {"account", a.Account}, {"image", a.Image},
			{"pulled from", a.ImageSource},
			{"version", strconv.Itoa(a.Version)}, {"port", strconv.Itoa(int(a.Port))}, {"each replica",
				offerText(hostapi.Offer{CPU: l.CPU, Memory: l.Memory, Disk: l.Disk})},
			{"health check", a.Health}, {"timeout", fmt.Sprintf("%d s", a.Timeout)}, {"earlier versions", apitypes.VersionList(a.Earlier)},
			{"same replica for a visitor", strconv.FormatBool(a.Sticky)}, {"command", strings.Join(a.Command, " ")},
			{"volume", volumeText(a)}, {"copy of the volume", copyText(a)}, {"image's changed files", imageFilesText(a)},
			{"stop timeout", fmt.Sprintf("%d s", cmp.Or(a.StopTimeout, state.DefaultStopTimeout))},
			{"only the hoster's own hosts", strconv.FormatBool(a.OwnHosts)},
			{"variables", strings.Join(a.Variables, " ")}, {"files", strings.Join(a.Files, " ")},
			{"this month", usageText(a.Usage)}, nil,
		}); err != nil {
			return err
		}
		var rows [][]string
		for _, p := range a.Places {
			rows = append(rows, []string{p.ID, p.Role, cmp.Or(p.HostName, p.Host), p.State, host.Size(p.Used.Memory).String(),
				fmt.Sprintf("%.0f s", p.Used.CPU), p.Reason})
		}
		if len(a.Domains) > 0 {
			rows = append(rows, nil)
		}
		if err := t.PrintTable([]string{"PLACE", "ROLE", "HOST", "STATE", "MEMORY", "CPU TIME", "REASON"}, rows); err != nil {
			return err
		}
		if err := errors.Join(showDomains(t, a.Domains), showLinks(t, a.Links), showTasks(t, a.Tasks)); err != nil || a.Failed == nil {
			return err
		}
		return t.PrintText("\n" + failure(ctx, t, a) + "\n")
	})
}
