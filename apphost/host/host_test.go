//test:race the host follows its assignments while it reports

package host_test

import (
	"archive/tar"
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"

	"github.com/palisade/palisade/apphost/host"
	"github.com/palisade/palisade/apphost/hostapi"
	"github.com/palisade/palisade/apphost/hostapi/hostapitest"
	"github.com/palisade/palisade/apphost/image"
	"github.com/palisade/palisade/apphost/placement"
	"github.com/palisade/palisade/internal/testutil/nstest"
	"github.com/palisade/palisade/internal/testutil/wait"
)

// TestMain also runs what the tests need as programs of their own: the service, the units that it starts, and the app in the container.
func TestMain(m *testing.M) {
	if len(os.Args) < 2 || strings.HasPrefix(os.Args[1], "-") {
		os.Exit(m.Run())
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	log := slog.New(slog.NewTextHandler(os.Stderr, nil))
	var err error
	switch os.Args[1] {
	case "version": // what the test container of "host join" calls
		fmt.Println("palisade test")
	case "service":
		var p host.Patience
		_, _ = fmt.Sscan(os.Getenv("PATIENCE"), &p.Refused, &p.Silent) // most tests set none
		err = (&host.Service{Dir: os.Args[2], Command: []string{"/proc/self/exe", "place"}, Log: log, Patience: p}).Run(ctx)
	case "join":
		_, err = host.Join(ctx, os.Args[2], os.Args[3], hostapi.Offer{})
	case "place":
		err = placement.Serve(ctx, os.Args[2], log)
	case "app":
		err = serveApp(ctx)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1) //nolint:gocritic // the process ends anyway
	}
}

// serveApp is the app: it says who visits it.
func serveApp(ctx context.Context) error {
	if os.Getenv("GREETING") == "" {
		return errors.New("GREETING is not set")
	}
	begin := time.Now()
	s := &http.Server{Addr: ":" + os.Getenv("PORT"), ReadHeaderTimeout: time.Second,
		Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if from := r.FormValue("fetch"); from != "" {
				if res, err := http.Get("http://" + from); err == nil {
					defer res.Body.Close()
					_, _ = io.Copy(w, res.Body)
				} else {
					fmt.Fprint(w, err)
				}
				return
			}
			fmt.Fprintf(w, "%s for %s since %d", os.Getenv("GREETING"), r.Header.Get("X-Forwarded-For"), begin.UnixNano())
		})}
	context.AfterFunc(ctx, func() { _ = s.Close() })
	fmt.Println("the app listens on", s.Addr)
	if err := s.ListenAndServe(); !errors.Is(err, http.ErrServerClosed) {
		return err
	}
	return nil
}

