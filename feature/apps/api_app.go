package apps

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"strings"

	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/imagestore"
	"github.com/palisade/palisade/feature/apps/internal/quota"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

// The limits of each replica that no request sets.
const maxProcesses, maxOpenFiles = 4096, 65536

type uploadInput struct {
	Name string `query:"name" maxLength:"255" doc:"The image to take, if the archive has several"`
	Base string `query:"base" maxLength:"80" doc:"Digest of an image that an app has. Its layers may be empty files in the archive"`
}

func (s *service) upload(ctx context.Context, f api.Fleet, in *uploadInput, w http.ResponseWriter, r *http.Request) error {
	if err := checkLegalHold(ctx, f); err != nil {
		return err
	}
	customer := f.Customer(ctx)
	if customer != "" {
		if in.Base != "" && !hasImage(state.ReadAccount(f.View(), customer), customer, in.Base) {
			return errNoBase()
		}
		done, err := s.admitUpload(f.View(), customer, false)
		if err != nil {
			return err
		}
		defer done()
	}
	if err := f.Record(ctx, in.Name); err != nil {
		return err
	}
	stored, config, err := s.images.Add(ctx, r.Body, imagestore.Upload{Size: r.ContentLength, Name: in.Name, Arch: s.arch(), Base: in.Base})
	if err == nil && customer != "" {
		err = s.noteUpload(ctx, f, stored, false)
	}
	switch {
	case errors.Is(err, imagestore.ErrFull) && customer != "":
		return api.Refuse(wire.CodeConflict, "%s", imagestore.ErrFull)
	case errors.Is(err, imagestore.ErrFull):
		return api.Refuse(wire.CodeConflict, "%s", err)
	case errors.Is(err, imagestore.ErrNoImage):
		return errNoBase()
	case errors.Is(err, imagestore.ErrArchive):
		return api.Refuse(wire.CodeInvalid, "%s", err)
	case err != nil:
		if p := api.BodyFault(err); p != nil {
			return p
		}
		return err
	}
	return write(w, apitypes.StoredImage{Digest: stored.Digest, Size: stored.Size, Arch: config.Arch, Ports: config.Ports,
		Volumes: config.Volumes})
}

func errNoBase() error {
	return api.Refuse(wire.CodeNotFound, "the base image is not available; send all layers")
}

// arch returns the processor type of most backs, the hosts that run the apps. An uploaded image must be for it.
func (s *service) arch() string {
	count, commonest := map[string]int{}, runtime.GOARCH
	for _, h := range s.catalogs.Now().Hosts {
		if h.Role == state.AppHost && h.State == state.Ready {
			if count[h.Arch]++; count[h.Arch] > count[commonest] {
				commonest = h.Arch
			}
		}
	}
	return commonest
}

type putAppInput struct {
	api.WriteInput
	api.CreateInput
	Name string `path:"name" maxLength:"255"`
	Body apitypes.AppRequest
}

type putAppOutput struct {
	api.WriteHeaders
	Body apitypes.AppStatus
}

func (s *service) putApp(ctx context.Context, f api.Fleet, in *putAppInput) (*putAppOutput, error) {
	a, volume, err := s.requestedApp(ctx, f, in, in.Body.Image != "")
	if err != nil {
		return nil, err
	}
	skipped, err := s.changeCommand(ctx, a, &in.Body)
	if err != nil {
		return nil, err
	}
	if err := volume.checkMountPoints(ctx, a); err != nil {
		return nil, err
	}
	volume.warnOfLostFiles(ctx, a, &in.Body)
	out, err := volume.store(ctx, f, in.WriteInput, a, &in.Body)
	if err == nil {
		out.Body.SkippedEntrypoint = skipped
	}
	return out, err
}

// requestedApp returns an app as a request would leave it, except for its command and its volume's policy, which depend on the image.
// withImage is true if the request has an image, or will have one.
func (s *service) requestedApp(ctx context.Context, f api.Fleet, in *putAppInput, withImage bool) (*state.App, *volumeChange, error) {
	v, a, err := readApp(ctx, f, in.Name)
	if err != nil {
		return nil, nil, err
	}
	volume := s.newVolumeChange(v, in.Name, a)
	a, err = s.applyRequest(ctx, f, in, withImage, a, volume)
	return a, volume, err
}

