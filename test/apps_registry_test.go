package test

import (
	"context"
	"crypto/ecdsa"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"golang.org/x/crypto/bcrypt"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/pki"
	"github.com/palisade/palisade/internal/testutil/testenv"
)

const (
	// The registries are on the loopback of the fleet's outside host, so no node can reach them. Both have the same images.
	passwordRegistry, tokenRegistry = "localhost:5000", "localhost:5001"
	registryUser, registryPassword  = "ann", "s3cret-of-the-registry"
)

// workstation is a customer's machine, with a token for the fleet and two instances of Debian's docker-registry.
type workstation struct {
	*lab

	t     *testing.T
	user  *appsLab
	dir   string
	roots *x509.CertPool
}

// newWorkstation starts a fleet of one node, and the registries.
func newWorkstation(t *testing.T) *workstation {
	t.Helper()
	testenv.NeedPrograms(t, "docker-registry")
	ann := newAppsLab(t)
	w := &workstation{lab: ann.lab, user: ann, t: t, dir: t.TempDir(), roots: x509.NewCertPool()}
	hash, err := bcrypt.GenerateFromPassword([]byte(registryPassword), bcrypt.MinCost)
	w.check(err)
	w.write("htpasswd", append([]byte(registryUser+":"), hash...))
	w.serveTokens(w.certify())
	const secure = ", tls: {certificate: DIR/cert.pem, key: DIR/key.pem}"
	w.startRegistry("127.0.0.1:5000", secure, "htpasswd: {realm: test, path: DIR/htpasswd}")
	w.startRegistry("127.0.0.1:5001", secure,
		"token: {realm: 'https://localhost:5002/', service: test, issuer: test, rootcertbundle: DIR/ca.pem}")
	w.login(registryPassword, passwordRegistry, tokenRegistry)
	return w
}

func (w *workstation) check(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *workstation) write(file string, content []byte) string {
	w.check(os.WriteFile(filepath.Join(w.dir, file), content, 0o600))
	return filepath.Join(w.dir, file)
}

// dial connects from the outside host.
func (w *workstation) dial(ctx context.Context, network, address string) (c net.Conn, _ error) {
	err := fleet.Inside(w.Prefix+"-n0", func() (err error) {
		c, err = new(net.Dialer).DialContext(ctx, network, strings.Replace(address, "localhost", "127.0.0.1", 1))
		return err
	})
	return c, err
}

// certify writes a certificate for localhost, with its key and its authority.
func (w *workstation) certify() ([]byte, *ecdsa.PrivateKey) {
	authority, err := pki.NewAuthority("registry", time.Now())
	w.check(err)
	key, err := pki.NewKey()
	w.check(err)
	request, err := pki.Request(key)
	w.check(err)
	leaf, err := authority.IssueServing(request, pki.ServingTerms{Node: "registry", Names: []string{"localhost"}}, time.Now())
	w.check(err)
	encoded, err := pki.EncodeKey(key)
	w.check(err)
	root := pki.EncodeChain([][]byte{authority.Certificate()})
	w.roots.AppendCertsFromPEM(root)
	w.write("ca.pem", root)
	w.write("cert.pem", pki.EncodeChain([][]byte{leaf}))
	w.write("key.pem", encoded)
	return leaf, key
}

// serveTokens exchanges the password for signed tokens, as Docker Hub's login server does. Debian has no package for that.
func (w *workstation) serveTokens(leaf []byte, key *ecdsa.PrivateKey) {
	encode := func(fields map[string]any) string {
		text, _ := json.Marshal(fields)
		return base64.RawURLEncoding.EncodeToString(text)
	}
	server := &http.Server{Handler: http.HandlerFunc(func(out http.ResponseWriter, request *http.Request) {
		scope := strings.Split(request.FormValue("scope"), ":")
		if user, password, _ := request.BasicAuth(); user != registryUser || password != registryPassword || len(scope) != 3 {
			out.WriteHeader(http.StatusUnauthorized)
			return
		}
		signed := encode(map[string]any{"alg": "ES256", "x5c": [][]byte{leaf}}) + "." + encode(map[string]any{
			"iss": "test", "aud": "test", "exp": time.Now().Add(time.Hour).Unix(),
			"access": []map[string]any{{"type": scope[0], "name": scope[1], "actions": []string{"pull"}}},
		})
		sum := sha256.Sum256([]byte(signed))
		r, s, _ := ecdsa.Sign(rand.Reader, key, sum[:])
		signature := append(r.FillBytes(make([]byte, 32)), s.FillBytes(make([]byte, 32))...)
		fmt.Fprintf(out, `{"token":"%s.%s"}`, signed, base64.RawURLEncoding.EncodeToString(signature))
	})}
	var listener net.Listener
	w.check(fleet.Inside(w.Prefix+"-n0", func() (err error) { listener, err = net.Listen("tcp", "127.0.0.1:5002"); return err }))
	go func() { _ = server.ServeTLS(listener, w.dir+"/cert.pem", w.dir+"/key.pem") }()
	w.t.Cleanup(func() { _ = server.Close() })
}

