package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/palisade/palisade/apphost/host"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi/wire"
	"github.com/palisade/palisade/internal/util/compressed"
	"github.com/palisade/palisade/internal/util/console"
	"github.com/palisade/palisade/internal/util/loop"
)

type runCmd struct {
	Image        string        `arg:"" help:"An image in a registry, such as wordpress:6; an archive that \"docker save shop > shop.tar\" has made; or the name of the app to change."`
	Next         string        `arg:"" optional:"" name:"new-image" help:"After the name of an app: the image or archive with its new version."`
	Command      []string      `arg:"" optional:"" help:"After --: the program and its arguments, in place of the image's ENTRYPOINT and CMD; see --keep-entrypoint."`
	Name         string        `help:"Name of the app; by default that of the image or file."`
	Tag          string        `help:"The image to take, if the archive has several."`
	EntryHosts   int           `sets:"fronts" help:"Number of entry hosts through which visitors reach it; 1 by default."`
	AppHosts     int           `sets:"backs" help:"How many replicas run; 1 by default."`
	Account      string        `help:"Account that it belongs to: a block on the account stops the app."`
	Port         uint16        `help:"Where the app listens in its container; by default the port that the image exposes."`
	Listen       uint16        `help:"Port for visitors; chosen by the fleet by default."`
	Env          []string      `sep:"none" placeholder:"NAME=VALUE" help:"Environment variable of the app. NAME alone passes on the value of your own variable. The app's other variables stay."`
	EnvFile      []string      `sep:"none" placeholder:"FILE" help:"File with environment variables, as for Docker Compose. --env overrides them."`
	Unset        []string      `sep:"none" placeholder:"NAME" help:"Environment variable to remove."`
	File         []string      `sep:"none" sets:"set_files" placeholder:"PATH=LOCAL" help:"Give the app your file LOCAL, read-only, at PATH. It is stored encrypted, like a variable. Up to 16 files, with 64 KiB together."`
	UnsetFile    []string      `sep:"none" sets:"unset_files" placeholder:"PATH" help:"File to remove."`
	Connect      []string      `sep:"none" sets:"link" placeholder:"VM:PORT" help:"Port of a VM or a worker that the app may reach, as with app connect."`
	Worker       bool          `help:"The new app has no port and no visitors."`
	NoCommand    bool          `help:"Run the image's own command again."`
	Before       string        `placeholder:"COMMAND" help:"Run this once with the new version first, such as a migration. If it fails, the old version stays."`
	Health       string        `placeholder:"PATH" help:"Path that a healthy replica answers, such as /up; or port, if an open port is enough. By default the image's HEALTHCHECK, or any status below 500."`
	Timeout      time.Duration `sets:"timeout" help:"How long the app may take to begin a response; 60s by default."`
	Sticky       *bool         `negatable:"" help:"Keep each visitor with one replica, by a cookie; on by default for a new app."`
	StopFirst    bool          `help:"End all old replicas before the new version starts. The app is down meanwhile."`
	StopTimeout  time.Duration `sets:"stop_timeout" help:"How long a replica may take to end before it is killed; 30s by default."`
	OwnHosts     *bool         `negatable:"" help:"Run only on the hoster's own app hosts; on by default for a new app with a private connection or a volume, if there are any."`
	CPU          float64       `name:"cpu" placeholder:"CORES" help:"Cores of each replica; 0.5 by default."`
	Memory       host.Size     `placeholder:"SIZE" help:"Memory of each replica; 256MiB by default."`
	Disk         host.Size     `placeholder:"SIZE" help:"What each replica can write; 1GiB by default."`
	Volume       []string      `sep:"none" placeholder:"PATH" help:"Folder that stays through updates, for an app with one replica. Repeat it for more folders in the same volume."`
	NoVolume     bool          `sets:"no_volume" help:"Do not keep the folders that the image declares with VOLUME. By default, the volume gets those of each image, except temporary ones."`
	DiscardFiles bool          `sets:"discard_files" help:"Add a --volume to an existing app although what it has written to that folder is lost."`
	VolumeSize   host.Size     `placeholder:"SIZE" help:"Size of the volume; 1GiB by default. It can grow later."`
	DailyCopy    *bool         `negatable:"" help:"Copy the volume to the nodes every day; on by default."`
	StopForCopy  *bool         `negatable:"" help:"Restart the app for each copy, so that it saves what it has only in memory. By default, an app with the daily copy keeps running."`
	ImageFiles   string        `sets:"image_files" placeholder:"copy|keep" help:"When an image changes files that the volume hides: copy writes them into the volume, after a copy of it; keep leaves the old ones, and warns. The app remembers the choice."`
	Failover     *bool         `negatable:"" sets:"failover" help:"If the volume has only temporary folders: start elsewhere without its files when its app host is paused or lost."`
	Wait         time.Duration `default:"10m" help:"How long to wait until it answers; 0 does not wait."`

	KeepEntrypoint bool `help:"The words after -- replace only the image's CMD, as with docker run."`
}

