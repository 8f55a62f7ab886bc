// Package registry pulls container images for the command-line program, with the user's own Docker or Podman login. The agent must not
// use it: customers choose the address.
package registry

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/remote/transport"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/palisade/palisade/internal/util/text"
)

// Reference names an image in a registry.
type Reference struct{ name name.Reference }

// Parse reads a reference as Docker does, but requires a tag or a digest.
func Parse(typed string) (r Reference, ok bool) {
	parsed, err := name.ParseReference(typed, name.WithDefaultTag(""))
	return Reference{parsed}, err == nil && parsed.Identifier() != ""
}

// Base returns the last part of the repository's name, such as "wordpress".
func (r Reference) Base() string { return path.Base(r.name.Context().RepositoryStr()) }

// Image is an image whose layers are still in the registry.
type Image struct {
	Source  string // the full reference, with the digest that "docker pull" prints
	Size    int64  // bytes that WriteArchive writes
	HasPort bool   // it exposes a port, or has the variable PORT
	Partial bool   // WriteArchive leaves known layers empty

	reference Reference
	remote    v1.Image
}

// Resolve finds the image for Linux on a processor type. ctx also applies to WriteArchive, which does not pull the known layers.
// Those are given by the digests of their uncompressed content.
func (r Reference) Resolve(ctx context.Context, arch string, known []string) (_ *Image, err error) {
	defer func() { err = r.explain(err) }()
	const patience = time.Minute
	base := &http.Transport{Proxy: http.ProxyFromEnvironment, TLSHandshakeTimeout: patience, ResponseHeaderTimeout: patience}
	base.Protocols = new(http.Protocols)
	base.Protocols.SetHTTP1(true) // with HTTP/2, a retry would use the stalled connection again
	found, err := remote.Get(r.name, remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain),
		remote.WithTransport(requireTLS{resumingTransport{base}, r.name.Context().RegistryStr()}), remote.WithUserAgent("palisade"))
	if err != nil {
		return nil, err
	}
	image, err := imageFor(found, arch)
	if err != nil {
		return nil, err
	}
	config, err := image.ConfigFile()
	if err != nil {
		return nil, err
	}
	if platform := config.Platform(); platform != nil && !runsOn(platform, arch) {
		return nil, fmt.Errorf("it is for %s, and the hosts need linux/%s", platform, arch)
	}
	size, err := tarball.CalculateSize(map[name.Reference]v1.Image{r.name: image})
	if err != nil {
		return nil, err
	}
	pulled, skipped, err := withoutLayers(image, known)
	if err != nil {
		return nil, err
	}
	tagged, _, _ := strings.Cut(r.name.Name(), "@")
	setsPort := slices.ContainsFunc(config.Config.Env, func(v string) bool { return strings.HasPrefix(v, "PORT=") })
	return &Image{
		Source: tagged + "@" + found.Digest.String(), Size: size - skipped, HasPort: setsPort || len(config.Config.ExposedPorts) > 0,
		Partial: skipped > 0, reference: r, remote: pulled,
	}, nil
}

func runsOn(p *v1.Platform, arch string) bool { return p.OS == "linux" && p.Architecture == arch }

// imageFor chooses the lowest variant from an index, because an app may move to any host. The library would take the first one.
func imageFor(found *remote.Descriptor, arch string) (v1.Image, error) {
	if !found.MediaType.IsIndex() {
		return found.Image()
	}
	index, err := found.ImageIndex()
	if err != nil {
		return nil, err
	}
	manifest, err := index.IndexManifest()
	if err != nil {
		return nil, err
	}
	if len(manifest.Manifests) == 1 { // its platform may be only in its config
		return index.Image(manifest.Manifests[0].Digest)
	}
	usable := slices.DeleteFunc(slices.Clone(manifest.Manifests), func(d v1.Descriptor) bool {
		return d.Platform == nil || !runsOn(d.Platform, arch)
	})
	if len(usable) == 0 {
		return nil, fmt.Errorf("it is only for other platforms, and the hosts need linux/%s", arch)
	}
	lowest := slices.MinFunc(usable, func(a, b v1.Descriptor) int { return strings.Compare(a.Platform.Variant, b.Platform.Variant) })
	return index.Image(lowest.Digest)
}

// WriteArchive downloads the layers, checks their digests, and writes them as "docker save" would, but still compressed.
func (i *Image) WriteArchive(w io.Writer) error {
	return i.reference.explain(tarball.Write(i.reference.name, i.remote, w))
}

// explain adds the reference and advice to an error, which may be nil. It does not wrap the error: a registry's text must be cleaned,
// and its network errors must not pass for those of the fleet.
func (r Reference) explain(err error) error {
	if err == nil || errors.Is(err, context.Canceled) {
		return err
	}
	reason := text.OneLine(err.Error(), 500)
	if refused, ok := errors.AsType[*transport.Error](err); ok {
		switch refused.StatusCode {
		case http.StatusUnauthorized, http.StatusForbidden:
			reason = fmt.Sprintf(`access is denied; check the name, or run "docker login %s" (%s)`, r.name.Context().RegistryStr(), reason)
		case http.StatusNotFound:
			reason = "the registry does not have it; check the name and the tag (" + reason + ")"
		}
	}
	return fmt.Errorf("pull %s: %s", r.name.Name(), reason)
}

// requireTLS allows plain HTTP only to a registry on this machine, as Docker does. The library would also send the user's password
// unencrypted to any private address.
type requireTLS struct {
	http.RoundTripper

	registry string
}

func (t requireTLS) RoundTrip(r *http.Request) (*http.Response, error) {
	address, _ := netip.ParseAddr(r.URL.Hostname()) // a name is not a loopback address
	local := address.IsLoopback() || r.URL.Hostname() == "localhost"
	if r.URL.Scheme == "http" && r.URL.Host == t.registry && !local {
		return nil, errors.New("only a registry on localhost may lack TLS")
	}
	return t.RoundTripper.RoundTrip(r)
}