// startRegistry takes parts of the config, in which DIR stands for the workstation's folder.
func (w *workstation) startRegistry(address, secure, auth string) {
	config := fmt.Sprintf("version: 0.1\nstorage: {filesystem: {rootdirectory: DIR/images}}\nhttp: {addr: '%s'%s}\nauth: {%s}\n",
		address, secure, auth)
	w.background(w.t, fleet.Outside, "docker-registry", "serve", w.write(address+".yml", []byte(strings.ReplaceAll(config, "DIR", w.dir))))
	w.Eventually(w.t, "the registry listens", func() error {
		c, err := w.dial(w.t.Context(), "tcp", address)
		if err != nil {
			return err
		}
		return c.Close()
	})
}

// login writes the file that "docker login" would.
func (w *workstation) login(password string, registries ...string) {
	logins := map[string]any{}
	for _, registry := range registries {
		logins[registry] = map[string][]byte{"auth": []byte(registryUser + ":" + password)}
	}
	config, err := json.Marshal(map[string]any{"auths": logins})
	w.check(err)
	w.write("config.json", config)
}

func (w *workstation) push(tagged string, image remote.Taggable) {
	reference, err := name.ParseReference(passwordRegistry + "/" + tagged)
	w.check(err)
	transport := &http.Transport{DialContext: w.dial, TLSClientConfig: &tls.Config{RootCAs: w.roots}}
	defer transport.CloseIdleConnections()
	w.check(remote.Push(reference, image, remote.WithTransport(transport),
		remote.WithAuth(&authn.Basic{Username: registryUser, Password: registryPassword})))
}

// try runs palisade with the customer's token.
func (w *workstation) try(args ...string) (string, error) {
	c, err := w.Command(w.t.Context(), fleet.Outside, slices.Concat([]string{
		"env", "-i", "DOCKER_CONFIG=" + w.dir, "SSL_CERT_FILE=" + w.dir + "/ca.pem",
	}, w.user.argv(args...))...)
	w.check(err)
	out, err := c.CombinedOutput()
	return string(out), err
}

func (w *workstation) must(args ...string) string {
	w.t.Helper()
	out, err := w.try(args...)
	if err != nil {
		w.t.Fatalf("%q: %v: %s", args, err, out)
	}
	return out
}

func imageInArchive(t *testing.T, archive string) v1.Image {
	t.Helper()
	image, err := tarball.ImageFromPath(archive, nil)
	if err != nil {
		t.Fatal(err)
	}
	return image
}

func TestSlowImagesArePulledFromARegistry(t *testing.T) {
	t.Parallel()
	w := newWorkstation(t)
	base := imageInArchive(t, siteNamed(t, "shop"))
	build := func(arch, variant string, ports map[string]struct{}) mutate.IndexAddendum {
		config, err := base.ConfigFile()
		w.check(err)
		config.Architecture, config.Variant, config.Config.ExposedPorts = arch, variant, ports
		image, err := mutate.ConfigFile(base, config)
		w.check(err)
		w.push("shop:"+arch+variant, image)
		return mutate.IndexAddendum{Add: image, Descriptor: v1.Descriptor{Platform: config.Platform()}}
	}
	index := mutate.AppendManifests(empty.Index, build("s390x", "", nil), build(runtime.GOARCH, "v9", nil),
		build(runtime.GOARCH, "", map[string]struct{}{"81/tcp": {}}))
	w.push("shop:1", index)
	digest, err := index.Digest()
	w.check(err)
	runs := func(source string) {
		t.Helper()
		var app struct {
			Port   int
			Source string `json:"image_source"`
		}
		w.api(t, "GET", "/v1/apps/shop", nil, &app)
		if app.Port != 81 || app.Source != source {
			t.Errorf("the app is %+v, want the build with port 81 from %s", app, source)
		}
	}
	const image = passwordRegistry + "/shop"
	w.must("app", "run", image+":1", "--wait", "0")
	runs(image + ":1@" + digest.String())
	w.must("app", "update", "shop", tokenRegistry+"/shop:1@"+digest.String(), "--wait", "0")
	runs(tokenRegistry + "/shop@" + digest.String())

	w.changeOneLine(3 << 20)

	refused := func(want string, args ...string) {
		t.Helper()
		out, err := w.try(append([]string{"app", "run", "--name", "other", "--wait", "0"}, args...)...)
		if err == nil || !strings.Contains(out, want) {
			t.Errorf("%q: %v: %s; want %q", args, err, out, want)
		}
	}
	refused("does not have it", image+":2")
	refused("quota", image+":2", "--cpu", "9") // before the registry is asked
	refused("is for linux/s390x", image+":s390x")
	refused("give --port", image+":"+runtime.GOARCH+"v9")
	refused("certificate", "127.0.0.1:5000/shop:1")
	plain := netip.AddrPortFrom(w.OutsideAddresses()[0], 5003).String()
	w.startRegistry(plain, "", "htpasswd: {realm: test, path: DIR/htpasswd}")
	refused("may lack TLS", plain+"/shop:1")

	manifest, err := base.Manifest()
	w.check(err)
	layer := manifest.Layers[0]
	w.write(filepath.Join("images/docker/registry/v2/blobs/sha256", layer.Digest.Hex[:2], layer.Digest.Hex, "data"), make([]byte, layer.Size))
	refused("checksum", image+":1")
	w.login("wrong", passwordRegistry, tokenRegistry)
	refused("docker login "+passwordRegistry, image+":1")
	refused("docker login "+tokenRegistry, tokenRegistry+"/shop:1")
}