// applyRequest applies a request to an app, which is nil if it is new.
func (s *service) applyRequest(
	ctx context.Context, f api.Fleet, in *putAppInput, withImage bool, a *state.App, volume *volumeChange,
) (*state.App, error) {
	v, b, known := volume.view, &in.Body, a != nil
	if customer := f.Customer(ctx); customer != "" {
		if err := s.admitChange(v, customer, in, a, withImage); err != nil {
			return nil, err
		}
	}
	if err := f.MayCreate(ctx, in.CreateInput, in.Key, known, "an app "+in.Name); err != nil {
		return nil, err
	}
	switch {
	case !known && !withImage:
		return nil, errNeedsImage(in.Name)
	case !known:
		limits := hostapi.Limits{CPU: 0.5, Memory: 256 << 20, Disk: 1 << 30, Processes: maxProcesses, Files: maxOpenFiles}
		a = &state.App{ID: in.Name, Fronts: 1, Backs: 1, Limits: limits, Worker: b.Worker, Sticky: !b.Worker}
	case b.Account != nil && *b.Account != a.Account && (a.Account != "" || withImage):
		return nil, otherAccount(a)
	}
	if err := volume.addDeclaredFolders(ctx, b, withImage); err != nil {
		return nil, err
	}
	if !known {
		a.OwnHosts = ownHostsByDefault(v, b)
	}
	listen, hadVolume := a.Listen, a.Volume.Path != ""
	if err := s.change(ctx, a, b); err != nil {
		return nil, err
	}
	if err := changeLinks(v, a, b); err != nil {
		return nil, err
	}
	if err := volume.changeVolume(ctx, a, b); err != nil {
		return nil, err
	}
	if !known {
		if err := inherit(v, a, b); err != nil {
			return nil, err
		}
		if a.Reuses != "" {
			volume.takeOver(a)
		}
	}
	if err := cmp.Or(s.checkRoomForCopy(a, hadVolume), checkUnset(a, b)); err != nil {
		return nil, err
	}
	if err := changeFiles(a, b); err != nil {
		return nil, err
	}
	if web, _ := state.WebSettings.Get(v, state.WebID); b.Listen == securePort && web.Domain != "" {
		return nil, api.RefuseField("body.listen", b.Listen, "is the port of all host names; choose another one")
	}
	if why := portTaken(v, a, listen); why != "" {
		return nil, api.RefuseField("body.listen", b.Listen, "%s", why)
	}
	return a, changeImageSource(a, b)
}

func errNeedsImage(name string) error {
	return api.Refuse(wire.CodeNotFound, "there is no app %s; a new one needs an image", api.Echo(name))
}

func errNotStored(digest string) error {
	return api.RefuseField("body.image", digest, "is not stored; upload it first")
}

// otherAccount refuses a change of an app for an account that does not have it.
func otherAccount(a *state.App) error {
	return api.Refuse(wire.CodeConflict, `there is an app %s already, of %s. Give the new app another name; "palisade app transfer" `+
		"gives an app to another account", a.ID, cmp.Or(a.Account, "no account"))
}

// readApp returns the present state with an app, which is nil if there is none.
func readApp(ctx context.Context, f api.Fleet, name string) (*fsm.View, *state.App, error) {
	v, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, nil, err
	}
	o, known := state.Apps.Object(v, name)
	if !known {
		return v, nil, nil
	}
	a, _ := state.Apps.Decode(o)
	a.ID, a.Stored = o.ID, o
	return v, &a, nil
}

// checkFields refuses an app with an invalid setting.
func checkFields(a *state.App) error {
	switch field, why := a.Fault(a.ID); {
	case why == "":
		return nil
	case field == "name":
		return api.RefuseField("path.name", nil, "%s", why)
	default:
		return api.RefuseField("body."+field, nil, "%s", why)
	}
}

// storeApp checks an app, and writes it unless it has changed since it was read.
func (s *service) storeApp(ctx context.Context, f api.Fleet, in api.WriteInput, a *state.App) (*putAppOutput, error) {
	if err := cmp.Or(checkFields(a), quota.CheckFileStore(f.View(), a)); err != nil {
		return nil, err
	}
	var res fsm.Result
	var err error
	switch {
	case f.Customer(ctx) != "":
		res, err = s.proposeWithinQuota(ctx, f, in, a)
	case len(a.NewParts) > 0:
		res, err = proposeAll(ctx, f, in, append([]fsm.Op{state.Apps.Put(a.ID, *a, a.Stored)}, a.NewParts...))
	default:
		res, err = f.Propose(ctx, in, state.Apps.Put(a.ID, *a, a.Stored),
			api.Fields{"environment": {Location: "body.environment"}, "listen": {Location: "body.listen", Value: a.Listen}})
	}
	if err != nil {
		return nil, err
	}
	p := s.contacts.Snapshot(ctx, state.ReadApps(f.View(), a.ID))
	written, _ := state.Apps.Decode(res.Object) // the catalog may not have it yet, or have a later one
	written.ID = a.ID
	return &putAppOutput{api.Wrote(res, res.Object.Revision), s.statusFor(ctx, f, p, &written, leaderAnswer{})}, nil
}

