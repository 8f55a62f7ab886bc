package main

import (
	"archive/tar"
	"cmp"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/palisade/palisade/agent/kit/feature"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/fsm"
	"github.com/palisade/palisade/httpapi"
	"github.com/palisade/palisade/httpapi/api"
	"github.com/palisade/palisade/httpapi/apitest"
	"github.com/palisade/palisade/httpapi/login"
	"github.com/palisade/palisade/internal/testutil/featuretest"
)

const walkHostKey = "the-key-of-the-app-host"

// writeWalk has the API of all features on a real state machine. No loops run, so every record comes from a request.
type writeWalk struct {
	*apitest.Fleet
	t         *testing.T
	handler   http.Handler
	answers   map[string]fsm.Answerer
	variables map[string]string
	sent      []string // method and path of each request
	response  string   // headers and body of the last one
}

func newWriteWalk(t *testing.T) *writeWalk {
	w := &writeWalk{Fleet: apitest.NewUpgraded(t, fsm.Format-1), t: t, answers: map[string]fsm.Answerer{}, variables: map[string]string{
		"image": imageArchive(t), "volume": volumeArchive(t), "now": time.Now().UTC().Format(time.RFC3339),
		"host_hash": fmt.Sprintf("%x", sha256.Sum256([]byte(walkHostKey))),
	}}
	w.Admit("n2")
	w.RunVM("vm-1", "web", "n1", "198.51.100.7")
	w.Apply(fsm.ObserveVM{ID: "vm-2", Node: "n1", Phase: fsm.PhaseStopped, Epoch: 1, NICs: []fsm.NIC{{MAC: apitest.MAC("vm-2")}}})
	o := api.Options{Backend: w, VMDetails: map[string]*api.VMDetail{}}
	screens := []func(fsm.Op) (fsm.Op, *fsm.Error, error){func(op fsm.Op) (fsm.Op, *fsm.Error, error) {
		return login.ScreenCodes(w.View(), plainSecrets{}, time.Now(), op)
	}}
	for _, f := range features() {
		p := f.New(featuretest.Node(w, feature.Node{DataDir: t.TempDir(), Secrets: plainSecrets{}}))
		o.Routes = append(o.Routes, p.Routes...)
		if f.Name == "report" || f.Name == "customer" { // the answers of other features need a kernel or an outside server
			maps.Copy(w.answers, p.Answers)
		}
		if f.Name == "billing" {
			o.VMDetails[f.Name] = p.VMDetail
		}
		if feature.Find[feature.Hosting](p.Extras).Callers != nil {
			o.Callers = append(o.Callers, feature.Find[feature.Hosting](p.Extras).Callers)
		}
		if p.Screen != nil {
			screens = append(screens, p.Screen)
		}
	}
	w.Screen = func(op fsm.Op) (fsm.Op, *fsm.Error, error) {
		for _, screen := range screens {
			if instead, refused, err := screen(op); instead != nil || refused != nil || err != nil {
				return instead, refused, err
			}
		}
		return nil, nil, nil
	}
	s, err := httpapi.New(o)
	if err != nil {
		t.Fatal(err)
	}
	w.handler = s.Handler()
	return w
}

// Ask adds the answers of features to the report of a scripted node.
func (w *writeWalk) Ask(ctx context.Context, node string, q fsm.Query) (fsm.Report, error) {
	var answers map[string]fsm.Answerer
	w.Set(func() { answers = maps.Clone(w.answers) })
	report, err := w.Fleet.Ask(ctx, node, q)
	report.Answers = featuretest.Answer(ctx, answers, q).Answers
	return report, err
}

func (w *writeWalk) reply(topic, body string) {
	w.Set(func() { w.answers[topic] = func(context.Context, []byte) ([]byte, error) { return []byte(body), nil } })
}

func (w *writeWalk) variable(name string) string {
	if name == "code" {
		secret, _ := login.ParseCodeText(w.variables["secret"]) // with a wrong one, the request is refused
		return login.CodeAt(secret, uint64(time.Now().Unix()/30))
	}
	return w.variables[name]
}

type walkRequest struct{ caller, method, path, body string }

// actor returns the beginning of the caller's name in the audit log.
func (r walkRequest) actor() string {
	return map[string]string{"admin": "token:root", "ann": "user:ann", "host": "host:", "invited": "host:"}[r.caller]
}

func (w *writeWalk) send(q walkRequest) (status int) {
	r := httptest.NewRequestWithContext(w.t.Context(), q.method, "https://n1"+q.path, strings.NewReader(q.body))
	r.Header.Set("Content-Type", "text/plain")
	if strings.HasPrefix(cmp.Or(q.body, "{"), "{") {
		r.Header.Set("Content-Type", "application/json")
	}
	if q.method == http.MethodPatch || q.path == "/v1/settings" {
		r.Header.Set("If-Match", w.variables["etag"])
	}
	if q.caller == "ann" {
		r.Header.Set("Cookie", w.variables["cookie"])
		r.Header.Set("Palisade-CSRF", "1")
	} else {
		invitation, _ := hostapi.ParseToken(w.variables["invitation"]) // empty until a host is invited
		keys := map[string]string{"admin": apitest.Tokens()["root"], "host": walkHostKey, "invited": invitation.Secret}
		r.Header.Set("Authorization", "Bearer "+keys[q.caller])
	}
	res := httptest.NewRecorder()
	w.handler.ServeHTTP(res, r)
	w.response = fmt.Sprint(res.Header()["Set-Cookie"], " etag=", res.Header().Get("ETag"), " ", res.Body)
	return res.Code
}

// plainSecrets stands in for the seal key.
type plainSecrets struct{}

func (plainSecrets) Seal(_, _ string, secret []byte) ([]byte, error) {
	return slices.Clone(secret), nil
}
func (plainSecrets) Open(_, _ string, sealed []byte) ([]byte, error) {
	return slices.Clone(sealed), nil
}

// imageArchive returns a minimal container image in the format of docker save.
func imageArchive(t *testing.T) string {
	pack := func(files fstest.MapFS) string {
		var b strings.Builder
		w := tar.NewWriter(&b)
		if err := cmp.Or(w.AddFS(files), w.Close()); err != nil {
			t.Fatal(err)
		}
		return b.String()
	}
	layer := []byte(pack(fstest.MapFS{"serve": {Mode: 0o755}}))
	config := fmt.Appendf(nil, `{"architecture":"amd64","os":"linux","config":{"Cmd":["/serve"],"ExposedPorts":{"80/tcp":{}}},`+
		`"rootfs":{"type":"layers","diff_ids":["sha256:%x"]}}`, sha256.Sum256(layer))
	return pack(fstest.MapFS{"layer.tar": {Data: layer}, "config.json": {Data: config},
		"manifest.json": {Data: []byte(`[{"Config":"config.json","RepoTags":["shop:latest"],"Layers":["layer.tar"]}]`)}})
}

// volumeArchive returns the copy of an empty volume.
func volumeArchive(t *testing.T) string {
	var b strings.Builder
	w := gzip.NewWriter(&b)
	files := tar.NewWriter(w)
	if err := errors.Join(files.WriteHeader(&tar.Header{Name: "./", Typeflag: tar.TypeDir}), files.Close(), w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.String()
}
