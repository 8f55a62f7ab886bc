// Package cloudkernel finds the kernel of Debian's package linux-image-cloud-amd64, which the QEMU guests of the demo and the tests boot.
package cloudkernel

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

const imagePrefix = "/boot/vmlinuz-"

var moduleLine = regexp.MustCompile(`^insmod (.*\.ko\S*)`) // the path may have spaces, and options may follow it

// Tree is the directory into which the package was unpacked.
type Tree string

// Installed has the kernels that are installed on this machine.
const Installed Tree = ""

// Image returns the path of the newest cloud kernel, or "" if there is none.
func (t Tree) Image() string {
	all, _ := filepath.Glob(string(t) + imagePrefix + "*cloud*")
	if len(all) == 0 {
		return ""
	}
	return slices.MaxFunc(all, func(a, b string) int { return slices.Compare(numbers(a), numbers(b)) })
}

// numbers returns the numbers in a file name, so that 6.1.0-9 sorts before 6.1.0-56.
func numbers(name string) []int {
	var found []int
	for _, digits := range strings.FieldsFunc(name, func(r rune) bool { return !unicode.IsDigit(r) }) {
		n, _ := strconv.Atoi(digits)
		found = append(found, n)
	}
	return found
}

// Release returns the name of that kernel's directory in /lib/modules.
func (t Tree) Release() string { return strings.TrimPrefix(t.Image(), string(t)+imagePrefix) }

// ModuleFiles returns the files of some modules and of their dependencies, in the order of loading. They may be compressed. A module that
// is built into the kernel has no file.
func (t Tree) ModuleFiles(ctx context.Context, modules ...string) ([]string, error) {
	if len(modules) == 0 {
		return nil, nil
	}
	args := append([]string{"--config=/dev/null", "--set-version=" + t.Release(), "--show-depends", "--all"}, modules...)
	if t != Installed {
		args = append(args, "--dirname="+string(t))
	}
	out, err := exec.CommandContext(ctx, "modprobe", args...).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("find the modules %v of the kernel %s: %w: %s", modules, t.Release(), err, out)
	}
	var files []string
	for line := range strings.Lines(string(out)) {
		if match := moduleLine.FindStringSubmatch(line); match != nil && !slices.Contains(files, match[1]) {
			files = append(files, match[1])
		}
	}
	return files, nil
}
