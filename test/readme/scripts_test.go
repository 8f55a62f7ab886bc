package readme

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/internal/command"
)

// pathWith returns a directory that has only these programs of the machine.
func pathWith(t *testing.T, programs ...string) string {
	t.Helper()
	dir := t.TempDir()
	for _, program := range programs {
		path, err := exec.LookPath(program)
		if err := errors.Join(err, os.Symlink(path, filepath.Join(dir, program))); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func expectRefusal(t *testing.T, path, want string, argv ...string) {
	t.Helper()
	cmd := exec.Command(argv[0], argv[1:]...)
	cmd.Env = []string{"PATH=" + path}
	if out, err := cmd.CombinedOutput(); err == nil || !strings.Contains(string(out), want) || strings.Count(string(out), "\n") != 1 {
		t.Errorf("%v: %q, want one line with %q", err, out, want)
	}
}

func TestAMissingOrOldGoGetsOneLine(t *testing.T) {
	const script = "../../deploy/check-go.sh"
	command.Must(t, script)
	path := pathWith(t, "dirname", "sed", "sort", "env")
	expectRefusal(t, path, "there is no go in PATH: install it", script)
	if err := os.WriteFile(path+"/go", []byte("#!/bin/sh\necho go version go1.19.8 linux/amd64\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	expectRefusal(t, path, "this is Go 1.19.8", script)
}

func TestWithoutAptTheMissingProgramsAreListed(t *testing.T) {
	expectRefusal(t, pathWith(t, "ls"), " jq ", "../../deploy/install-deps.sh", "test")
}

func TestPackagesSortByRelease(t *testing.T) {
	testenv.NeedPrograms(t, "dpkg")
	tree := t.TempDir() // without git
	command.Must(t, "install", "-D", "../../deploy/version.sh", tree+"/deploy/version.sh")
	command.Must(t, "mkdir", "-p", tree+"/cmd/palisade")
	installed := "0.0.0~20261229031720.5e99ed73" // the form that packages had up to 0.5
	command.Must(t, "dpkg", "--compare-versions", installed, "lt", strings.TrimSpace(command.Must(t, "../../deploy/version.sh", "package")))
	for _, number := range []string{"0.6.0-dev", "0.6.0", "0.6.1-dev", "0.10.0"} {
		if err := os.WriteFile(tree+"/cmd/palisade/VERSION", []byte(number+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		next := strings.TrimSpace(command.Must(t, tree+"/deploy/version.sh", "package"))
		command.Must(t, "dpkg", "--compare-versions", installed, "lt", next)
		installed = next
	}
}
