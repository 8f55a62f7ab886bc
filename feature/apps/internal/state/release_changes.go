package state

import (
	"bytes"
	"slices"
)

// Changes names what differs from the first of the earlier releases, nil if there are none. It needs no secret.
func (r *Release) Changes(earlier []*Release) (changes []string) {
	if len(earlier) == 0 {
		return nil
	}
	before := earlier[0]
	note := func(name string, changed bool) {
		if changed {
			changes = append(changes, name)
		}
	}
	sameFiles := slices.Equal(r.Files, before.Files)
	newValues := sameFiles && !bytes.Equal(r.Sealed, before.Sealed) // the keys of files are sealed together with the variables
	note("image", r.Image.Digest != before.Image.Digest)
	note("variables", newValues || !slices.Equal(r.Variables, before.Variables))
	note("files", !sameFiles)
	note("command", !slices.Equal(r.Command, before.Command) || !slices.Equal(r.Args, before.Args))
	note("port", r.Port != before.Port)
	note("limits", r.Limits != before.Limits)
	note("health", r.Health != before.Health)
	note("other", len(changes) == 0)
	return changes
}
