package count

import (
	"errors"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/palisade/palisade/internal/testenv"
)

const loaded = "the programs are loaded"

// asInit is what this test binary does as the first process of a virtual machine: it loads the programs with as few capabilities as the
// agent has.
func asInit() {
	runtime.LockOSThread() // capabilities are those of a thread
	mounted := errors.Join(os.MkdirAll("/proc", 0o755), os.MkdirAll("/sys", 0o755), unix.Mount("proc", "/proc", "proc", 0, ""),
		unix.Mount("sysfs", "/sys", "sysfs", 0, ""))
	limited := limitCapabilities(1<<unix.CAP_BPF | 1<<unix.CAP_NET_ADMIN | 1<<unix.CAP_SYS_BOOT)
	_, usual := Open(slog.New(slog.DiscardHandler), true)
	_, fallback := open(slog.New(slog.DiscardHandler), true, withoutPacketPointers)
	if err := errors.Join(mounted, limited, usual, fallback); err == nil {
		fmt.Println(loaded)
	} else {
		fmt.Printf("not loaded: %v\n", err)
	}
	_ = unix.Reboot(unix.LINUX_REBOOT_CMD_POWER_OFF)
}

// TestSlowDebiansKernel boots the kernel of Debian 12 in a virtual machine. Its verifier refuses programs that newer ones take.
func TestSlowDebiansKernel(t *testing.T) {
	kernels, err := filepath.Glob("/boot/vmlinuz-6.1.*-cloud-amd64")
	if err != nil || len(kernels) == 0 {
		t.Fatalf("Debian 12's package linux-image-cloud-amd64 is not installed: %v", err)
	}
	root, image := t.TempDir(), filepath.Join(t.TempDir(), "initrd")
	self, err := os.ReadFile(os.Args[0])
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(root, "init"), self, 0o700); err != nil {
		t.Fatal(err)
	}
	pack := exec.CommandContext(t.Context(), "cpio", "-o", "-H", "newc", "--quiet", "-F", image)
	pack.Dir, pack.Stdin = root, strings.NewReader("init\n")
	if out, err := pack.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	testenv.Take(t, testenv.Kernel)
	out, err := exec.CommandContext(t.Context(), "qemu-system-x86_64", "-accel", "tcg", "-cpu", "qemu64", "-smp", "2", "-m", "1024", "-kernel",
		kernels[0], "-initrd", image,
		"-append", "console=ttyS0 panic=-1 quiet", "-nographic", "-no-reboot").CombinedOutput()
	if err != nil || !strings.Contains(string(out), loaded) {
		t.Errorf("%v\n%s", err, out)
	}
}
