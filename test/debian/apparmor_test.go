package debian

import (
	_ "embed"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/palisade/palisade/deploy/fleet"
	"github.com/palisade/palisade/internal/testutil/testenv"
	"github.com/palisade/palisade/test/rig"
)

//go:embed apparmor-init.sh
var apparmorInit []byte

// TestSlowTheHookUnderAppArmor boots Debian's kernel with libvirtd's AppArmor profile, and runs the package's hook under it. Only the begin
// of a migration may be refused, even if the profile denies the hook's program, because libvirtd ends a guest whose hook fails.
func TestSlowTheHookUnderAppArmor(t *testing.T) {
	t.Parallel()
	testenv.Take(t, testenv.Kernel)
	built, err := rig.Build(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = os.RemoveAll(built.Dir) })
	root := filepath.Join(built.Dir, "root")
	must(t, "dpkg-deb", "-x", pack(t, built.Dir, built.Palisade, "1.2.3"), root)
	const answer = `{"allow":false,"state":"refused","reason":"said the agent"}`
	for name, content := range map[string]string{"init": string(apparmorInit), "refusal": "HTTP/1.1 200 OK\r\n\r\n" + answer} {
		if err := os.WriteFile(filepath.Join(root, name), []byte(content), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	must(t, "sh", "-ec", `cd "$0"
rm usr/bin/palisade # large, and not what is tested
features=/usr/share/apparmor-features/features
apparmor_parser --skip-kernel-load --skip-cache --kernel-features $features --policy-features $features \
	--ofile libvirtd.profile /etc/apparmor.d/usr.sbin.libvirtd
mkdir -p bin
cp /bin/busybox bin/
cp -L --parents /usr/bin/nc $(ldd /usr/bin/nc | grep -o '/[^ ]*') .
find . | cpio -o -H newc --quiet | gzip -1 > ../initrd`, root)
	output := must(t, "timeout", "500", "qemu-system-x86_64", "-accel", "tcg", "-m", "256", "-nographic", "-no-reboot", "-nic", "none",
		"-kernel", fleet.CloudKernel(), "-initrd", filepath.Join(built.Dir, "initrd"), "-append",
		"console=ttyS0 quiet panic=-1 security=apparmor")
	migrate := map[string]string{ // exit code and output for the begin of a migration; all other calls must end with 0
		"no agent":              `^0$`,
		"no agent, strict":      `^1 palisade: refused .* the agent of this node gave no answer`,
		"an agent that refuses": `^1 palisade: refused .* said the agent$`,
		"denied":                `^0 .*Permission denied$`,
		"denied, strict":        `^1 .*Permission denied palisade: refused .* hook_strict is set$`,
	}
	calls := regexp.MustCompile(`HOOK (.*), (\w+): (.*)\r`).FindAllStringSubmatch(output, -1)
	for _, c := range calls {
		want := `^0`
		if c[2] == "migrate" {
			want = migrate[c[1]]
			delete(migrate, c[1])
		}
		if !regexp.MustCompile(want).MatchString(c[3]) {
			t.Errorf("%s, %s: ended with %q, want %s", c[1], c[2], c[3], want)
		}
	}
	if len(calls) != 17 || len(migrate) > 0 {
		t.Errorf("the hook was called %d times, want 17; no begin of a migration was tried for %v:\n%s", len(calls), migrate, output)
	}
}
