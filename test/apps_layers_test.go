package test

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/palisade/palisade/deploy/fleet"
)

// traffic returns the bytes that the workstation has exchanged with its registries, and those that it has sent to the fleet.
func (w *workstation) traffic() (pulled, sent int) {
	for line := range strings.Lines(w.inside(w.t, fleet.Outside, "cat", "/proc/net/dev")) {
		if device, counters, found := strings.Cut(line, ":"); found {
			n, err := strconv.Atoi(strings.Fields(counters)[8])
			w.check(err)
			if strings.TrimSpace(device) == "lo" {
				pulled += n
			} else {
				sent = max(sent, n) // a bridge and its port count the same packets
			}
		}
	}
	return pulled, sent
}

// changeOneLine updates an app whose image has a layer of this size, from a registry and from a file, and counts the bytes on the wire.
func (w *workstation) changeOneLine(size int) {
	noise := make([]byte, size)
	_, _ = rand.Read(noise) // it never fails
	base := imageInArchive(w.t, busyboxImage(w.t, "big", "", map[string][]byte{"noise": noise}))
	version := func(line string) v1.Image {
		file := filepath.Join(w.t.TempDir(), "line.tar")
		w.check(fleet.WriteImage(file, "line", []string{"line"}, map[string][]byte{"line": []byte(line)}))
		layers, err := imageInArchive(w.t, file).Layers()
		w.check(err)
		image, err := mutate.AppendLayers(base, layers...)
		w.check(err)
		return image
	}
	run := func(source string, whole bool) (digest string) {
		pulledBefore, sentBefore := w.traffic()
		w.must("app", "run", source, "--wait", "0")
		pulled, sent := w.traffic()
		pulled, sent = pulled-pulledBefore, sent-sentBefore
		w.t.Logf("%s: %d bytes pulled, %d sent", filepath.Base(source), pulled, sent)
		if whole != (pulled+sent > 1e6) {
			w.t.Errorf("the whole image should have been transferred: %v", whole)
		}
		var app struct{ Image string }
		w.api(w.t, "GET", "/v1/apps/big", nil, &app)
		return app.Image
	}
	first, file := version("one"), filepath.Join(w.dir, "big.tar")
	w.push("big:1", first)
	w.push("big:2", version("two"))
	w.check(tarball.WriteToFile(file, name.MustParseReference("big:1"), first))
	one, two := run(passwordRegistry+"/big:1", true), run(passwordRegistry+"/big:2", false)
	if run(file, false) != one || one == two {
		w.t.Error("an image that the node has put together differs from the one that was sent whole")
	}
	stored := filepath.Join(w.Nodes()[0].Dir, "data/apps/images", strings.TrimPrefix(one, "sha256:"))
	w.check(os.Truncate(stored, int64(size/2)))
	if run(passwordRegistry+"/big:2", true) != two {
		w.t.Error("a damaged image has got into the next one")
	}
}

func TestReleaseOneChangedLineInALargeImage(t *testing.T) { newWorkstation(t).changeOneLine(77e6) }
