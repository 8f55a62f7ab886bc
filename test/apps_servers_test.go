package test

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
)

const nginxConfig = `daemon off;
user www-data;
pid /tmp/nginx.pid;
error_log stderr;
events {}
http { access_log off; server { listen 8080; root /www; } }
`

// gunicornApp listens at its host name, as Next.js does. It is slow to read uploads, and very slow to answer at /report.
const gunicornApp = `import os, sys, time
from gunicorn.app.wsgiapp import run

def app(request, begin):
    time.sleep({"/upload": 3, "/report": 8}.get(request["PATH_INFO"], 0))
    size = len(request["wsgi.input"].read())
    begin("200 OK", [])
    return [b"hello from gunicorn, %d bytes" % size]

if __name__ == "__main__":
    sys.argv[1:] = ["--bind", os.environ["HOSTNAME"] + ":8080", "--chdir", "/www", "shop:app"]
    run()
`

// debianImage writes an image with files and folders of this machine, the libraries that they need, and some more files.
func debianImage(t *testing.T, name string, command []string, more map[string]string, paths ...string) string {
	t.Helper()
	files := map[string][]byte{
		"etc/passwd": []byte("root:x:0:0::/:/bin/false\nwww-data:x:33:33::/:/bin/false\n"), "etc/group": []byte("root:x:0:\nwww-data:x:33:\n"),
		"tmp/.keep": nil,
	}
	for path, text := range more {
		files[path] = []byte(text)
	}
	programs := []string{command[0]}
	take := func(path string) (err error) {
		files[path[1:]], err = os.ReadFile(path)
		return err
	}
	for _, root := range append(paths, command[0]) {
		if err := filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
			switch {
			case err != nil:
				return err
			case d.IsDir() && (d.Name() == "test" || strings.HasPrefix(d.Name(), "config-")):
				return fs.SkipDir
			case strings.HasSuffix(path, ".so"):
				programs = append(programs, path)
			}
			if info, err := os.Stat(path); err == nil && info.Mode().IsRegular() {
				return take(path)
			}
			return nil
		}); err != nil {
			t.Fatal(err)
		}
	}
	needed, err := exec.CommandContext(t.Context(), "ldd", programs...).Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, library := range regexp.MustCompile(`(/\S+) \(0x`).FindAllSubmatch(needed, -1) {
		if err := take(string(library[1])); err != nil {
			t.Fatal(err)
		}
	}
	image := filepath.Join(t.TempDir(), name+".tar")
	if err := fleet.WriteImage(image, name, command, files); err != nil {
		t.Fatal(err)
	}
	return image
}

// TestSlowRealServersRunAsApps runs Debian's nginx and gunicorn. gunicorn gets an upload that it is slow to read, and a request that takes
// longer than its timeout.
//
//test:long it builds and runs images of real servers
func TestSlowRealServersRunAsApps(t *testing.T) {
	t.Parallel()
	l := newAppsLab(t)
	l.lend(t, "front", "one")
	run := func(image string, flags ...string) string {
		return strings.TrimSpace(l.palisade(t, append([]string{"app", "run", image, "--disk", "64MiB"}, flags...)...))
	}
	curl := func(args ...string) string {
		return l.inside(t, fleet.Outside, append([]string{"curl", "-sS", "--max-time", "20", "-w", " %{http_code}"}, args...)...)
	}

	nginx := run(debianImage(t, "nginx", []string{"/usr/sbin/nginx", "-e", "stderr"},
		map[string]string{"etc/nginx/nginx.conf": nginxConfig, "var/lib/nginx/.keep": "", "www/index.html": "hello from nginx"}))
	if got := curl(nginx); got != "hello from nginx 200" {
		t.Errorf("nginx answers %q", got)
	}

	libraries, err := filepath.Glob("/usr/lib/python3.*")
	if err != nil {
		t.Fatal(err)
	}
	const packages = "/usr/lib/python3/dist-packages/"
	gunicorn := run(debianImage(t, "gunicorn", []string{"/usr/bin/python3", "/www/shop.py"}, map[string]string{"www/shop.py": gunicornApp},
		append(libraries, packages+"gunicorn", packages+"pkg_resources")...), "--timeout", "5s")
	upload := filepath.Join(t.TempDir(), "upload")
	if err := os.WriteFile(upload, make([]byte, 5<<20), 0o600); err != nil {
		t.Fatal(err)
	}
	if got := curl("--data-binary", "@"+upload, gunicorn+"upload"); got != "hello from gunicorn, 5242880 bytes 200" {
		t.Errorf("the answer to an upload is %q", got)
	}
	if got := curl(gunicorn + "report"); !strings.HasSuffix(got, " 504") {
		t.Errorf("the answer to a slow request is %q", got)
	}
	l.Eventually(t, "the log tells of the slow request", func() error {
		if lines := l.palisade(t, "app", "logs", "gunicorn", "--all"); !strings.Contains(lines, "/report") {
			return fmt.Errorf("the log is %q", lines)
		}
		return nil
	})
}
