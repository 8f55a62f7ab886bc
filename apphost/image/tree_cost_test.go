package image_test

import (
	"bytes"
	"fmt"
	"runtime"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/palisade/palisade/apphost/image"
)

func TestATreeTakesLittleMemoryForEachFile(t *testing.T) {
	files := make([]file, 2000)
	for i := range files {
		files[i].name = fmt.Sprintf("var/www/html/plugins/%d/file-%d.php", i/20, i)
	}
	var stored bytes.Buffer
	archive := write(t, docker(t, map[name.Tag]v1.Image{tag(t, "shop:1"): build(t, "amd64", files)}))
	if _, _, err := image.Store(t.Context(), archive, &stored, options(t)); err != nil {
		t.Fatal(err)
	}
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := image.ReadTree(t.Context(), &stored)
	runtime.ReadMemStats(&after)
	if each := int(after.TotalAlloc-before.TotalAlloc) / len(files); err != nil || each > 24<<10 {
		t.Errorf("each file allocates %d bytes (%v)", each, err)
	}
}
