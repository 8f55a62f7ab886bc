package demo

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"golang.org/x/sys/unix"
)

// emulator returns the program that controls the emulated VM in which make demo has started the demo in dir, or "" if there is no such VM.
// The program is deploy/demo/internal/emulate. A link that another user has made is ignored.
func emulator(dir string) string {
	path, err := filepath.Abs(filepath.Join(dir, "emulate"))
	var link unix.Stat_t
	if err != nil || checkOwner(dir) != nil || unix.Lstat(path, &link) != nil || int(link.Uid) != os.Geteuid() {
		return ""
	}
	program, _ := os.Readlink(path)
	return program
}

// Emulated reports whether the demo in dir runs in an emulated VM, and this command outside of it.
func Emulated(dir string) bool { return emulator(dir) != "" }

// RemoveVM ends the emulated VM of the demo in dir, and removes its files.
func RemoveVM(ctx context.Context, dir string) error {
	if out, err := exec.CommandContext(ctx, emulator(dir), "down", dir).CombinedOutput(); err != nil {
		return fmt.Errorf("remove the emulated VM: %w: %s", err, out)
	}
	return nil
}