type updateCmd struct{ runCmd }

func (c *updateCmd) Run(ctx context.Context, t console.Terminal, typed console.Arguments) error {
	return c.run(ctx, t, typed, false)
}

func (c *runCmd) Run(ctx context.Context, t console.Terminal, typed console.Arguments) error {
	return c.run(ctx, t, typed, true)
}

// command returns the value for AppRequest.Command. The parser does not say where "--" was, and may have taken the first word after it for
// the new image.
func (c *runCmd) command(typed console.Arguments) (*[]string, error) {
	words := afterDashes(typed)
	switch {
	case len(c.Command) == 0 && (len(words) != 1 || c.Next == "" || isArchive(c.Next)): // also if "--" stands before the image
		if c.NoCommand {
			return &[]string{}, nil
		}
		return nil, nil //nolint:nilnil // the app keeps its command
	case len(words) == len(c.Command)+1 && !c.NoCommand:
		c.Next = ""
	case len(words) != len(c.Command) || c.NoCommand:
		return nil, errors.New("write a command last, after --, and without --no-command: palisade app run shop.tar -- php worker.php")
	}
	return &words, nil
}

func (c *runCmd) run(ctx context.Context, t console.Terminal, typed console.Arguments, mayCreate bool) error {
	body := apitypes.AppRequest{
		Fronts: c.EntryHosts, Backs: c.AppHosts, Port: c.Port, Listen: c.Listen, CPU: c.CPU, Memory: int64(c.Memory), Disk: int64(c.Disk),
		UnsetVariables: c.Unset, Health: c.Health, Timeout: int(math.Ceil(c.Timeout.Seconds())), StopFirst: c.StopFirst,
		Sticky: c.Sticky, Worker: c.Worker, OwnHosts: c.OwnHosts, StopTimeout: int(math.Ceil(c.StopTimeout.Seconds())),
	}
	if err := c.setVolume(&body); err != nil {
		return err
	}
	if err := c.setFiles(&body); err != nil {
		return err
	}
	if c.Account != "" {
		body.Account = &c.Account
	}
	var err error
	if body.SetVariables, err = c.environment(); err != nil {
		return err
	}
	if body.Command, err = c.command(typed); err != nil {
		return err
	}
	if err := c.setArgs(&body); err != nil {
		return err
	}
	if body.Before, err = splitCommand(c.Before); err != nil {
		return err
	}
	if body.Link, err = parseLinks(c.Connect...); err != nil {
		return err
	}
	target, err := c.target()
	if err != nil {
		return err
	}
	name := target.name
	var old apitypes.AppStatus
	err = t.Get(ctx, appPath(name), nil, &old)
	problem, refused := errors.AsType[*wire.Problem](err)
	switch missing := refused && problem.Code == wire.CodeNotFound; {
	case missing && !mayCreate:
		return fmt.Errorf(`%w; "palisade app ls" lists the apps, and "palisade app run" creates one`, err)
	case missing && target.image == nil:
		return fmt.Errorf("%w; a new one needs an image: an archive, or a name with a tag, such as %s:latest", err, name)
	case missing:
	case err != nil:
		return err
	case target.image != nil && mayCreate && (c.Account == "" || c.Account == old.Account):
		t.Note("This is a new version of the app %s of %s.\n", name, cmp.Or(old.Account, "no account"))
	}
	if target.image != nil {
		if err := c.upload(ctx, t, target, &body); err != nil {
			return err
		}
	}
	var status apitypes.AppStatus
	if err := t.Put(ctx, appPath(name), body, &status); err != nil {
		return err
	}
	if !slices.Equal(foldersOf(&old), foldersOf(&status)) {
		t.Note("The app keeps %s in a volume of %s.\n", strings.Join(foldersOf(&status), " "), host.Size(status.Volume.Size))
	}
	if old.Name == "" && (status.Volume == nil || !status.Volume.Reused) {
		noteUnusedVolume(ctx, t, status.Name)
	}
	warnOfEntrypoint(t, &status)
	printWarnings(t, &status)
	return await(ctx, t, &status, c.Wait)
}

