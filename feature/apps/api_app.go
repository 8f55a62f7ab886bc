package apps

import (
	"cmp"
	"context"
	"errors"
	"io/fs"
	"net/http"
	"runtime"
	"slices"
	"time"

	"github.com/palisade/palisade/feature"
	"github.com/palisade/palisade/feature/apps/hostapi"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/wire"
)

// StoredImage is the answer to an upload.
type StoredImage struct {
	Digest string   `json:"digest" doc:"For PUT /v1/apps/{name}"`
	Size   int64    `json:"size"`
	Arch   string   `json:"arch" doc:"Processor type that it is for"`
	Ports  []uint16 `json:"ports,omitempty" doc:"Ports that the image exposes"`
}

type uploadInput struct {
	Name string `query:"name" maxLength:"255" doc:"The image to take, if the archive has several"`
}

func (s *service) upload(ctx context.Context, _ httpapi.Fleet, in *uploadInput, w http.ResponseWriter, r *http.Request) error {
	stored, config, err := s.images.add(ctx, r.Body, r.ContentLength, in.Name, s.arch())
	switch {
	case errors.Is(err, errFull):
		return httpapi.Refuse(wire.CodeConflict, "%s", err)
	case errors.Is(err, errArchive):
		return httpapi.Refuse(wire.CodeInvalid, "%s", err)
	case err != nil:
		if p := httpapi.BodyFault(err); p != nil {
			return p
		}
		return err
	}
	return write(w, StoredImage{Digest: stored.Digest, Size: stored.Size, Arch: config.Arch, Ports: config.Ports})
}

// arch returns the processor type of most backs, the hosts that run the apps. An uploaded image must be for it.
func (s *service) arch() string {
	count, commonest := map[string]int{}, runtime.GOARCH
	for _, h := range s.keeper.now().hosts {
		if h.Role == back && h.State == ready {
			if count[h.Arch]++; count[h.Arch] > count[commonest] {
				commonest = h.Arch
			}
		}
	}
	return commonest
}

// AppRequest is the body of PUT /v1/apps/{name}. A field that is left out keeps its value; in a new app it gets its default.
type AppRequest struct {
	Image       string            `json:"image,omitempty" doc:"Digest of an image that was uploaded"`
	Account     *string           `json:"account,omitempty" doc:"A block on this account stops the app"`
	Fronts      int               `json:"fronts,omitempty" doc:"On how many fronts visitors reach it; 1 by default"`
	Backs       int               `json:"backs,omitempty" doc:"How many copies run; 1 by default"`
	Port        uint16            `json:"port,omitempty" doc:"Port at which the app listens; by default the first one that the image exposes"`
	Listen      uint16            `json:"listen,omitempty" doc:"Port for visitors; chosen by the fleet by default"`
	Environment map[string]string `json:"environment,omitzero" doc:"Environment variables. They replace all earlier ones, and are stored encrypted"`
	CPU         float64           `json:"cpu,omitempty" doc:"Cores of each copy; 0.5 by default"`
	Memory      int64             `json:"memory,omitempty" doc:"Bytes for each copy; 256 MiB by default"`
	Disk        int64             `json:"disk,omitempty" doc:"Bytes that each copy can write; 1 GiB by default"`
}

type putAppInput struct {
	httpapi.WriteInput
	Name string `path:"name" maxLength:"255"`
	Body AppRequest
}

type putAppOutput struct {
	httpapi.WriteHeaders
	Body AppStatus
}

func (s *service) putApp(ctx context.Context, f httpapi.Fleet, in *putAppInput) (*putAppOutput, error) {
	v, err := f.ReadStrong(ctx)
	if err != nil {
		return nil, err
	}
	if err := checkBuilds(v); err != nil {
		return nil, err
	}
	a, known := App{Fronts: 1, Backs: 1, Limits: hostapi.Limits{CPU: 0.5, Memory: 256 << 20, Disk: 1 << 30, Processes: 256,
		Files: 4096}}, false
	revision := uint64(0)
	if o, ok := v.Object(kindApp, in.Name); ok {
		a, known = feature.ReadObject[App](o)
		revision = o.Revision
	}
	b := &in.Body
	if b.Image == "" && !known {
		return nil, httpapi.Refuse(wire.CodeNotFound, "there is no app %s; a new one needs an image", httpapi.Echo(in.Name))
	}
	if err := s.change(ctx, &a, b); err != nil {
		return nil, err
	}
	if web, _ := feature.GetObject[Web](v, kindWeb, webID); b.Listen == securePort && web.Domain != "" {
		return nil, httpapi.RefuseField("body.listen", b.Listen, "is the port of all host names; choose another one")
	}
	if field, why := a.fault(in.Name); why != "" {
		location := "body." + field
		if field == "name" {
			location = "path.name"
		}
		return nil, httpapi.RefuseField(location, nil, "%s", why)
	}
	res, err := f.Propose(ctx, in.WriteInput, feature.PutObject(kindApp, in.Name, a, revision), nil)
	if err != nil {
		return nil, err
	}
	p := s.present(ctx)
	if p.apps[in.Name] == nil {
		return nil, httpapi.Refuse(wire.CodeConflict, "the app was stopped at the same moment")
	}
	return &putAppOutput{httpapi.Wrote(res, res.Object.Revision), s.status(p, p.apps[in.Name], leaderAnswer{})}, nil
}

