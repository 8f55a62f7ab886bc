package debian

import (
	"bytes"
	"debug/elf"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/palisade/palisade/internal/testutil/testenv"
)

// TestReleaseIsReproducible builds a release of the same commit in two places, and compares the files. The second build is for one
// architecture only, and compiles libvirt's hook and its standard library from source. To compile the agent, too, would take minutes and
// show no more, because Go uses a cached package only if all its sources are the same. The test also checks that the programs are for the
// architecture of their package, and that each package lists its libraries.
func TestReleaseIsReproducible(t *testing.T) {
	testenv.NeedDownloads(t)
	t.Parallel()
	root, err := filepath.Abs("../..")
	if err != nil {
		t.Fatal(err)
	}
	tmp := t.TempDir()
	clone := func(where string) string {
		dir := filepath.Join(tmp, where)
		must(t, "git", "clone", "-q", root, dir)
		return dir
	}
	first := online(t, "make", "-s", "-C", clone("a"), "release", "VERSION=1.2.3")
	second := online(t, "env", "VERSION=1.2.3", "PACKAGERS=deb rpm tar", "HOOK_CACHE="+filepath.Join(tmp, "cache"),
		filepath.Join(clone("longer/b"), "deploy/debian/build.sh"), "amd64")
	if !strings.HasPrefix(first, second) {
		t.Errorf("two builds differ:\n%s%s", first, second)
	}
	release := filepath.Join(tmp, "a/dist/release")
	made, err := os.ReadDir(release)
	if checked := must(t, "sh", "-c", "cd "+release+" && sha256sum --strict -c SHA256SUMS"); err != nil ||
		strings.Count(checked, ": OK\n") != len(made)-1 {
		t.Errorf("SHA256SUMS does not have all %d other files of the release: %v\n%s", len(made)-1, err, checked)
	}
	for arch, machine := range map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64} {
		name := filepath.Join(release, "palisade_1.2.3_"+arch)
		if !strings.Contains(first, filepath.Base(name)+".deb") {
			t.Errorf("the build does not say that it made %s.deb:\n%s", filepath.Base(name), first)
		}
		if got := strings.TrimSpace(must(t, "dpkg-deb", "-f", name+".deb", "Architecture")); got != arch {
			t.Errorf("the package for %s is for %s", arch, got)
		}
		files := filepath.Join(tmp, arch)
		must(t, "dpkg-deb", "-x", name+".deb", files)
		program, err := elf.Open(filepath.Join(files, "usr/bin/palisade"))
		if err != nil {
			t.Fatal(err)
		}
		libraries, err := program.ImportedLibraries()
		if program.Machine != machine || err != nil || len(libraries) > 0 {
			t.Errorf("the program for %s is for %s, and needs %v, %v", arch, program.Machine, libraries, err)
		}
		_ = program.Close()
		rpm := filepath.Join(release, strings.Replace(rpmOf("1.2.3"), "x86_64", rpmArch[arch], 1))
		if got := must(t, "rpm", "-qp", "--queryformat", "%{NAME} %{VERSION} %{ARCH}", rpm); got != "palisade 1.2.3 "+rpmArch[arch] {
			t.Errorf("the RPM for %s is %s", arch, got)
		}
		must(t, "tar", "-C", files, "-xf", filepath.Join(release, "palisade-1.2.3-linux-"+arch+".tar.gz"))
		must(t, "cmp", filepath.Join(files, "palisade-1.2.3/palisade"), filepath.Join(files, "usr/bin/palisade"))
		for _, shipped := range []string{"docs", "THIRD-PARTY-LICENSES"} {
			must(t, "diff", "-r", filepath.Join(files, "palisade-1.2.3", shipped), filepath.Join(files, "usr/share/doc/palisade", shipped))
		}
		toolchain := must(t, "sed", "-n", "s/^toolchain //p", filepath.Join(root, "go.mod"))
		if got := must(t, "go", "version", filepath.Join(files, "usr/bin/palisade")); !strings.HasSuffix(got, toolchain) {
			t.Errorf("the release was not built with the toolchain in go.mod: %s", got)
		}
		beside, err := os.ReadFile(name + ".cdx.json")
		if err != nil {
			t.Fatal(err)
		}
		inside, err := os.ReadFile(filepath.Join(files, "usr/share/doc/palisade/sbom.cdx.json"))
		if err != nil || !bytes.Equal(inside, beside) || !bytes.Contains(inside, []byte("pkg:golang/github.com/hashicorp/raft@")) {
			t.Errorf("the list of libraries for %s: %v\n%s", arch, err, inside)
		}
	}
}
