package text

import (
	"fmt"
	"strings"
)

// Findings collects the text of a problem that can concern many things. It describes the first few, and names up to 50 more.
type Findings struct{ described, named []string }

// Add adds a thing by its name and its description.
func (f *Findings) Add(name, format string, args ...any) {
	const described = 3
	if len(f.described) < described {
		f.described = append(f.described, fmt.Sprintf(format, args...))
	} else {
		f.named = append(f.named, name)
	}
}

// String returns "" if nothing was added.
func (f *Findings) String() string {
	const named = 50
	all := strings.Join(f.described, "; ")
	if len(f.named) > 0 {
		all += "; also " + FirstFew(f.named, named, ", ")
	}
	return all
}