// runTarget is the app that a command is about.
type runTarget struct {
	name  string
	image *imageSource // nil if the app keeps its image
}

func (c *runCmd) target() (runTarget, error) {
	name, typed := c.Name, c.Image
	switch {
	case c.Next != "" && (name != "" || !state.AppName.MatchString(c.Image)):
		return runTarget{}, errors.New("give the name of one app and one image, such as: palisade app update shop shop.tar")
	case c.Next != "":
		name, typed = c.Image, c.Next
	case state.AppName.MatchString(c.Image) && !isFile(c.Image):
		if name != "" && name != c.Image {
			return runTarget{}, fmt.Errorf("%q means the app of that name, but --name is %q; for an image, add a tag, such as %[1]s:latest",
				c.Image, name)
		}
		return runTarget{name: c.Image}, nil
	}
	image, err := findImage(typed)
	if err != nil {
		return runTarget{}, err
	}
	if image.file == "" && c.Tag != "" {
		return runTarget{}, errors.New("--tag chooses an image in an archive; leave it out for an image from a registry")
	}
	return runTarget{name: cmp.Or(name, image.appName()), image: &image}, nil
}

const tarMagic, tarMagicAt = "ustar", 257

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && !info.IsDir()
}

// isArchive reports whether name is a pipe, or a file that begins like a tar archive, plain or compressed. No program does.
func isArchive(name string) bool {
	if info, err := os.Stat(name); err != nil || !info.Mode().IsRegular() {
		return err == nil && info.Mode()&os.ModeNamedPipe != 0 // reading a pipe would take its first bytes away
	}
	f, err := os.Open(name)
	if err != nil {
		return false
	}
	defer f.Close()
	start := make([]byte, tarMagicAt+len(tarMagic))
	_, _ = io.ReadFull(f, start) // a shorter file leaves zeros
	return compressed.IsGzip(start) || compressed.IsZstd(start) || string(start[tarMagicAt:]) == tarMagic
}

// nameOf makes the name of an app from that of a file: "Shop_1.tar.gz" is "shop-1".
func nameOf(file string) string {
	base, _, _ := strings.Cut(strings.ToLower(filepath.Base(file)), ".")
	return strings.Trim(regexp.MustCompile(`[^a-z0-9]+`).ReplaceAllString(base, "-"), "-")
}

func variables(given []string) (map[string]string, error) {
	if given == nil {
		return nil, nil
	}
	all := map[string]string{}
	for _, v := range given {
		name, value, has := strings.Cut(v, "=")
		if !has && state.VariableName.MatchString(name) {
			if value, has = os.LookupEnv(name); !has {
				return nil, fmt.Errorf("--env %s has no value, and your own environment has no such variable; write --env %s=VALUE", name, name)
			}
		}
		all[name] = value
	}
	if why := state.EnvironmentFault(all); why != "" {
		return nil, errors.New("--env " + why)
	}
	return all, nil
}

