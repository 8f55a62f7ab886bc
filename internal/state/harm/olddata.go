package harm

import "github.com/palisade/palisade/fsm"

// kindCoveredBy is coveredBy for a record of 0.11.0 or earlier, which does not say what ports, direction or rate the missing block had.
func (m *Missing) kindCoveredBy(b *fsm.Block) bool {
	return (b.Kind == m.Kind || b.Kind.CutsOff()) && (m.NewOnly || !b.NewOnly)
}
