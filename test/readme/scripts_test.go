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
	tree := t.TempDir() // without git
	command.Must(t, "install", "-D", "../../deploy/version.sh", tree+"/deploy/version.sh")
	command.Must(t, "mkdir", "-p", tree+"/cmd/palisade")
	first := "0.0.0~20261229031720.5e99ed73" // the form that packages had up to 0.5
	var ascending []string
	for _, number := range []string{"0.6.0-dev", "0.6.0", "0.6.1-dev", "0.9.0", "0.10.0-dev", "0.10.0", "0.11.0-dev", "1.0.0"} {
		if err := os.WriteFile(tree+"/cmd/palisade/VERSION", []byte(number+"\n"), 0o600); err != nil {
			t.Fatal(err)
		}
		version := strings.TrimSpace(command.Must(t, tree+"/deploy/version.sh", "package"))
		ascending = append(ascending, version, version+".1a2b3c4d") // a checkout adds its commit
	}
	checkout := strings.TrimSpace(command.Must(t, "../../deploy/version.sh", "package"))
	pairs := [][2]string{{first, checkout}, {first, ascending[0]}}
	for i := 1; i < len(ascending); i++ {
		pairs = append(pairs, [2]string{ascending[i-1], ascending[i]})
	}
	t.Run("dpkg", func(t *testing.T) {
		testenv.NeedPrograms(t, "dpkg")
		for _, pair := range pairs {
			command.Must(t, "dpkg", "--compare-versions", pair[0], "lt", pair[1])
		}
	})
	t.Run("rpm", func(t *testing.T) {
		if _, err := exec.LookPath("rpm"); err != nil {
			t.Skip("needs rpm, which make deps installs") // make test does not
		}
		for _, pair := range pairs {
			order := command.Must(t, "rpm", "--eval", `%{lua:print(rpm.vercmp("`+pair[0]+`", "`+pair[1]+`"))}`)
			if strings.TrimSpace(order) != "-1" {
				t.Errorf("rpm does not sort %s before %s", pair[0], pair[1])
			}
		}
	})
}