type scaleCmd struct {
	Name       string `arg:"" help:"App."`
	EntryHosts int    `sets:"fronts" help:"Number of entry hosts through which visitors reach it."`
	AppHosts   int    `sets:"backs" help:"How many replicas run."`
}

func (c *scaleCmd) Run(ctx context.Context, t console.Terminal) error {
	if c.EntryHosts == 0 && c.AppHosts == 0 {
		return errors.New("give --entry-hosts, --app-hosts or both; \"palisade app stop\" ends an app")
	}
	var status apitypes.AppStatus
	if err := t.Put(ctx, appPath(c.Name), apitypes.AppRequest{Fronts: c.EntryHosts, Backs: c.AppHosts}, &status); err != nil {
		return err
	}
	for end := time.Now().Add(state.RoomFor); !placed(&status) && time.Now().Before(end) && loop.Sleep(ctx, askEvery); {
		status = apitypes.AppStatus{}
		if err := t.Get(ctx, appPath(c.Name), nil, &status); err != nil {
			return fmt.Errorf("the app was changed, but its state is unknown: %w", err)
		}
	}
	if !placed(&status) {
		t.Note("Warning: the app is on fewer app hosts than it should be, and the fleet keeps trying: %s\n",
			cmp.Or(status.Reason, "see palisade app show"))
	}
	return nil
}

// placed reports whether all fronts and copies of an app have a host.
func placed(a *apitypes.AppStatus) bool {
	count := map[state.Role]int{}
	for _, p := range a.Places {
		if p.State != "ending" && (p.Role == state.EntryHost || p.Version == a.Version) {
			count[p.Role]++
		}
	}
	return count[state.EntryHost] >= a.Fronts && count[state.AppHost] >= a.Backs
}

type rollbackCmd struct {
	Name       string        `arg:"" help:"App."`
	Version    int           `arg:"" optional:"" help:"One of the earlier versions that app show lists; by default the last one that has worked."`
	StopFirst  bool          `help:"End all replicas before the earlier version starts. The app is down meanwhile."`
	ImageFiles string        `sets:"image_files" placeholder:"copy|keep" help:"As with app update."`
	Wait       time.Duration `default:"10m" help:"How long to wait until it answers; 0 does not wait."`
}

func (c *rollbackCmd) Run(ctx context.Context, t console.Terminal) error {
	var status apitypes.AppStatus
	body := apitypes.AppRollback{Version: c.Version, StopFirst: c.StopFirst, ImageFiles: c.ImageFiles}
	if err := t.Send(ctx, http.MethodPost, appPath(c.Name)+"/rollback", body, &status); err != nil {
		return err
	}
	printWarnings(t, &status)
	return await(ctx, t, &status, c.Wait)
}

type transferCmd struct {
	Name    string        `arg:"" help:"App."`
	Account string        `arg:"" help:"The new owner."`
	Env     []string      `sep:"none" placeholder:"NAME=VALUE" help:"Environment variable of the new owner."`
	Wait    time.Duration `default:"10m" help:"How long to wait until it answers; 0 does not wait."`
}

func (c *transferCmd) Run(ctx context.Context, t console.Terminal) error {
	environment, err := variables(c.Env)
	if err != nil {
		return err
	}
	var status apitypes.AppStatus
	body := apitypes.AppTransfer{Account: c.Account, Environment: environment}
	if err := t.Send(ctx, http.MethodPost, appPath(c.Name)+"/transfer", body, &status); err != nil {
		return err
	}
	t.Note("%s belongs to %s now.\n", c.Name, cmp.Or(c.Account, "no account"))
	return await(ctx, t, &status, c.Wait)
}
