package apps

import (
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/palisade/palisade/feature/apps/internal/apitypes"
	"github.com/palisade/palisade/feature/apps/internal/state"
)

// codeFolders have a file "code" in each testImage: a folder, another one, and the parent of the first.
var codeFolders = []string{"/srv/db/data", "/other", "/srv/db"}

type testImage struct{ digest, declares, code string }

// sequence is an app that goes through some images, and then back to the one before.
type sequence struct {
	name    string
	images  []testImage
	choice  string // what its customer answers to a refusal
	chosen  bool
	answer  apitypes.AppStatus // to the last change
	served  string             // the code in the volume after the step before
	copies  int
	written []string
}

func TestSlowEverySequenceOfUpdatesKeepsTheDataAndHidesNoCode(t *testing.T) {
	inMemory(t)
	for _, choice := range []string{state.ImageFilesCopy, state.ImageFilesKeep} {
		h := newVolumeHost(t, newBed(t))
		var images []testImage
		for _, code := range []string{"1", "2"} {
			for _, folder := range append([]string{""}, codeFolders...) {
				var files []string
				for _, dir := range codeFolders {
					files = append(files, dir+"/code", code, dir+"/conf", "default")
				}
				images = append(images, testImage{h.upload(folder, files...), folder, code})
			}
		}
		var all []*sequence
		for _, first := range []testImage{images[0], images[1], images[3]} { // to begin with /other is the same as with /srv/db/data
			for _, second := range images {
				for _, third := range images {
					all = append(all, &sequence{name: fmt.Sprint("app-", len(all)), images: []testImage{first, second, third, second}, choice: choice})
				}
			}
		}
		for batch := range slices.Chunk(all, 12) { // a request costs more with each app on the host
			play(h, batch)
		}
	}
}

// play takes some sequences through their steps together, and deletes their apps.
func play(h *volumeHost, all []*sequence) {
	for step := range all[0].images {
		for _, s := range all {
			s.change(h, step)
		}
		h.settle()
		for _, s := range all {
			s.verify(h, step)
		}
	}
	for _, s := range all {
		call[any](h.b, "DELETE", "/v1/apps/"+s.name+"?delete_volumes=true&free_name=true", nil, 204)
	}
}

func (s *sequence) String() string {
	var steps []string
	for _, i := range s.images {
		steps = append(steps, fmt.Sprintf("code %s with VOLUME %q", i.code, i.declares))
	}
	return strings.Join(steps, ", ") + "; " + s.choice
}

// change sends the request of a step, and repeats it with the customer's choice if it is refused for the lack of one.
func (s *sequence) change(h *volumeHost, step int) {
	next, path := s.images[step], "/v1/apps/"+s.name
	send := func(choice string) (int, []byte) {
		var body any = apitypes.AppRollback{ImageFiles: choice}
		method, to := "POST", path+"/rollback"
		if step < len(s.images)-1 || next == s.images[step-1] {
			r := apitypes.AppRequest{Image: next.digest, CPU: 0.01, Memory: 6 << 20, Disk: 1 << 20, ImageFiles: choice}
			if next.declares != "" {
				r.Volume = &state.VolumeSpec{Size: 16 << 20}
			}
			method, to, body = "PUT", path, r
		}
		w := h.b.request(method, to, body)
		return w.Code, w.Body.Bytes()
	}
	status, answer := send("")
	codeChanges := slices.ContainsFunc(s.images[:step+1], func(i testImage) bool { return i.code != "1" })
	if status != http.StatusOK && !s.chosen && codeChanges && strings.Contains(string(answer), "body.image_files") {
		s.chosen = true
		status, answer = send(s.choice)
	}
	s.answer = apitypes.AppStatus{}
	if err := json.Unmarshal(answer, &s.answer); err != nil || status != http.StatusOK {
		h.t.Fatalf("%s: step %d gets %d: %s", s, step, status, answer)
	}
}

// verify checks what the app reads after a step, and lets it write to the folder that its image declares.
func (s *sequence) verify(h *volumeHost, step int) {
	r, now := h.replicaOf(s.name), s.images[step]
	for _, path := range s.written {
		if got := r.read(path); got != "mine" {
			h.t.Errorf("%s: after step %d, %s has %q", s, step, path, got)
		}
	}
	stale, inVolume := false, ""
	for _, folder := range codeFolders {
		code := r.read(folder + "/code")
		stale = stale || code != now.code
		if r.inVolume(folder+"/code") != "" {
			inVolume = code
		}
	}
	warned := hasWarning(&s.answer, apitypes.WarnFilesHidden)
	if stale != warned || warned && (!s.chosen || s.choice != state.ImageFilesKeep) {
		h.t.Errorf("%s: after step %d, old code is served: %t; the warnings are %v", s, step, stale, s.answer.Warnings)
	}
	if replaced := s.served != "" && s.served != inVolume; replaced && s.choice == state.ImageFilesCopy && r.copies == s.copies {
		h.t.Errorf("%s: step %d has replaced files without a copy of the volume", s, step)
	}
	s.served, s.copies = inVolume, r.copies
	if now.declares != "" {
		for _, path := range []string{fmt.Sprint(now.declares, "/upload-", step), now.declares + "/conf"} {
			h.write(s.name, path, "mine")
			s.written = append(s.written, path)
		}
	}
}

func hasWarning(a *apitypes.AppStatus, code string) bool {
	return slices.ContainsFunc(a.Warnings, func(w apitypes.AppWarning) bool { return w.Code == code })
}
