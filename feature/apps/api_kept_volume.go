package apps

import (
	"context"
	"net/http"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/feature/apps/internal/state"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
)

// keptPath is the route of kept volumes.
const keptPath = "/v1/app-volumes"

// keptVolumeList is the body of GET /v1/app-volumes.
type keptVolumeList struct {
	Items []keptVolumeStatus `json:"items" nullable:"false" doc:"The newest first"`
}

// keptVolumeStatus is a volume that no app uses.
type keptVolumeStatus struct {
	ID       string    `json:"id"`
	App      string    `json:"app"`
	Account  string    `json:"account,omitempty"`
	Path     string    `json:"path"`
	Size     int64     `json:"size" doc:"Bytes"`
	Since    time.Time `json:"since"`
	Until    time.Time `json:"until,omitzero" doc:"When it is deleted; missing until its host is heard from"`
	Replaced bool      `json:"replaced,omitempty" doc:"Its host was lost, and the app has gone on with an archive. Otherwise the app was stopped"`
	Saved    bool      `json:"saved,omitempty" doc:"A node has a copy"`
	Fault    string    `json:"fault,omitempty" doc:"Why the last save has failed"`
	AtRisk   bool      `json:"at_risk,omitempty" doc:"The upgrade is not final, and a node with the earlier version would delete it"`
}

func keptStatus(c *state.Catalog, v *state.Volume) keptVolumeStatus {
	k := v.Kept
	return keptVolumeStatus{
		ID: v.Place, App: k.App, Account: k.Account, Path: k.Spec.Path, Size: k.Spec.Size, Since: k.Since, Until: k.Until,
		Replaced: k.Replaced, Saved: v.Saved.Digest != "", Fault: v.Last.Fault, AtRisk: !c.KeepsVolumes,
	}
}

func (s *service) listKept(ctx context.Context, f httpapi.Fleet, _ *struct{}) (*feature.Output[keptVolumeList], error) {
	out := keptVolumeList{Items: []keptVolumeStatus{}}
	c := state.ReadAll(f.View())
	for _, v := range c.Kept {
		if mayUse(ctx, f, v.Kept.Account) {
			out.Items = append(out.Items, keptStatus(c, v))
		}
	}
	slices.SortFunc(out.Items, func(x, y keptVolumeStatus) int { return y.Since.Compare(x.Since) })
	return &feature.Output[keptVolumeList]{Body: out}, nil
}

type keptInput struct {
	ID string `path:"id" maxLength:"64"`
}

// existingKept returns a kept volume that the caller may use.
func (s *service) existingKept(ctx context.Context, f httpapi.Fleet, id string) (*state.Catalog, *state.Volume, error) {
	view, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, nil, err
	}
	c := state.ReadAll(view)
	if v := c.Kept[id]; v != nil && mayUse(ctx, f, v.Kept.Account) {
		return c, v, nil
	}
	return nil, nil, httpapi.Refuse(wire.CodeNotFound, "there is no kept volume %s", httpapi.Echo(id))
}

func (s *service) saveKept(ctx context.Context, f httpapi.Fleet, in *keptInput) (*feature.Output[keptVolumeStatus], error) {
	c, v, err := s.existingKept(ctx, f, in.ID)
	if err != nil {
		return nil, err
	}
	if v.Job != nil || v.Saved.Digest != "" {
		return &feature.Output[keptVolumeStatus]{Body: keptStatus(c, v)}, nil
	}
	v.Job, v.Last = &state.VolumeJob{ID: state.NewID("j"), Asked: s.node.Now()}, state.VolumeResult{}
	if customer := f.Customer(ctx); customer != "" {
		done, err := s.admitUpload(f.View(), customer, true)
		if err != nil {
			return nil, err
		}
		defer done()
		if err := s.noteUpload(ctx, f, hostapi.Image{Digest: v.Job.ID, Size: v.Kept.Spec.Size}, true); err != nil {
			return nil, err
		}
	}
	_, err = s.node.Commit(ctx, f.Caller(ctx), v.Put(state.KeptID(v.Place)))
	return &feature.Output[keptVolumeStatus]{Body: keptStatus(c, v)}, problem(err)
}

func (s *service) sendKept(ctx context.Context, f httpapi.Fleet, in *keptInput, w http.ResponseWriter, r *http.Request) error {
	_, v, err := s.existingKept(ctx, f, in.ID)
	if err != nil {
		return err
	}
	if v.Saved.Digest == "" {
		return httpapi.Refuse(wire.CodeNotFound, "the volume %s was not saved yet", v.Place)
	}
	file, err := s.images.open(ctx, v.Saved.Digest)
	if err != nil {
		return httpapi.Refuse(wire.CodeNotFound, "no node that answers has the copy of the volume %s", v.Place)
	}
	defer file.Close()
	w.Header().Set("Content-Type", "application/gzip")
	http.ServeContent(w, r, "", time.Time{}, file)
	return nil
}

func (s *service) removeKept(ctx context.Context, f httpapi.Fleet, in *keptInput) (*noOutput, error) {
	c, v, err := s.existingKept(ctx, f, in.ID)
	if err != nil {
		return nil, err
	}
	_, err = s.node.Commit(ctx, f.Caller(ctx), c.DeleteKept(v)...)
	return &noOutput{}, problem(err)
}
