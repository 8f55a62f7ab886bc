// Package manual finds the copy of the manual that was installed with this program.
package manual

import (
	"os"
	"path/filepath"
	"regexp"
)

var page = regexp.MustCompile(`(^|[ (])(docs/[a-z0-9/-]+\.md)`)

// Locate replaces the names of pages in a text of the program, such as docs/problems.md, by their paths on this machine. A page that is not
// installed keeps its name.
func Locate(text string) string {
	if !page.MatchString(text) {
		return text
	}
	program, err := os.Executable()
	if err != nil {
		return text
	}
	return locate(text, filepath.Dir(program))
}

func locate(text, programDir string) string {
	return page.ReplaceAllStringFunc(text, func(match string) string {
		parts := page.FindStringSubmatch(match)
		for _, dir := range []string{"../share/doc/palisade", ".", ".."} { // a package, an archive, a checkout
			path := filepath.Join(programDir, dir, parts[2])
			if _, err := os.Stat(path); err == nil {
				return parts[1] + path
			}
		}
		return match
	})
}
