package testenv

import (
	"cmp"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// Evidence makes a new directory for the files of a failure, below PALISADE_EVIDENCE or /var/tmp/palisade-evidence. Its file "machine.txt"
// has the program's seeds, and how busy the machine was.
func Evidence(name string) (dir string, err error) {
	parent := cmp.Or(os.Getenv("PALISADE_EVIDENCE"), "/var/tmp/palisade-evidence")
	if err := os.MkdirAll(parent, 0o700); err != nil {
		return "", err
	}
	dir, err = os.MkdirTemp(parent, strings.ReplaceAll(name, "/", "-")+"-")
	if err != nil {
		return "", err
	}
	var text strings.Builder
	fmt.Fprintf(&text, "program: %q\n", os.Args)
	flag.VisitAll(func(f *flag.Flag) {
		if strings.Contains(f.Name, "seed") {
			fmt.Fprintf(&text, "seed: -%s=%s\n", f.Name, f.Value)
		}
	})
	for _, resource := range []string{"cpu", "io", "memory"} {
		fmt.Fprintf(&text, "%s pressure: %s\n", resource, Pressure(resource))
	}
	return dir, os.WriteFile(filepath.Join(dir, "machine.txt"), []byte(text.String()), 0o600)
}

// Pressure returns the kernel's line about how long tasks have waited for "cpu", "io" or "memory", or why it can't be read.
func Pressure(resource string) string {
	text, err := os.ReadFile("/proc/pressure/" + resource)
	if err != nil {
		return err.Error()
	}
	line, _, _ := strings.Cut(string(text), "\n")
	return line
}
