package image_test

import (
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"os"
	"slices"
	"testing"

	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

func TestAWhiteoutHidesOnlyWhatLowerLayersHave(t *testing.T) {
	testenv.NeedRoot(t)
	dir, err := unpack(t,
		[]file{{name: "www/old"}, {name: "www/css/old"}, {name: "again"}, {name: "gone"}},
		[]file{{name: "www/css/new"}, {name: "www/.wh..wh..opq"}, {name: "again"}, {name: ".wh.again"}, {name: ".wh.gone"}})
	if err != nil {
		t.Fatal(err)
	}
	var left []string
	err = fs.WalkDir(os.DirFS(dir), ".", func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			left = append(left, path)
		}
		return err
	})
	if err != nil || !slices.Equal(left, []string{"again", "www/css/new"}) {
		t.Errorf("the files are %q, %v", left, err)
	}
}

// TestEachLayerHasItsOwnCompression: containerd saves layers as it has them, those of a registry compressed and its own ones not.
func TestEachLayerHasItsOwnCompression(t *testing.T) {
	own, pulled := pack(t, file{name: "a", content: "a"}), pack(t, file{name: "b", content: string(make([]byte, 10_000))})
	config := fmt.Sprintf(`{"architecture":"amd64","os":"linux","config":{"Cmd":["/a"],"Env":["PORT=3000"]},
		"rootfs":{"type":"layers","diff_ids":["sha256:%x","sha256:%x"]}}`, sha256.Sum256(own), sha256.Sum256(pulled))
	archive := pack(t, file{name: "manifest.json", content: `[{"Config":"config","Layers":["1","2"]}]`}, file{name: "config", content: config},
		file{name: "1", content: string(own)}, file{name: "2", content: string(zip(t, pulled))})
	_, c, err := image.Store(t.Context(), write(t, archive), io.Discard, options(t))
	if err != nil || c.Unpacked != 4*4096 || c.Port() != 3000 {
		t.Errorf("the image takes %d bytes and has the port %d: %v", c.Unpacked, c.Port(), err)
	}
}
