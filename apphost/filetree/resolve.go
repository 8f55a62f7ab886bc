// Package filetree has what nodes and hosts must agree on about the files of an image: where a path leads, and whether a file has changed.
package filetree

import (
	"fmt"
	"os"
	"path"
	"strings"
)

const (
	maxLinks = 40 // as in the kernel
	// maxLookupBytes limits the sum of the paths that one call looks up. It is enough for the deepest path that the kernel allows.
	maxLookupBytes = 8 << 20
)

// Resolve follows the symbolic links in a path as a container does: a link to /run leads to the container's own /run. The result is
// absolute and clean, and need not exist. readlink gets such a path, and returns false unless it is a link.
func Resolve(name string, readlink func(name string) (target string, isLink bool)) (string, error) {
	todo, done := strings.Split(name, "/"), "/"
	for links, lookupBytes := 0, 0; len(todo) > 0; {
		next := path.Join(done, todo[0])
		todo = todo[1:]
		if lookupBytes += len(next); lookupBytes > maxLookupBytes {
			return "", fmt.Errorf("the links in %.80q are too long", name)
		}
		if len(next) <= len(done) { // the part was "", "." or ".."
			done = next
			continue
		}
		target, isLink := readlink(next)
		if !isLink {
			done = next
			continue
		}
		if links++; links > maxLinks {
			return "", fmt.Errorf("too many links in %q", name)
		}
		if path.IsAbs(target) {
			done = "/"
		}
		todo = append(strings.Split(target, "/"), todo...)
	}
	return done, nil
}

// ResolveIn is Resolve for an unpacked image. os.Root itself refuses absolute links.
func ResolveIn(root *os.Root, name string) (string, error) {
	return Resolve(name, func(name string) (string, bool) {
		target, err := root.Readlink("." + name)
		return target, err == nil
	})
}

// Within reports whether name is the folder or lies below it. Both must be clean.
func Within(name, folder string) bool {
	rest, ok := strings.CutPrefix(name, folder)
	return ok && (rest == "" || rest[0] == '/')
}

// Innermost returns the deepest of the folders that has name, or "". If the folders are mounted, that one has the file.
func Innermost(folders []string, name string) (found string) {
	for _, folder := range folders {
		if len(folder) > len(found) && Within(name, folder) {
			found = folder
		}
	}
	return found
}
