// Package cloudkernel finds the kernel of Debian's package linux-image-cloud-amd64, which the QEMU guests of the demo and the tests boot.
package cloudkernel

import (
	"context"
	"fmt"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"unicode"
)

const imagePrefix = "/boot/vmlinuz-"

// Image returns the path of the newest installed cloud kernel, or "" if there is none.
func Image() string {
	all, _ := filepath.Glob(imagePrefix + "*cloud*")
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
func Release() string { return strings.TrimPrefix(Image(), imagePrefix) }

// ModuleFiles returns the files of some modules and of their dependencies, in the order of loading. They may be compressed. A module that
// is built into the kernel has no file.
func ModuleFiles(ctx context.Context, modules ...string) ([]string, error) {
	if len(modules) == 0 {
		return nil, nil
	}
	args := append([]string{"--config=/dev/null", "--set-version=" + Release(), "--show-depends", "--all"}, modules...)
	out, err := exec.CommandContext(ctx, "modprobe", args...).CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("find the modules %v of the kernel %s: %w: %s", modules, Release(), err, out)
	}
	var files []string
	for line := range strings.Lines(string(out)) {
		if fields := strings.Fields(line); len(fields) > 1 && fields[0] == "insmod" && !slices.Contains(files, fields[1]) {
			files = append(files, fields[1])
		}
	}
	return files, nil
}
