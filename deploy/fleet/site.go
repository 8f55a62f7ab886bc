package fleet

import (
	"archive/tar"
	"bytes"
	"context"
	"crypto/sha256"
	"debug/elf"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"slices"
	"strconv"
	"strings"
)

const (
	siteName = "hello"
	siteFile = siteName + ".tar"
	// siteStart writes a page with the host name of the container, so that visitors see how requests are balanced.
	siteStart = `trap exit TERM; echo "$GREETING"; echo "$GREETING from $HOSTNAME" > /www/index.html
/bin/busybox httpd -f -vv -p 8080 -h /www & wait $!`
)

// startSite adds four lent machines to the fleet: an entry host, which receives the visitors, and three app hosts. Each app host is
// behind a router and has another owner. Two of them run a small web site.
func (f *Fleet) startSite(ctx context.Context) error {
	for _, m := range []struct{ name, role, owner string }{
		{"entry-1", "entry", ""}, {"ann-pc", "app", "ann"}, {"ben-pc", "app", "ben"}, {"eve-pc", "app", "eve"},
	} {
		f.progress(fmt.Sprintf("%s joins as an %s host: it tries a container and a tunnel first", m.name, m.role))
		machine, err := f.Lend(ctx, m.name, m.role == "app")
		if err != nil {
			return err
		}
		invite := []string{"host", "invite", "--role", m.role}
		if m.owner != "" { // an entry host belongs to the fleet's owner
			invite = append(invite, "--owner", m.owner)
		}
		printed, err := f.Palisade(ctx, invite...)
		if err != nil {
			return err
		}
		if err := f.JoinAsHost(ctx, machine, printed); err != nil {
			return err
		}
	}
	f.progress("starting a small web site on two of them")
	image := filepath.Join(f.dir, lentDir, siteFile)
	if err := WriteSite(image); err != nil {
		return err
	}
	address, err := f.Palisade(ctx, "app", "run", image, "--app-hosts", "2", "--disk", "64MiB", "--env", "GREETING=hello")
	if err != nil {
		return err
	}
	site := Site{Address: strings.TrimSpace(address)}
	if site.Local, err = f.openSite(ctx, site.Address); err != nil {
		return err
	}
	return f.update(func(s *state) { s.Site = &site })
}

// Site has the addresses of the example site.
type Site struct {
	Address string `json:"address"` // in the fleet's own network
	Local   string `json:"local"`   // on the machine's loopback, for a browser
}

// openSite opens a port on this machine's own loopback, like those of the nodes' APIs. Connections to it are passed on to an address in the
// fleet's network.
func (f *Fleet) openSite(ctx context.Context, address string) (string, error) {
	to, err := url.Parse(address)
	if err != nil {
		return "", err
	}
	s := f.snapshot()
	var listen net.ListenConfig
	l, err := listen.Listen(ctx, "tcp", "127.0.0.1:"+strconv.Itoa(freePort(ctx, firstPort(s.Prefix)+len(s.Nodes))))
	if err != nil {
		return "", err
	}
	defer func() { _ = l.Close() }()
	file, err := l.(*net.TCPListener).File()
	if err != nil {
		return "", err
	}
	defer func() { _ = file.Close() }()
	argv := []string{"ip", "netns", "exec", s.outside(), s.Binary, "demo", "site", to.Host}
	_, err = f.launch(argv, nil, filepath.Join(f.dir, "forward-"+to.Scheme+".log"), file)
	return to.Scheme + "://" + l.Addr().String() + "/", err
}

// OpenCustomerPage returns a link on this machine's loopback to the page of a guest's owner. A guest without an owner gets one. The first
// node must listen for customers on the port.
func (f *Fleet) OpenCustomerPage(ctx context.Context, g Guest, port string) (string, error) {
	site, err := f.openSite(ctx, "https://"+net.JoinHostPort(f.Nodes()[0].Addresses[0], port))
	if err != nil {
		return "", err
	}
	if g.Owner == "" {
		g.Owner = "demo-customer"
		if _, err := f.Palisade(ctx, "vm", "set", g.VM, "--owner", g.Owner); err != nil {
			return "", err
		}
	}
	_, err = f.Palisade(ctx, "account", "site", "--url", site, "--name", "Example Hosting", "--contact", "support@example.net")
	if err != nil {
		return "", err
	}
	var link struct {
		URL string `json:"url"`
	}
	err = f.Call(ctx, f.Nodes()[0].Name, "POST", "/v1/accounts/"+g.Owner+"/links", nil, &link)
	return link.URL, err
}

