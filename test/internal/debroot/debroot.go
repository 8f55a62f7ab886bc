// Package debroot installs Debian systems in directories, and caches them in the checkout.
package debroot

import (
	"fmt"
	"hash/crc32"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/internal/command"
)

// Get returns the root directory of a minimal Debian system of a release, such as "trixie", with these packages but without those that
// they recommend. The first call downloads and installs it. Tests share the directory, so they may only change an Overlay of it.
func Get(t testing.TB, release string, packages ...string) string {
	t.Helper()
	testenv.NeedRoot(t)
	name := fmt.Sprintf("debian-%s-%08x", release, crc32.ChecksumIEEE([]byte(strings.Join(packages, ","))))
	dir := filepath.Join(Checkout(t), ".cache", name)
	command.Must(t, "mkdir", "-p", filepath.Dir(dir))
	lock, err := os.Create(dir + ".lock") // several test programs may need the system at once
	if err != nil {
		t.Fatal(err)
	}
	defer lock.Close()
	if err := syscall.Flock(int(lock.Fd()), syscall.LOCK_EX); err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(dir); err == nil {
		return dir
	}
	t.Logf("installing %s (some minutes, once)", dir)
	draft := dir + ".new"
	install(t, draft, release, packages)
	if err := os.Rename(draft, dir); err != nil {
		t.Fatal(err)
	}
	return dir
}

// install uses apt for the packages, because debootstrap can't resolve virtual packages and alternatives.
func install(t testing.TB, dir, release string, packages []string) {
	t.Helper()
	testenv.NeedDownloads(t)
	testenv.NeedPrograms(t, "debootstrap")
	command.Must(t, "rm", "-rf", "--one-file-system", dir)
	// Each step has its own mount namespace, so that its /proc is unmounted even if it is killed. The variable "container" keeps
	// procps from applying its sysctl settings to this machine.
	unshare := func(args ...string) []string {
		return append([]string{"env", "-u", "TMPDIR", "DEBIAN_FRONTEND=noninteractive", "LC_ALL=C", "container=debroot",
			"unshare", "--mount"}, args...)
	}
	apt := func(args ...string) []string {
		return append(unshare("--pid", "--fork", "--mount-proc", "--root", dir,
			"apt-get", "-qy", "--no-install-recommends", "-o", "Dpkg::Options::=--force-unsafe-io"), args...)
	}
	command.Must(t, testenv.Online(unshare("debootstrap", "--variant=minbase", release, dir)...)...)
	command.Must(t, testenv.Online(append(apt("install", "--download-only"), packages...)...)...)
	noServices := filepath.Join(dir, "usr/sbin/policy-rc.d")
	if err := os.WriteFile(noServices, []byte("#!/bin/sh\nexit 101\n"), 0o755); err != nil {
		t.Fatal(err)
	}
	// The package nova-common needs a host name that resolves, and there is no network now.
	hosts := filepath.Join(dir, "etc/hosts")
	if err := os.WriteFile(hosts, []byte("127.0.0.1 localhost "+command.Must(t, "uname", "-n")), 0o644); err != nil {
		t.Fatal(err)
	}
	command.Must(t, append(apt("install"), packages...)...)
	command.Must(t, apt("clean")...)
	command.Must(t, "rm", noServices, hosts)
}

// Overlay returns a writable copy of a system, which exists until the test ends.
func Overlay(t testing.TB, system string) string {
	t.Helper()
	dir := t.TempDir()
	root := filepath.Join(dir, "root")
	command.Must(t, "mkdir", "-m", "755", root, dir+"/upper", dir+"/work")
	layers := fmt.Sprintf("lowerdir=%s,upperdir=%s/upper,workdir=%[2]s/work", system, dir)
	command.Must(t, "mount", "-t", "overlay", "overlay", "-o", layers, root)
	t.Cleanup(func() { command.Must(t, "umount", root) })
	return root
}

// Checkout returns the top directory of the source tree in which the test runs.
func Checkout(t testing.TB) string {
	t.Helper()
	dir, err := os.Getwd()
	if err != nil {
		t.Fatal(err)
	}
	for ; dir != "/"; dir = filepath.Dir(dir) {
		if _, err := os.Stat(filepath.Join(dir, "go.mod")); err == nil {
			return dir
		}
	}
	t.Fatal("the test must run in its package's directory")
	return ""
}
