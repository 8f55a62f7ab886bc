package apps

import (
	"cmp"
	"context"
	"slices"
	"time"

	"al.essio.dev/pkg/shellescape"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/scheduler"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/wire"
)

type endAppInput struct {
	api.WriteInput
	Name          string `path:"name" maxLength:"255"`
	DeleteVolumes bool   `query:"delete_volumes" doc:"true: delete its volume and its kept volumes, even if the app was stopped before"`
	FreeName      bool   `query:"free_name" doc:"true: other accounts can have its name and port at once. Only for staff"`
	Account       string `query:"account" maxLength:"255" doc:"Change nothing unless the app belongs to this account"`
}

func (s *service) stopApp(ctx context.Context, f api.Fleet, in *endAppInput) (*stopOutput, error) {
	v, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	c := state.ReadApps(v, in.Name)
	a := c.Apps[in.Name]
	if done, known := v.Remembered(f.Caller(ctx), in.Key); known && a == nil { // the answer to an earlier try was lost
		done.Replayed = true
		return &stopOutput{api.Wrote(done, 0)}, nil
	}
	if in.DeleteVolumes || in.FreeName {
		a = c.AppOrEnded(in.Name)
	}
	switch {
	case a == nil || !mayUse(ctx, f, a.Account):
		return nil, apitypes.ErrNoApp(in.Name)
	case in.FreeName && f.Customer(ctx) != "":
		return nil, api.Refuse(wire.CodeForbidden, "only the hoster can free a name")
	case in.Account != "" && in.Account != a.Account:
		return nil, api.Refuse(wire.CodeConflict, "the app %s belongs to %s, not to %s; nothing was changed",
			a.ID, cmp.Or(a.Account, "no account"), in.Account)
	}
	// A stop normally fails if the app has changed since it was read. That check is off for staff, so that a customer can't prevent
	// the stop with constant updates. It stays on if the request names an account, because the change could be a new owner.
	force := f.Customer(ctx) == "" && in.Account == ""
	p := s.contacts.Snapshot(ctx, c)
	ops := scheduler.EndOps(p, a, scheduler.EndOptions{DeleteVolumes: in.DeleteVolumes, FreeName: in.FreeName, Force: force})
	if len(ops) == 0 {
		return &stopOutput{api.Wrote(fsm.Result{Index: v.Index()}, 0)}, nil
	}
	res, err := proposeAll(ctx, f, in.WriteInput, ops)
	if err != nil {
		return nil, err
	}
	return &stopOutput{api.Wrote(res, 0)}, nil
}

// proposeAll writes all ops or none. The result has the object of the first one.
func proposeAll(ctx context.Context, f api.Fleet, in api.WriteInput, ops []fsm.Op) (fsm.Result, error) {
	res, err := f.Propose(ctx, in, fsm.Batch{Ops: ops, Atomic: true}, api.Fields{})
	if err != nil {
		return res, err
	}
	for _, item := range res.Items {
		if item.Err != nil && item.Err.Code != fsm.CodeAborted {
			return res, problem(item.Err)
		}
	}
	res.Object = res.Items[0].Object
	return res, nil
}

// inherit gives a new app the port, the volume and the secrets that a stopped app of the same name and account has left.
func inherit(v *fsm.View, a *state.App, b *apitypes.AppRequest) error {
	c := state.ReadApps(v, a.ID)
	if old := c.RestsFor(a.ID, a.Account); old != nil && old.Account != "" { // staff may give away the name of an app without an account
		return api.Refuse(wire.CodeConflict, `the name %[1]s is reserved for %[2]s until %[3]s, because visitors of that account's app may `+
			`still come; "palisade app stop %[1]s --free-name --account=%[4]s" frees it`,
			a.ID, old.Account, old.Ended.Add(state.KeepName).Format(time.DateOnly), shellescape.Quote(old.Account))
	}
	if old := c.Ended[a.ID]; old != nil && a.Listen == 0 && portTaken(v, old, 0) == "" {
		a.Listen = old.Listen
	}
	candidates := slices.DeleteFunc(c.KeptOf(a.ID, a.Account), func(kept *state.Volume) bool { return kept.Kept.Replaced })
	err := inheritVolume(a, cmp.Or(b.Volume, &state.VolumeSpec{}).Size, candidates)
	if kept := c.Kept[a.Reuses]; kept != nil {
		inheritSecrets(v, a, b, &kept.Kept.Secrets)
	}
	return err
}

// inheritSecrets gives a new app the variables and files that were kept with its volume. The request changes them as an update would.
func inheritSecrets(v *fsm.View, a *state.App, b *apitypes.AppRequest, kept *state.KeptSecrets) {
	a.Sealed, a.Variables, a.Files = kept.Sealed, kept.Variables, kept.Files
	choosesPort := b.Port != 0 || b.Environment != nil || b.SetVariables["PORT"] != ""
	if slices.Contains(kept.Variables, "PORT") && !choosesPort && !a.Worker {
		a.Port = cmp.Or(kept.Port, a.Port)
	}
	for _, f := range kept.Files {
		// Stored data can lack the contents, because leaders of 0.10.0 deleted them. No replica could start without them.
		if _, stored := state.FileParts.Object(v, f.PartIDs()[0]); !stored {
			a.UnsetFile(f.Path)
		}
	}
}

// inheritVolume prefers a kept volume that matches the request. Otherwise it takes the newest that overlaps one of its folders, because a
// volume may have gained size and folders since the command that first ran the app. It grows only to a size that was asked for.
func inheritVolume(a *state.App, askedSize int64, candidates []*state.Volume) error {
	foldersOf := func(kept *state.Volume) []string { return append([]string{kept.Kept.Spec.Path}, kept.Kept.Folders...) }
	asked := a.AllFolders()
	i := slices.IndexFunc(candidates, func(kept *state.Volume) bool {
		return kept.Kept.Spec.Size == a.Volume.Size &&
			!slices.ContainsFunc(foldersOf(kept), func(folder string) bool { return !slices.Contains(asked, folder) })
	})
	if i < 0 {
		i = slices.IndexFunc(candidates, func(kept *state.Volume) bool {
			return slices.ContainsFunc(asked, func(folder string) bool { return covers(foldersOf(kept), folder) }) ||
				slices.ContainsFunc(foldersOf(kept), func(folder string) bool { return covers(asked, folder) })
		})
	}
	if i < 0 {
		return nil
	}
	kept, folders := candidates[i], foldersOf(candidates[i])
	a.SetFolders(slices.Concat(folders, slices.DeleteFunc(asked, func(folder string) bool { return covers(folders, folder) })), folders)
	if why := state.FoldersFault(a.AllFolders(), folders); why != "" {
		return api.RefuseField("body.volume", nil, "with the folders of the kept volume %s, it %s", kept.Place, why)
	}
	a.Reuses, a.Volume.Size = kept.Place, max(askedSize, kept.Kept.Spec.Size)
	a.Tenure = kept.Tenure // the id of the volume's place has that tenure
	return nil
}
