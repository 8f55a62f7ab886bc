//go:build !nextformat

package fsm

// Format is the highest command format that this build applies. It grows by one with every release that adds an op, a field or a value to
// the log, changes what one does, or leaves something in the kernel that the release before it could not remove.
const Format = 20

// nextFormat is for tests of a release to come, see format_next.go.
func nextFormat(Op) uint32 { return 0 }
