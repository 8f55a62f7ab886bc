package main

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

const module, release = "github.com/palisade/palisade", "v1.2.3"

// Go refuses to install a command of a module whose go.mod has a replace or an exclude. The module that it downloads lacks the symbolic
// links of the checkout, and the folders that have a go.mod of their own.
func TestReleaseInstalledFromGitRuns(t *testing.T) {
	t.Parallel()
	testenv.NeedDownloads(t)
	dir := t.TempDir()
	goInstall(t, dir)
	out, err := exec.CommandContext(t.Context(), filepath.Join(dir, "palisade"),
		"version").CombinedOutput()
	if want := strings.TrimSpace(versionFile); err != nil || !strings.HasPrefix(string(out), "palisade "+want+" ") {
		t.Errorf("the installed command says %q, %v; want version %s", out, err, want)
	}
}

// goInstall installs the command into dir as a user without a checkout does: from a git address, with an empty module cache.
func goInstall(t *testing.T, dir string) {
	t.Helper()
	run := func(env []string, name string, args ...string) string {
		t.Helper()
		argv := testenv.Online(append([]string{name}, args...)...)
		cmd := exec.CommandContext(t.Context(), argv[0], argv[1:]...)
		cmd.Env, cmd.Dir = append(os.Environ(), env...), dir
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, out)
		}
		return strings.TrimSpace(string(out))
	}

	checkout, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	repository := filepath.Join(dir, "palisade.git")
	git := []string{
		"GIT_DIR=" + repository, "GIT_WORK_TREE=" + checkout, "GIT_CONFIG_GLOBAL=" + os.DevNull,
		"GIT_AUTHOR_NAME=test", "GIT_AUTHOR_EMAIL=test@example.com", "GIT_COMMITTER_NAME=test", "GIT_COMMITTER_EMAIL=test@example.com",
	}
	run(git, "git", "init", "--quiet")
	run(git, "git", "-C", checkout, "add", "--all")
	run(git, "git", "commit", "--quiet", "--message", "all files of the checkout")
	run(git, "git", "tag", release)

	downloaded := run(nil, "go", "env", "GOMODCACHE") + "/cache/download"
	run([]string{
		"GOMODCACHE=" + filepath.Join(dir, "modules"), "GOBIN=" + dir, "CGO_ENABLED=0", "GOWORK=off",
		"GOFLAGS=-modcacherw -trimpath -gcflags=all=-dwarf=false", // as in make build, so the dependencies are compiled already
		// Dependencies come from what this machine has downloaded and checked for the build, and otherwise from the usual proxy.
		"GOPROXY=file://" + downloaded + "," + run(nil, "go", "env", "GOPROXY"), "GOSUMDB=off",
		// Git fetches the module itself, from the new repository instead of the module's address. It may read only local files.
		"GOPRIVATE=" + module, "GIT_ALLOW_PROTOCOL=file", "GIT_CONFIG_GLOBAL=" + os.DevNull,
		"GIT_CONFIG_COUNT=1", "GIT_CONFIG_KEY_0=url.file://" + repository + ".insteadOf", "GIT_CONFIG_VALUE_0=https://" + module,
	}, "go", "install", module+"/cmd/palisade@"+release)
}