// Palisade runs a command on the first node, and returns its output.
func (f *Fleet) Palisade(ctx context.Context, args ...string) (string, error) {
	n := f.Nodes()[0]
	out, err := palisade(ctx, append([]string{f.Binary(n.Name), "--socket", n.Socket}, args...))
	if err != nil {
		err = fmt.Errorf("palisade %s %s: %w", args[0], args[1], err)
	}
	return out, err
}

// WriteSite writes the container image of a small web site to a file. The site greets visitors with its variable GREETING.
func WriteSite(path string) error {
	program, err := busybox()
	if err != nil {
		return err
	}
	return WriteImage(path, siteName, []string{"/bin/busybox", "sh", "-c", siteStart}, map[string][]byte{
		"bin/busybox": program, "www/index.html": nil,
	})
}

// WriteImage writes a container image with some files to a file, in the format of "docker save". The image declares port 8080, so command
// must listen there. It also declares the volumes.
func WriteImage(path, name string, command []string, files map[string][]byte, volumes ...string) error {
	declared := map[string]struct{}{}
	for _, folder := range volumes {
		declared[folder] = struct{}{}
	}
	layer, err := archive(files)
	if err != nil {
		return err
	}
	config, err := json.Marshal(map[string]any{
		"architecture": runtime.GOARCH, "os": "linux",
		"rootfs": map[string]any{"type": "layers", "diff_ids": []string{fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}},
		"config": map[string]any{"ExposedPorts": map[string]any{"8080/tcp": struct{}{}}, "Cmd": command, "Volumes": declared},
	})
	if err != nil {
		return err
	}
	manifest := fmt.Sprintf(`[{"Config":"config.json","RepoTags":[%q],"Layers":["layer.tar"]}]`, name+":latest")
	image, err := archive(map[string][]byte{"layer.tar": layer, "config.json": config, "manifest.json": []byte(manifest)})
	if err != nil {
		return err
	}
	return writeFile(path, image)
}

// busybox returns the program's content. It must be linked statically, because the container has no libraries.
func busybox() ([]byte, error) {
	path, err := exec.LookPath("busybox")
	if err != nil {
		return nil, err
	}
	program, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	parsed, err := elf.NewFile(bytes.NewReader(program))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	if slices.ContainsFunc(parsed.Progs, func(p *elf.Prog) bool { return p.Type == elf.PT_INTERP }) {
		return nil, errors.New(path + " needs libraries")
	}
	return program, nil
}

func archive(files map[string][]byte) ([]byte, error) {
	var b bytes.Buffer
	w := tar.NewWriter(&b)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		if err := w.WriteHeader(&tar.Header{Name: name, Mode: 0o755, Size: int64(len(files[name]))}); err != nil {
			return nil, err
		}
		if _, err := w.Write(files[name]); err != nil {
			return nil, err
		}
	}
	err := w.Close()
	return b.Bytes(), err
}

// passable checks that all users can pass through the directories above that of the fleet.
func passable(dir string) error {
	for dir = filepath.Dir(dir); dir != "/"; dir = filepath.Dir(dir) {
		if info, err := os.Stat(dir); err == nil && info.Mode()&0o001 == 0 {
			return fmt.Errorf("state directory: containers run as users without rights, who can't enter %s; choose another one", dir)
		}
	}
	return nil
}

// missingForSite returns the Debian packages that machines with containers need and that are not installed. It leaves out the
// container runtime, which apphost/container chooses by the version of cgroups.
func missingForSite() []string {
	var missing []string
	if _, err := busybox(); err != nil {
		missing = append(missing, "busybox-static")
	}
	for program, pkg := range map[string]string{"mkfs.ext4": "e2fsprogs", "curl": "curl"} { // the commands that the demo suggests use curl
		if _, err := exec.LookPath(program); err != nil {
			missing = append(missing, pkg)
		}
	}
	return missing
}