// change applies a request to an app.
func (s *service) change(ctx context.Context, a *state.App, b *apitypes.AppRequest) error {
	switch {
	case b.Worker && !a.Worker:
		return api.RefuseField("body.worker", true, "is only for a new app; give the worker a name of its own")
	case a.Worker && (b.Port != 0 || b.Listen != 0):
		return api.RefuseField("body.port", b.Port, "can't be set, because a worker has no port")
	}
	if b.Restart {
		a.Restarts++
	}
	newImage := b.Image != "" && b.Image != a.Image.Digest
	if b.Restart || newImage { // an older app has lower limits, and raising them needs new containers
		a.Limits.Processes, a.Limits.Files = maxProcesses, maxOpenFiles
	}
	if len(b.Before) > 0 {
		a.Before = &state.FirstTask{Command: b.Before, Asked: s.node.Now()}
	}
	if b.Image != "" {
		a.Failed = nil
	}
	if newImage {
		if err := s.setImage(ctx, a, b.Image); err != nil {
			return err
		}
	}
	if b.Account != nil {
		a.Account = *b.Account
	}
	a.Sticky, a.OwnHosts = *cmp.Or(b.Sticky, &a.Sticky), *cmp.Or(b.OwnHosts, &a.OwnHosts)
	a.Environment, a.Set, a.Unset, a.StopFirst = b.Environment, b.SetVariables, b.UnsetVariables, b.StopFirst
	if port, err := strconv.ParseUint(cmp.Or(b.SetVariables["PORT"], b.Environment["PORT"]), 10, 16); err == nil && port > 0 {
		a.Port = uint16(port)
	}
	a.Health, a.Timeout = cmp.Or(b.Health, a.Health), cmp.Or(b.Timeout, a.Timeout)
	a.StopTimeout = cmp.Or(b.StopTimeout, a.StopTimeout)
	a.Fronts, a.Backs = cmp.Or(b.Fronts, a.Fronts), cmp.Or(b.Backs, a.Backs)
	a.Port, a.Listen = cmp.Or(b.Port, a.Port), cmp.Or(b.Listen, a.Listen)
	a.Limits.CPU, a.Limits.Memory, a.Limits.Disk = cmp.Or(b.CPU, a.Limits.CPU), cmp.Or(b.Memory, a.Limits.Memory), cmp.Or(b.Disk,
		a.Limits.Disk)
	if a.Worker {
		a.Port = 0 // whatever its image and its variables say
	}
	return nil
}

// checkUnset refuses to remove a variable that the app neither has nor inherits.
func checkUnset(a *state.App, b *apitypes.AppRequest) error {
	for _, name := range b.UnsetVariables {
		if _, set := b.SetVariables[name]; set {
			return api.RefuseField("body.unset_variables", nil, "has %.200q, which is also being set; either set or remove a variable", name)
		}
		if !slices.Contains(a.Variables, name) { // the error leaves the name out, because NAME=SECRET may have been given by mistake
			return api.RefuseField("body.unset_variables", nil, "has a name that is not one of the app's variables. Its variables: %s",
				cmp.Or(strings.Join(a.Variables, ", "), "none"))
		}
	}
	return nil
}

// setImage gives an app another image. The app takes the port of that image, unless its port was chosen to differ from the old image's.
func (s *service) setImage(ctx context.Context, a *state.App, digest string) error {
	stored, config, err := s.images.Describe(ctx, digest)
	if errors.Is(err, imagestore.ErrNoImage) || errors.Is(err, fs.ErrNotExist) {
		return errNotStored(digest)
	}
	if err != nil {
		return err
	}
	chosen := a.Port != 0
	if chosen && !slices.Contains(a.Variables, "PORT") {
		_, old, err := s.images.Describe(ctx, a.Image.Digest)
		chosen = err != nil || a.Port != old.Port()
	}
	if !chosen {
		a.Port = cmp.Or(config.Port(), a.Port)
	}
	a.Image, a.Arch, a.Health = stored, config.Arch, cmp.Or(a.Health, hostapi.HealthAuto)
	return nil
}

type appInput struct {
	Name string `path:"name" maxLength:"255"`
}

type stopInput struct {
	api.WriteInput
	Name string `path:"name" maxLength:"255"`
}

type stopOutput struct{ api.WriteHeaders }

// ownHostsByDefault returns App.OwnHosts for a new app whose request leaves it out.
func ownHostsByDefault(v *fsm.View, b *apitypes.AppRequest) bool {
	if len(b.Link) == 0 && b.Volume == nil {
		return false
	}
	for _, h := range state.Hosts.All(v) {
		if h.Own && h.Role == state.AppHost && h.State == state.Ready {
			return true
		}
	}
	return false
}

// securePort is the port at which visitors reach the host names of all apps.
const securePort = 443