// change applies a request to an app.
func (s *service) change(ctx context.Context, a *App, b *AppRequest) error {
	if b.Image != "" {
		a.Failed = nil
	}
	if b.Image != "" && b.Image != a.Image.Digest {
		file, err := s.openImage(ctx, b.Image)
		if errors.Is(err, errNoImage) || errors.Is(err, fs.ErrNotExist) {
			return httpapi.RefuseField("body.image", b.Image, "is not stored; upload it first")
		}
		if err != nil {
			return err
		}
		defer file.Close()
		size, config, err := describe(file)
		if err != nil {
			return err
		}
		a.Image, a.Arch = hostapi.Image{Digest: b.Image, Size: size}, config.Arch
		if a.Port == 0 && len(config.Ports) > 0 {
			a.Port = config.Ports[0]
		}
	}
	if b.Account != nil {
		a.Account = *b.Account
	}
	if b.Environment != nil {
		a.Environment = b.Environment
	}
	a.Fronts, a.Backs = cmp.Or(b.Fronts, a.Fronts), cmp.Or(b.Backs, a.Backs)
	a.Port, a.Listen = cmp.Or(b.Port, a.Port), cmp.Or(b.Listen, a.Listen)
	a.Limits.CPU, a.Limits.Memory, a.Limits.Disk = cmp.Or(b.CPU, a.Limits.CPU), cmp.Or(b.Memory, a.Limits.Memory), cmp.Or(b.Disk,
		a.Limits.Disk)
	return nil
}

type appInput struct {
	Name string `path:"name" maxLength:"255"`
}

type stopInput struct {
	httpapi.WriteInput
	Name string `path:"name" maxLength:"255"`
}

type stopOutput struct{ httpapi.WriteHeaders }

func (s *service) stopApp(ctx context.Context, f httpapi.Fleet, in *stopInput) (*stopOutput, error) {
	res, err := f.Propose(ctx, in.WriteInput, fsm.DeleteObject{Kind: kindApp, ID: in.Name},
		httpapi.Fields{"id": {Location: "path.name", Value: in.Name}})
	if err != nil {
		return nil, err
	}
	return &stopOutput{httpapi.Wrote(res, 0)}, nil
}

type logsInput struct {
	Name   string    `path:"name" maxLength:"255"`
	Since  time.Time `query:"since" doc:"Only lines that were written since this time"`
	Limit  int       `query:"limit" minimum:"1" maximum:"5000" default:"200"`
	Place  string    `query:"place" maxLength:"64" doc:"Only lines of this copy"`
	Cursor string    `query:"cursor" maxLength:"128" doc:"The field next of an answer, to get the lines before those of that answer"`
}

// AppLines is the body of GET /v1/apps/{name}/logs.
type AppLines struct {
	Items []AppLine `json:"items" nullable:"false" doc:"The newest lines, oldest first. They are kept for 7 days"`
	Next  *string   `json:"next" doc:"For the parameter cursor; null if there are no earlier lines"`
}

// AppLine is a line that an app has written.
type AppLine struct {
	Place string    `json:"place" doc:"Id of the copy that wrote it"`
	Time  time.Time `json:"time"`
	Text  string    `json:"text"`
}

func (s *service) showLogs(ctx context.Context, _ httpapi.Fleet, in *logsInput) (*feature.Output[AppLines], error) {
	limit := min(in.Limit, maxLines)
	q := linesQuery{App: in.Name, Since: in.Since, Limit: limit + 1, Place: in.Place} // one more line shows that there are earlier ones
	if in.Cursor != "" {
		if q.Before = parseCursor(in.Cursor); q.Before == nil {
			return nil, httpapi.RefuseField("query.cursor", in.Cursor, "is not a valid cursor: send the field next of an earlier answer")
		}
	}
	var all []line
	if own := s.logs.answer(ctx, q); own != nil {
		all = *own
	}
	for _, lines := range askOthers(ctx, s, askLines, q) {
		all = append(all, slices.DeleteFunc(*lines, func(l line) bool { return !q.matches(l) })...) // earlier versions ignore q.Before
	}
	if _, known := s.node.View().Object(kindApp, in.Name); !known && len(all) == 0 {
		return nil, httpapi.Refuse(wire.CodeNotFound, "there is no app %s", httpapi.Echo(in.Name))
	}
	out := AppLines{Items: []AppLine{}}
	if all = newest(all, q.Limit); len(all) > limit {
		all = all[1:]
		out.Next = new(all[0].cursor())
	}
	for _, l := range all {
		out.Items = append(out.Items, AppLine{Place: l.Place, Time: l.Time, Text: l.Text})
	}
	return &feature.Output[AppLines]{Body: out}, nil
}
