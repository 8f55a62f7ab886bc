package image_test

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-containerregistry/pkg/v1/types"

	"github.com/palisade/palisade/apphost/image"
)

type object = map[string]any

// layoutBuilder writes OCI layouts as plain JSON, so that they can have entries that the library would not write.
type layoutBuilder struct {
	t     *testing.T
	files []file
}

func (b *layoutBuilder) json(v any) string {
	raw, err := json.Marshal(v)
	if err != nil {
		b.t.Fatal(err)
	}
	return string(raw)
}

func (b *layoutBuilder) blob(kind types.MediaType, content string) object {
	d := object{"mediaType": kind, "size": len(content), "digest": fmt.Sprintf("sha256:%x", sha256.Sum256([]byte(content)))}
	b.files = append(b.files, file{name: blobPath(d), content: content})
	return d
}

func blobPath(d object) string {
	return "blobs/" + strings.ReplaceAll(fmt.Sprint(d["digest"]), ":", "/")
}

func (b *layoutBuilder) layer() object {
	return b.blob(types.OCIUncompressedLayer, string(pack(b.t, file{name: "app"})))
}

func platformObject(platform string) object {
	parts := strings.Split(platform+"/", "/")
	return object{"os": parts[0], "architecture": parts[1], "variant": parts[2]}
}

// config returns a config whose command is its platform, so that a test sees which image was chosen.
func (b *layoutBuilder) config(platform string) object {
	c := platformObject(platform)
	c["config"], c["rootfs"] = object{"Cmd": []string{platform}}, object{"type": "layers", "diff_ids": []any{b.layer()["digest"]}}
	return b.blob(types.OCIConfigJSON, b.json(c))
}

func (b *layoutBuilder) manifest(config, layer object) object {
	return b.blob(types.OCIManifestSchema1, b.json(object{"schemaVersion": 2, "config": config, "layers": []object{layer}}))
}

func (b *layoutBuilder) image(platform string) object {
	return withField(b.manifest(b.config(platform), b.layer()), "platform", platformObject(platform))
}

func (b *layoutBuilder) index(entries ...object) object {
	return b.blob(types.OCIImageIndex, b.json(object{"manifests": entries}))
}

// chosen returns the platform of the image that is taken from an index, or the error.
func (b *layoutBuilder) chosen(entries ...object) string {
	index := file{name: "index.json", content: b.json(object{"manifests": entries})}
	_, c, err := image.Store(b.t.Context(), write(b.t, pack(b.t, append(b.files, index)...)), io.Discard, options(b.t))
	if err != nil {
		return err.Error()
	}
	return c.Args[0]
}

func withField(d object, key string, value any) object {
	d = maps.Clone(d)
	d[key] = value
	return d
}

func withName(name string, d object) object {
	return withField(d, "annotations", object{"io.containerd.image.name": name})
}

func TestUnusableIndexEntriesAreSkipped(t *testing.T) {
	b := &layoutBuilder{t: t}
	good, absent := b.image("linux/amd64"), "sha256:"+strings.Repeat("0", 64)
	for kind, other := range map[string]object{
		"Windows":           b.image("windows/amd64"),
		"newer processors":  b.image("linux/amd64/v3"),
		"unknown variant":   b.image("linux/amd64/zen"),
		"attestation":       b.image("unknown/unknown"),
		"no platform":       withField(b.image("linux/arm64"), "platform", nil),
		"signature":         withName("shop:sig", b.manifest(b.config("/"), b.blob("application/json", "{}"))),
		"artifact":          b.manifest(b.blob("application/vnd.oci.empty.v1+json", "{}"), b.layer()),
		"unknown type":      b.blob("application/xml", "<a/>"),
		"unknown digest":    withField(good, "digest", "blake3:00"),
		"missing manifest":  withField(good, "digest", absent),
		"missing layer":     b.manifest(b.config("linux/amd64/v1"), withField(b.layer(), "digest", absent)),
		"foreign index":     b.index(b.image("linux/s390x")),
		"other compression": b.manifest(b.config("linux/amd64"), b.blob(types.OCILayer, string(zip(t, pack(t, file{name: "app"}))))),
	} {
		for _, entries := range [][]object{{other, good}, {withName("shop", b.index(good, other))}} {
			if got := b.chosen(entries...); got != "linux/amd64" {
				t.Errorf("%s: %s", kind, got)
			}
		}
	}
}

func TestIndexesWithoutAnObviousImage(t *testing.T) {
	b := &layoutBuilder{t: t}
	good := b.image("linux/amd64")
	for want, entries := range map[string][]object{
		"linux/amd64/v2":                   {b.image("linux/amd64/v3"), b.image("linux/amd64/v2")},
		"for windows; app hosts run Linux": {b.image("windows/amd64"), b.image("windows/arm64")},
		"for arm64 processors":             {b.image("windows/amd64"), b.image("linux/arm64")},
		"name the one to run: blog":        {withName("shop", good), withName("blog", b.image("linux/amd64/v3"))},
		"name the one to run: mail":        {withName("shop", good), withName("mail", b.index(b.image("linux/arm64")))},
		"several builds":                   {withName("shop", b.index(good, b.image("linux/amd64/v1")))},
		"is damaged":                       {withField(good, "digest", "sha256:0")},
		"too many entries":                 slices.Repeat([]object{b.index(slices.Repeat([]object{b.index()}, 20)...)}, 20),
	} {
		if got := b.chosen(entries...); !strings.Contains(got, want) {
			t.Errorf("%s; want %s", got, want)
		}
	}
}

func TestTheIndexOverridesAnUnsuitableDockerManifest(t *testing.T) {
	for _, platform := range []string{"windows/amd64", "linux/amd64/v3"} {
		b := &layoutBuilder{t: t}
		manifest := b.json([]object{{"Config": blobPath(b.config(platform)), "Layers": []string{blobPath(b.layer())}}})
		b.files = append(b.files, file{name: "manifest.json", content: manifest})
		if got := b.chosen(b.image(platform), b.image("linux/amd64")); got != "linux/amd64" {
			t.Errorf("%s: %s", platform, got)
		}
	}
}