// appImage returns the image of the app in the fleet's form.
func appImage(t *testing.T) (hostapi.Image, []byte) {
	t.Helper()
	program, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	var layer bytes.Buffer
	w := tar.NewWriter(&layer)
	if err := w.WriteHeader(&tar.Header{Name: "bin/app", Mode: 0o755, Size: int64(len(program))}); err != nil {
		t.Fatal(err)
	}
	if _, err := w.Write(program); err != nil {
		t.Fatal(err)
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	l, err := tarball.LayerFromOpener(func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(layer.Bytes())), nil },
		tarball.WithCompressionLevel(1))
	if err != nil {
		t.Fatal(err)
	}
	img, err := mutate.AppendLayers(empty.Image, l)
	if err == nil {
		img, err = mutate.Config(img, v1.Config{Entrypoint: []string{"/bin/app", "app"}})
	}
	if err != nil {
		t.Fatal(err)
	}
	tag, err := name.NewTag("app")
	if err != nil {
		t.Fatal(err)
	}
	archive := filepath.Join(t.TempDir(), "app.tar")
	if err := tarball.WriteToFile(archive, tag, img); err != nil {
		t.Fatal(err)
	}
	var stored bytes.Buffer
	i, _, err := image.Store(t.Context(), archive, &stored, image.Options{Largest: 1 << 30, Scratch: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	return i, stored.Bytes()
}

// machine is a lent machine in a network namespace, and the fleet that it talks to.
type machine struct {
	*hostapitest.Fleet
	ns  nstest.NS
	dir string
}

func newMachine(t *testing.T, role string, ns nstest.NS, address string) *machine {
	t.Helper()
	m := &machine{ns: ns}
	var err error
	if m.dir, err = os.MkdirTemp("", "host-"); err != nil { //nolint:usetesting // the path of a socket has at most 108 bytes
		t.Fatal(err)
	}
	t.Cleanup(func() { // after a failure, units still run
		sockets, _ := filepath.Glob(filepath.Join(m.dir, "*", placement.Socket))
		more, _ := filepath.Glob(filepath.Join(m.dir, "places", "*", placement.Socket))
		for _, s := range append(sockets, more...) {
			if c, err := net.Dial("unix", s); err == nil {
				_ = json.NewEncoder(c).Encode(placement.Orders{Stop: true})
				_, _ = io.Copy(io.Discard, c)
				_ = c.Close()
			}
		}
		_ = os.RemoveAll(m.dir)
	})
	if err := ns.Do(func() error {
		l, err := net.Listen("tcp", address)
		if err == nil {
			m.Fleet = hostapitest.New(t, l)
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	m.Token.Role = role
	if out, err := m.command(t, "join", m.dir, m.Token.Text()); err != nil {
		t.Fatalf("join as a %s: %v\n%s", role, err, out)
	}
	return m
}

func (m *machine) command(t *testing.T, args ...string) (string, error) {
	t.Helper()
	var out []byte
	err := m.ns.Do(func() (err error) {
		out, err = exec.CommandContext(t.Context(), "/proc/self/exe", args...).CombinedOutput()
		return err
	})
	return string(out), err
}

// start starts the service. The returned function ends it, and the apps go on.
func (m *machine) start(t *testing.T) (stop func()) {
	t.Helper()
	log, err := os.Create(m.dir + ".log") // not a pipe: the units keep it open
	if err != nil {
		t.Fatal(err)
	}
	c := exec.Command("/proc/self/exe", "service", m.dir)
	c.Stdout, c.Stderr = log, log
	if err := m.ns.Do(c.Start); err != nil {
		t.Fatal(err)
	}
	return sync.OnceFunc(func() {
		_ = c.Process.Signal(syscall.SIGTERM)
		_ = c.Wait()
		_ = log.Close()
		if b, _ := os.ReadFile(log.Name()); len(b) > 0 {
			t.Logf("the service in %s:\n%s", m.ns.Name, b)
		}
		_ = os.Remove(log.Name())
	})
}

// place returns what the host has reported about a place.
func (m *machine) place(id string) (p hostapi.Place) {
	m.Do(func() { p = m.Places[id] })
	return p
}

func addr(s string) netip.Addr { return netip.MustParseAddr(s) }

func assignment(id string, image hostapi.Image) hostapi.Back {
	return hostapi.Back{
		ID: id, App: "shop", Image: image, Port: 5000, DNS: addr("10.77.0.53"),
		Addresses: []netip.Prefix{netip.MustParsePrefix("10.77.1.2/24")},
		Limits:    hostapi.Limits{CPU: 0.1, Memory: 128 << 20, Disk: 16 << 20, Processes: 100, Files: 1000},
	}
}

//test:norace its program runs in a container, which has no C library for the race detector
func TestSlowTheFleetHearsWhyAnAppDoesNotRun(t *testing.T) {
	ns := nstest.New(t)
	ns.IP("link set lo up")
	m := newMachine(t, hostapi.RoleBack, ns, "127.0.0.1:7710")
	defer m.start(t)()
	image, file := appImage(t)
	m.Do(func() {
		m.Images[image.Digest] = file
		lost := image
		lost.Digest = "sha256:" + strings.Repeat("0", 64)
		m.Want.Backs = []hostapi.Back{assignment("ends", image), assignment("no-image", lost), assignment("no-port", image),
			assignment("too-large", image), assignment("../x", image)}
		m.Want.Backs[2].Port = 0
		m.Want.Backs[3].Limits.Memory = 1 << 50
	})
	for id, want := range map[string]string{
		"ends": "the app ended (exit code 1): GREETING is not set", "no-image": "fetch the image: no such image",
		"no-port":   "the assignment has no port",
		"too-large": "with this app, the fleet would use more of this machine than its owner lends",
	} {
		wait.Until(t, want, func() bool { return m.place(id).State == hostapi.Failed || m.place(id).State == hostapi.Paused })
		if got := m.place(id).Reason; got != want {
			t.Errorf("%s: %q, want %q", id, got, want)
		}
	}
	leave(t, m)
}

// empty waits until the host has left its fleet and has deleted everything but its lock file.
func (m *machine) empty(t *testing.T) {
	t.Helper()
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := exec.CommandContext(context.Background(), "find", m.dir, "-maxdepth", "4").CombinedOutput()
			t.Logf("left on the machine:\n%s", out)
		}
	})
	wait.Until(t, "nothing is left on the machine", func() bool {
		left, err := os.ReadDir(m.dir)
		return err == nil && len(left) == 1 && left[0].Name() == "lock"
	})
	if b, err := os.ReadFile("/proc/self/mountinfo"); err != nil || bytes.Contains(b, []byte(m.dir)) {
		t.Error("the disk of an app is still mounted", err)
	}
}

// run assigns the app to the front and to the backs, as the fleet does. The first back is "b1", with the address 10.77.1.2. The result is
// the time of the assignment.
func run(t *testing.T, front *machine, backs ...*machine) time.Time {
	t.Helper()
	image, file := appImage(t)
	begin := time.Now()
	front.Do(func() {
		front.Want.Fronts = []hostapi.Front{{
			ID: "f1", App: "shop", Listen: ":8080", Tunnel: 51820, Addresses: []netip.Prefix{netip.MustParsePrefix("10.77.1.1/24"),
				netip.MustParsePrefix("fd77::1/64")},
			Egress: hostapi.Egress{DNS: addr("10.77.0.53"), Resolver: addr("198.51.100.20")},
		}}
	})
	id := func(i int) string { return fmt.Sprintf("b%d", i+1) }
	address := func(i int) netip.Addr { return netip.AddrFrom4([4]byte{10, 77, 1, byte(i + 2)}) }
	address6 := func(i int) netip.Addr { return addr(fmt.Sprintf("fd77::%d", i+2)) }
	for i, m := range backs {
		secrets, err := hostapi.Seal(m.Joined.Key, id(i), map[string]string{"GREETING": "hello"})
		if err != nil {
			t.Fatal(err)
		}
		want := assignment(id(i), image)
		want.Environment, want.Limits.CPU, want.Addresses = secrets, 1, []netip.Prefix{netip.PrefixFrom(address(i), 24),
			netip.PrefixFrom(address6(i), 64)}
		m.Do(func() {
			m.Images[image.Digest] = file
			m.Want.Backs = []hostapi.Back{want}
		})
	}
	none := hostapi.Key{}
	wait.Until(t, "the front has reported the key of its tunnel", func() bool { return front.place("f1").Key != none })
	way := hostapi.FrontPeer{ID: "f1", Key: front.place("f1").Key, Endpoint: netip.MustParseAddrPort("198.51.100.10:51820"),
		Addresses: []netip.Addr{addr("10.77.1.1"), addr("fd77::1")}}
	for i, m := range backs {
		wait.Until(t, "the back has reported the key of its tunnel", func() bool { return m.place(id(i)).Key != none })
		m.Do(func() { m.Want.Backs[0].Fronts = []hostapi.FrontPeer{way} })
		peer := hostapi.BackPeer{ID: id(i), Key: m.place(id(i)).Key, Addresses: []netip.Addr{address(i), address6(i)}, Port: 5000}
		front.Do(func() { front.Want.Fronts[0].Backs = append(front.Want.Fronts[0].Backs, peer) })
	}
	return begin
}

const site = "http://198.51.100.10:8080/"

//test:norace its program runs in a container, which has no C library for the race detector
func TestSlowAVisitorIsAnsweredByAContainerOnAnotherMachine(t *testing.T) {
	frontNS, backNS := nstest.New(t), nstest.New(t)
	frontNS.IP("link add pub type veth peer name wire netns " + backNS.Name)
	frontNS.IP("addr add 198.51.100.10/24 dev pub")
	frontNS.IP("link set pub up")
	frontNS.IP("link set lo up")
	backNS.IP("link set lo up")
	backNS.IP("addr add 198.51.100.20/24 dev wire")
	backNS.IP("link set wire up")
	frontNS.IP("route add default via 198.51.100.20")
	frontNS.IP("addr add 2001:db8::10/64 dev pub nodad")
	backNS.IP("addr add 2001:db8::20/64 dev wire nodad")
	frontNS.IP("-6 route add default via 2001:db8::20")
	front, back := newMachine(t, hostapi.RoleFront, frontNS, "198.51.100.10:7710"), newMachine(t, hostapi.RoleBack, backNS,
		"198.51.100.20:7710")
	stopFront, stopBack := front.start(t), back.start(t)
	defer func() { stopFront() }()
	defer func() { stopBack() }()

	begin := run(t, front, back)
	answer := ""
	wait.Until(t, "a visitor gets an answer", func() bool {
		answer = get(t, backNS, site)
		return strings.HasPrefix(answer, "hello for 198.51.100.20 since ")
	})
	t.Logf("from the assignment to the first answer: %v", time.Since(begin))
	if front.Joined.IPv6 != addr("2001:db8::10") {
		t.Errorf("the front has joined with the IPv6 address %s", front.Joined.IPv6)
	}
	if got := get(t, backNS, "http://[2001:db8::10]:8080/"); !strings.HasPrefix(got, "hello for 2001:db8::20 since ") {
		t.Errorf("over IPv6, a visitor gets %q", got)
	}
	if err := backNS.Do(func() error { return whoCalls(t, "[2001:db8::20]:9000") }); err != nil {
		t.Fatal(err)
	}
	if got := get(t, backNS, site+"?fetch=[2001:db8::20]:9000"); got != "2001:db8::10" {
		t.Errorf("over IPv6, the app reaches the internet as %q", got)
	}
	wait.Until(t, "the fleet knows that both run, and has the app's output", func() bool {
		lines := 0
		back.Do(func() { lines = len(back.Lines["b1"]) })
		return back.place("b1").State == hostapi.Running && front.place("f1").State == hostapi.Running && lines == 1
	})

	// The services end, and the app goes on. New services take over the running app.
	stopBack()
	stopFront()
	if now := get(t, backNS, site); now != answer {
		t.Errorf("without the services: %q, before: %q", now, answer)
	}
	stopBack, stopFront = back.start(t), front.start(t)
	back.Do(func() { back.Places = map[string]hostapi.Place{} })
	wait.Until(t, "the new service has reported", func() bool {
		return back.place("b1").State == hostapi.Running &&
			back.place("b1").Used.CPU > 0
	})
	if now := get(t, backNS, site); now != answer {
		t.Errorf("with new services: %q, before: %q", now, answer)
	}

	// The owner wants his machine for himself for a while. The app ends, although its unit has crashed.
	stopBack()
	app, err := os.ReadFile(filepath.Join(back.dir, "places", "b1", "box", "pid"))
	if err != nil {
		t.Fatal(err)
	}
	if err := syscall.Kill(unitOf(t, filepath.Join(back.dir, "places", "b1")), syscall.SIGKILL); err != nil {
		t.Fatal(err)
	}
	var owner host.Commands
	owner.Pause.State, owner.Resume.State = back.dir, back.dir
	if err := owner.Pause.Run(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	stopBack = back.start(t)
	wait.Until(t, "the app is paused", func() bool { return back.place("b1").State == hostapi.Paused })
	if program, err := os.Readlink("/proc/" + string(app) + "/exe"); err == nil {
		t.Errorf("the app of a paused machine still runs: %s", program)
	}
	if now := getWithin(t, backNS, site, time.Second); strings.HasPrefix(now, "hello") { // real time: the front holds the request
		t.Errorf("a paused machine answers %q", now)
	}
	if err := owner.Resume.Run(t.Context(), nil); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the app answers again", func() bool { return strings.HasPrefix(get(t, backNS, site), "hello") })
	leave(t, front, back)
}

// whoCalls serves a page that tells visitors their address.
func whoCalls(t *testing.T, address string) error {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		return err
	}
	s := &http.Server{ReadHeaderTimeout: time.Second, Handler: http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		from, _, _ := net.SplitHostPort(r.RemoteAddr)
		fmt.Fprint(w, from)
	})}
	go func() { _ = s.Serve(l) }() // ends with Close
	t.Cleanup(func() { _ = s.Close() })
	return nil
}

// leave makes the machines leave their fleet, and checks that each machine deletes what it had from the fleet.
func leave(t *testing.T, machines ...*machine) {
	t.Helper()
	for _, m := range machines {
		m.Do(func() { m.Want.Backs, m.Want.Fronts, m.Want.Left = nil, nil, true })
	}
	for _, m := range machines {
		m.empty(t)
	}
}

// get returns the answer to a visitor in a namespace, or "".
func get(t *testing.T, from nstest.NS, url string) string {
	t.Helper()
	return getWithin(t, from, url, wait.Patience)
}

func getWithin(t *testing.T, from nstest.NS, url string, limit time.Duration) string {
	t.Helper()
	c := &http.Client{Timeout: limit, Transport: &http.Transport{DisableKeepAlives: true, DialContext: func(ctx context.Context,
		network, address string) (c net.Conn, err error) {
		err = from.Do(func() error {
			c, err = (&net.Dialer{FallbackDelay: -1}).DialContext(ctx, network, address)
			return err
		})
		return c, err
	}}}
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	if err != nil {
		t.Fatal(err)
	}
	res, err := c.Do(r)
	if err != nil {
		return ""
	}
	defer res.Body.Close()
	b, _ := io.ReadAll(res.Body)
	return string(b)
}
